import Base

/// The bandwidth of one client's connection, which is the same in both directions.
struct SlowLink {
    /// What the server's socket takes at once.
    static let socketBytes = 16 << 10
    /// Bytes pass in bursts at this interval, as on a mobile link.
    private static let burstsPerSecond = 4

    let burstBytes: Int
    var unsent: ArraySlice<UInt8> = []
    private var due = Instant.zero

    init(bytesPerSecond: Int) { burstBytes = bytesPerSecond / Self.burstsPerSecond }

    /// Returns the bytes to send, or nil between two bursts.
    mutating func takeBurst(now: Instant) -> [UInt8]? {
        guard now >= due else { return nil }
        due = now + .seconds(1) / Self.burstsPerSecond
        defer { unsent = unsent.dropFirst(burstBytes) }
        return Array(unsent.prefix(burstBytes))
    }
}
