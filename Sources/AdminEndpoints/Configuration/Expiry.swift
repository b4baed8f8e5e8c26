import Admin
import Base

/// The members `durationSeconds` and `expiresAt` of a request for a ban or a key.
enum Expiry {
    /// 100 years, and the end of the year 9999.
    private static let durationSecondsMax = 3_153_600_000
    private static let expiresAtMax = 253_402_300_799_999

    static let inThePast = Problem.invalidRecord(
        "'expiresAt' is in the past; give milliseconds since 1970")

    /// Returns nil if the request has neither member.
    static func time(_ durationSeconds: Int?, _ expiresAt: Int?, now: WallTime) throws(Problem)
        -> WallTime?
    {
        guard durationSeconds == nil || expiresAt == nil else {
            throw .invalidRecord("give only one of 'durationSeconds' and 'expiresAt'")
        }
        if let seconds = try durationSeconds.checked("durationSeconds", 1...durationSecondsMax) {
            return WallTime(milliseconds: now.milliseconds + UInt64(seconds) * 1_000)
        }
        return try expiresAt.checked("expiresAt", 0...expiresAtMax).map {
            WallTime(milliseconds: UInt64($0))
        }
    }
}
