/// The messages that one session's full queue has dropped in this turn. Part of
/// `SessionColdState`.
struct OverflowCount {
    private var count = 0
    /// Whether the last drop removed the oldest message to make room.
    private var isOldest = false

    var isEmpty: Bool { count == 0 }

    mutating func add(isOldest: Bool) {
        count += 1
        self.isOldest = isOldest
    }

    mutating func take() -> (count: Int, isOldest: Bool) {
        defer { self = OverflowCount() }
        return (count, isOldest)
    }
}
