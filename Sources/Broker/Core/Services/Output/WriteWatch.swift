import Base

/// Detects connections whose peer reads none of their output.
///
/// Owned by one worker. A sweep visits the connections in slices. A connection with unsent output
/// is watched until a later visit shows progress. Holds at most one entry per connection.
struct WriteWatch {
    /// Connections visited per call of `ConnectionHandler.checkWrites`.
    static let visitsMax = 8_192

    private struct Watched {
        /// Unsent bytes when the watch began, plus all bytes written since.
        var unsentWithoutProgress: Int
        /// The oldest unacknowledged delivery when the watch began.
        var oldestDelivery: UInt64
        var since: Instant
    }

    /// Keyed by session generation.
    private var watched: [UInt32: Watched] = [:]
    private var cursor = 0

    /// The next session indices to visit, out of `count` in total.
    mutating func nextSlice(of count: Int) -> Range<Int> {
        let start = cursor < count ? cursor : 0
        cursor = min(start + Self.visitsMax, count)
        return start..<cursor
    }

    mutating func wrote(_ count: Int, _ generation: UInt32) {
        watched[generation]?.unsentWithoutProgress += count
    }

    /// Takes a sample. Returns how long the peer has neither read nor acknowledged anything.
    mutating func stall(
        of generation: UInt32, unsent: Int, oldestDelivery: UInt64, now: Instant
    ) -> Duration {
        if let known = watched[generation], unsent >= known.unsentWithoutProgress,
            oldestDelivery == known.oldestDelivery
        {
            return now - known.since
        }
        watched[generation] = Watched(
            unsentWithoutProgress: unsent, oldestDelivery: oldestDelivery, since: now)
        return .zero
    }

    mutating func remove(_ generation: UInt32) { watched[generation] = nil }
}
