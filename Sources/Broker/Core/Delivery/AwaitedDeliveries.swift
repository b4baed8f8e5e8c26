import Base

/// Deliveries between workers that have to be acknowledged, in order, per place and direction.
///
/// Frames to a place arrive in the order of sending, so a count is all that an acknowledgement
/// needs. Owned by a worker; bounded by the publishes that may be tracked.
package struct AwaitedDeliveries {
    private struct Direction {
        let place: Place
        /// Sent and not acknowledged, oldest first, from `head` on.
        var sent: [TrackerRef] = []
        var head = 0
        /// Received and not yet acknowledged by us.
        var received: UInt32 = 0
        /// Number of the oldest that was not acknowledged, counted from the first one sent.
        var first: UInt64 = 0
        /// By number: what goes back to its group if the place never acknowledges it.
        var returns: [UInt64: GroupReturn] = [:]

        var waitingCount: Int { sent.count - head }
    }

    private var places: [Direction] = []

    package init() {}

    private mutating func position(of place: Place) -> Int {
        if let known = places.firstIndex(where: { $0.place == place }) { return known }
        places.append(Direction(place: place))
        return places.count - 1
    }

    /// The tracker of `count` deliveries, each of which is acknowledged.
    package mutating func append(_ tracker: TrackerRef, to place: Place, _ count: Int = 1) {
        let position = position(of: place)
        for _ in 0..<count { places[position].sent.append(tracker) }
    }

    /// One delivery to a member of a shared group.
    mutating func append(_ tracker: TrackerRef, to place: Place, returning message: GroupReturn) {
        let position = position(of: place)
        let number = places[position].first + UInt64(places[position].waitingCount)
        places[position].returns[number] = message
        places[position].sent.append(tracker)
    }

    /// What goes back to its group if the oldest delivery is never acknowledged.
    mutating func firstReturn(from place: Place) -> GroupReturn? {
        let position = position(of: place)
        return places[position].returns[places[position].first]
    }

    package mutating func removeFirst(from place: Place) -> TrackerRef? {
        let position = position(of: place)
        guard places[position].waitingCount > 0 else { return nil }
        defer {
            if !places[position].returns.isEmpty {
                places[position].returns[places[position].first] = nil
            }
            places[position].first += 1
            places[position].head += 1
            if places[position].head == places[position].sent.count {
                places[position].sent.removeAll(keepingCapacity: true)
                places[position].head = 0
            } else if places[position].head > 4096 {
                places[position].sent.removeFirst(places[position].head)
                places[position].head = 0
            }
        }
        return places[position].sent[places[position].head]
    }

    /// Everything that the workers of a node have not acknowledged; they are owed nothing either.
    package mutating func removeAll(from node: NodeID) -> [LostDelivery] {
        var all: [LostDelivery] = []
        for position in places.indices where places[position].place.node == node {
            var number = places[position].first
            for tracker in places[position].sent[places[position].head...] {
                all.append(
                    LostDelivery(tracker: tracker, message: places[position].returns[number]))
                number += 1
            }
            places[position] = Direction(place: places[position].place)
        }
        return all
    }

    package mutating func countReceived(from place: Place, _ count: Int = 1) {
        places[position(of: place)].received += UInt32(count)
    }

    /// What a place is owed, once; nil for nothing.
    package mutating func takeReceived(from place: Place) -> UInt32? {
        let position = position(of: place)
        defer { places[position].received = 0 }
        return places[position].received == 0 ? nil : places[position].received
    }

    /// Calls `body` for each place that is owed an acknowledgement.
    package mutating func forEachReceived(_ body: (Place, UInt32) -> Void) {
        for position in places.indices where places[position].received > 0 {
            body(places[position].place, places[position].received)
            places[position].received = 0
        }
    }
}

/// A delivery that nobody acknowledges any more.
package struct LostDelivery {
    package let tracker: TrackerRef
    /// What another member of the group may have.
    let message: GroupReturn?
}
