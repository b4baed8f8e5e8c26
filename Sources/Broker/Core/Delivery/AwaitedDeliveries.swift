import Base

/// Deliveries between workers that have to be acknowledged, in order, per place and direction.
///
/// Frames to a place arrive in the order of sending, so a count is all that an acknowledgement
/// needs. Owned by a worker; bounded by the publishes that may be tracked.
package struct AwaitedDeliveries {
    private struct Direction {
        let address: WorkerAddress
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

    private var directions: [Direction] = []

    package init() {}

    private mutating func position(of address: WorkerAddress) -> Int {
        if let known = directions.firstIndex(where: { $0.address == address }) { return known }
        directions.append(Direction(address: address))
        return directions.count - 1
    }

    /// The tracker of `count` deliveries, each of which is acknowledged.
    package mutating func append(_ tracker: TrackerRef, to address: WorkerAddress, _ count: Int = 1)
    {
        let position = position(of: address)
        for _ in 0..<count { directions[position].sent.append(tracker) }
    }

    /// One delivery to a member of a shared group.
    mutating func append(
        _ tracker: TrackerRef, to address: WorkerAddress, returning message: GroupReturn
    ) {
        let position = position(of: address)
        let number = directions[position].first + UInt64(directions[position].waitingCount)
        directions[position].returns[number] = message
        directions[position].sent.append(tracker)
    }

    /// What goes back to its group if the oldest delivery is never acknowledged.
    mutating func firstReturn(from address: WorkerAddress) -> GroupReturn? {
        let position = position(of: address)
        return directions[position].returns[directions[position].first]
    }

    package mutating func removeFirst(from address: WorkerAddress) -> TrackerRef? {
        let position = position(of: address)
        guard directions[position].waitingCount > 0 else { return nil }
        defer {
            if !directions[position].returns.isEmpty {
                directions[position].returns[directions[position].first] = nil
            }
            directions[position].first += 1
            directions[position].head += 1
            if directions[position].head == directions[position].sent.count {
                directions[position].sent.removeAll(keepingCapacity: true)
                directions[position].head = 0
            } else if directions[position].head > 4096 {
                directions[position].sent.removeFirst(directions[position].head)
                directions[position].head = 0
            }
        }
        return directions[position].sent[directions[position].head]
    }

    /// Everything that the workers of a node have not acknowledged; they are owed nothing either.
    package mutating func removeAll(from node: NodeID) -> [LostDelivery] {
        var all: [LostDelivery] = []
        for position in directions.indices where directions[position].address.node == node {
            var number = directions[position].first
            for tracker in directions[position].sent[directions[position].head...] {
                all.append(
                    LostDelivery(tracker: tracker, message: directions[position].returns[number]))
                number += 1
            }
            directions[position] = Direction(address: directions[position].address)
        }
        return all
    }

    package mutating func countReceived(from address: WorkerAddress, _ count: Int = 1) {
        directions[position(of: address)].received += UInt32(count)
    }

    /// What a place is owed, once; nil for nothing.
    package mutating func takeReceived(from address: WorkerAddress) -> UInt32? {
        let position = position(of: address)
        defer { directions[position].received = 0 }
        return directions[position].received == 0 ? nil : directions[position].received
    }

    /// Calls `body` for each place that is owed an acknowledgement.
    package mutating func forEachReceived(_ body: (WorkerAddress, UInt32) -> Void) {
        for position in directions.indices where directions[position].received > 0 {
            body(directions[position].address, directions[position].received)
            directions[position].received = 0
        }
    }
}

/// A delivery that nobody acknowledges any more.
package struct LostDelivery {
    package let tracker: TrackerRef
    /// What another member of the group may have.
    let message: GroupReturn?
}
