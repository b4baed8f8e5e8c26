import Base

/// The sizes of the queue entries that a client has been sent and has not acknowledged, by
/// sequence.
///
/// Entries are nearly always added and removed in ascending order, so a sorted array is cheaper
/// than a dictionary. Bounded by the session's credit.
package struct OpenEntrySizes {
    /// Sorted by sequence. The elements before `head` have been removed.
    private var entries: [(sequence: UInt64, size: Int)] = []
    private var head = 0

    package init() {}

    package var isEmpty: Bool { head == entries.count }

    /// Takes linear time.
    var total: Int { entries[head...].reduce(0) { $0 + $1.size } }

    func contains(_ sequence: UInt64) -> Bool {
        let position = firstPosition(atLeast: sequence)
        return position < entries.count && entries[position].sequence == sequence
    }

    package mutating func insert(_ sequence: UInt64, size: Int) {
        if isEmpty || entries[entries.count - 1].sequence < sequence {
            return entries.append((sequence, size))
        }
        let position = firstPosition(atLeast: sequence)
        if entries[position].sequence == sequence {
            entries[position].size = size
        } else {
            entries.insert((sequence, size), at: position)
        }
    }

    /// Returns the size of the entry, or nil if it is not open.
    package mutating func remove(_ sequence: UInt64) -> Int? {
        guard !isEmpty else { return nil }
        let position = entries[head].sequence == sequence ? head : firstPosition(atLeast: sequence)
        guard position < entries.count, entries[position].sequence == sequence else { return nil }
        guard position == head else { return entries.remove(at: position).size }
        let size = entries[head].size
        head += 1
        if isEmpty || head >= 64 && 2 * head >= entries.count {
            entries.removeFirst(head)
            head = 0
        }
        return size
    }

    private func firstPosition(atLeast sequence: UInt64) -> Int {
        (head..<entries.count).partitionPoint { entries[$0].sequence >= sequence }
    }
}
