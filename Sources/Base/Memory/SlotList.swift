/// A list of 31-bit numbers that takes only eight bytes while it holds at most one. Sessions use it
/// for their filters, because most sessions have just one.
///
/// ```
///   word:   0 if empty | (number << 1 | 1) for a single number | otherwise a block's address
///   block:  count u32 | capacity u32 | numbers u32 ...        doubled when full
/// ```
/// Numbers are in insertion order until one is removed, which moves the last number into its
/// position. The owner bounds the count.
package struct SlotList: ~Copyable {
    private static let headerWords = 2
    private static let firstCapacity = 4

    private var word: UInt = 0

    package init() {}

    deinit { block?.deallocate() }

    private var block: UnsafeMutablePointer<UInt32>? {
        word & 1 == 1 ? nil : UnsafeMutablePointer(bitPattern: word)
    }

    package var count: Int {
        if let block { return Int(block[0]) }
        return word == 0 ? 0 : 1
    }

    package var isEmpty: Bool { word == 0 }

    /// The heap bytes used, excluding the list's own word.
    package var byteCount: Int { block.map { (Self.headerWords + Int($0[1])) * 4 } ?? 0 }

    package subscript(position: Int) -> UInt32 {
        invariant(position >= 0 && position < count, "position \(position) not in 0..<\(count)")
        if let block { return block[Self.headerWords + position] }
        return UInt32(truncatingIfNeeded: word >> 1)
    }

    /// A copy of the numbers, for callers that modify the list while iterating.
    package var array: [UInt32] { (0..<count).map { self[$0] } }

    /// Returns up to `limit` numbers, starting at position `start`.
    package func page(from start: Int, limit: Int) -> [UInt32] {
        let end = min(count, start + limit)
        return start < end ? (start..<end).map { self[$0] } : []
    }

    package func firstIndex(of number: UInt32) -> Int? {
        for position in 0..<count where self[position] == number { return position }
        return nil
    }

    package mutating func append(_ number: UInt32) {
        invariant(number < 1 << 31, "number \(number) does not fit in 31 bits")
        if word == 0 {
            word = UInt(number) << 1 | 1
            return
        }
        let count = count
        let capacity = block.map { Int($0[1]) } ?? 1
        let position = count < capacity ? block : nil
        let target = position ?? grown(to: max(capacity * 2, Self.firstCapacity))
        target[Self.headerWords + count] = number
        target[0] = UInt32(count + 1)
    }

    private mutating func grown(to capacity: Int) -> UnsafeMutablePointer<UInt32> {
        let count = count
        let larger = UnsafeMutablePointer<UInt32>.allocate(capacity: Self.headerWords + capacity)
        larger[0] = UInt32(count)
        larger[1] = UInt32(capacity)
        for position in 0..<count { larger[Self.headerWords + position] = self[position] }
        block?.deallocate()
        word = UInt(bitPattern: larger)
        return larger
    }

    /// Removes a number by moving the last number into its position.
    package mutating func remove(at position: Int) {
        let count = count
        invariant(position >= 0 && position < count, "position \(position) not in 0..<\(count)")
        guard let block else {
            word = 0
            return
        }
        block[Self.headerWords + position] = block[Self.headerWords + count - 1]
        block[0] = UInt32(count - 1)
        guard count - 1 <= 1 else { return }
        let last = block[Self.headerWords]
        block.deallocate()
        word = count == 1 ? 0 : UInt(last) << 1 | 1
    }

    package mutating func removeAll() {
        block?.deallocate()
        word = 0
    }
}
