/// A set of cells of the session table, with one bit for each. Unlike a `Set`, it never rehashes,
/// and is visited in order. Bounded by `WorkerLimits.connectionsMax`.
struct CellSet {
    private var words: [UInt64] = []
    private var count = 0

    var isEmpty: Bool { count == 0 }

    func contains(_ cell: Int32) -> Bool {
        Int(cell) / 64 < words.count && words[Int(cell) / 64] & Self.bit(cell) != 0
    }

    mutating func insert(_ cell: Int32) {
        guard !contains(cell) else { return }
        words += repeatElement(0, count: max(0, Int(cell) / 64 + 1 - words.count))
        words[Int(cell) / 64] |= Self.bit(cell)
        count += 1
    }

    mutating func remove(_ cell: Int32) {
        guard contains(cell) else { return }
        words[Int(cell) / 64] &= ~Self.bit(cell)
        count -= 1
    }

    /// The lowest cell of the set that is not below `start`.
    func first(from start: Int) -> Int? {
        var cell = start
        while count > 0, cell / 64 < words.count {
            let rest = words[cell / 64] >> UInt64(cell % 64)
            if rest != 0 { return cell + rest.trailingZeroBitCount }
            cell += 64 - cell % 64
        }
        return nil
    }

    private static func bit(_ cell: Int32) -> UInt64 { 1 << UInt64(cell % 64) }
}
