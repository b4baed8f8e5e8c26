import Base

/// A binary heap of record indices, ordered by each record's next deadline in range time.
///
/// The deadlines (session expiry, will delay, message expiry) are part of the records, which every
/// replica rebuilds from its rows. The heap therefore needs no rows of its own, and it survives a
/// leader change because its order is the same on every replica. Each record also holds its sort
/// key (deadline and incarnation) and its heap position. Call `reorder` after changing the sort
/// key.
struct TimerQueue {
    private var heap: [Int32] = []

    var byteCount: Int { heap.capacity * MemoryLayout<Int32>.stride }
    /// The record that is due first, or -1.
    var first: Int32 { heap.first ?? -1 }

    mutating func insert(_ session: Int32, _ cells: borrowing Slab<Session>) {
        heap.append(session)
        rise(session, from: heap.count - 1, cells)
    }

    mutating func remove(_ session: Int32, _ cells: borrowing Slab<Session>) {
        let position = Int(cells[pointer: session].pointee.timerPosition)
        cells[pointer: session].pointee.timerPosition = -1
        guard let last = heap.popLast(), last != session else { return }
        put(last, position, cells)
        reorder(last, cells)
    }

    /// Restores the heap order after a record's deadline or incarnation has changed.
    mutating func reorder(_ session: Int32, _ cells: borrowing Slab<Session>) {
        sink(session, from: Int(cells[pointer: session].pointee.timerPosition), cells)
        rise(session, from: Int(cells[pointer: session].pointee.timerPosition), cells)
    }

    private mutating func put(
        _ session: Int32, _ position: Int, _ cells: borrowing Slab<Session>
    ) {
        heap[position] = session
        cells[pointer: session].pointee.timerPosition = Int32(position)
    }

    private mutating func rise(
        _ session: Int32, from position: Int, _ cells: borrowing Slab<Session>
    ) {
        var child = position
        while child > 0 {
            let parent = (child - 1) / 2
            if !Self.precedes(session, heap[parent], cells) { break }
            put(heap[parent], child, cells)
            child = parent
        }
        put(session, child, cells)
    }

    private mutating func sink(
        _ session: Int32, from position: Int, _ cells: borrowing Slab<Session>
    ) {
        var parent = position
        while true {
            var child = parent * 2 + 1
            if child >= heap.count { break }
            if child + 1 < heap.count, Self.precedes(heap[child + 1], heap[child], cells) {
                child += 1
            }
            if !Self.precedes(heap[child], session, cells) { break }
            put(heap[child], parent, cells)
            parent = child
        }
        put(session, parent, cells)
    }

    private static func precedes(
        _ one: Int32, _ other: Int32, _ cells: borrowing Slab<Session>
    ) -> Bool {
        let one = cells[pointer: one]
        let other = cells[pointer: other]
        return (one.pointee.scheduledDue, one.pointee.incarnation)
            < (other.pointee.scheduledDue, other.pointee.incarnation)
    }
}
