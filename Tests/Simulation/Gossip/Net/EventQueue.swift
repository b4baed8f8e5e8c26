import Base

/// A binary heap of scheduled events, ordered by time and then by insertion order.
struct EventQueue<Event> {
    private struct Item {
        var time: Instant
        var number: UInt64
        var event: Event

        func isBefore(_ other: Item) -> Bool { (time, number) < (other.time, other.number) }
    }

    private var items: [Item] = []
    private var number: UInt64 = 0

    var nextTime: Instant? { items.first?.time }

    mutating func insert(_ event: Event, at time: Instant) {
        number += 1
        items.append(Item(time: time, number: number, event: event))
        var child = items.count - 1
        while child > 0, items[child].isBefore(items[(child - 1) / 2]) {
            items.swapAt(child, (child - 1) / 2)
            child = (child - 1) / 2
        }
    }

    mutating func pop() -> (time: Instant, event: Event)? {
        guard let first = items.first, let last = items.popLast() else { return nil }
        if items.isEmpty { return (first.time, first.event) }
        items[0] = last
        var parent = 0
        while true {
            var least = parent
            for child in [2 * parent + 1, 2 * parent + 2]
            where child < items.count && items[child].isBefore(items[least]) { least = child }
            if least == parent { return (first.time, first.event) }
            items.swapAt(parent, least)
            parent = least
        }
    }
}
