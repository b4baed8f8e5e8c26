/// Decides when the replicas of one worker have deleted so much that they should return memory.
struct ReplicaMemory {
    /// A chunk is empty only after its last deletion, so deleting must have paused for this long.
    static var settleTime: Duration { .seconds(2) }
    /// Memory is returned in chunks of up to this size.
    private static var chunkBytes: Int { 1 << 20 }

    private var bytes = 0
    /// The most bytes since memory was last returned.
    private var peak = 0
    /// The bytes when the timer was set; nil without a timer.
    private var scheduledAt: Int?

    mutating func add(_ change: Int) {
        bytes += change
        peak = max(peak, bytes)
    }

    var hasShrunk: Bool { peak - bytes > max(peak / 4, Self.chunkBytes) }

    /// Returns true if the caller must set the timer.
    mutating func schedule() -> Bool {
        guard scheduledAt == nil else { return false }
        scheduledAt = bytes
        return true
    }

    /// Returns true if memory should be returned now. Otherwise the caller sets the timer again.
    mutating func settle() -> Bool {
        let isSettled = (scheduledAt ?? 0) - bytes <= bytes / 100
        scheduledAt = isSettled ? nil : bytes
        if isSettled { peak = bytes }
        return isSettled
    }
}
