/// Allows a fixed number of actions in each second of the clock.
struct RateWindow {
    private var second: UInt64 = 0
    private var used = 0

    /// Returns false if `limit` actions have been taken in this second.
    mutating func take(_ limit: Int, at milliseconds: UInt64) -> Bool {
        if milliseconds / 1_000 != second { (second, used) = (milliseconds / 1_000, 0) }
        guard used < limit else { return false }
        used += 1
        return true
    }
}
