import Base

/// Tracks the deliveries between workers that need an acknowledgement, in order, per worker address
/// and direction.
///
/// Frames to a worker arrive in sending order, so an acknowledgement only needs to carry a count.
/// Owned by one worker; bounded by the number of publishes that can be tracked.
package struct AwaitedDeliveries {
    private struct Direction {
        let address: WorkerAddress
        /// The deliveries that are sent but not acknowledged, oldest first, starting at index
        /// `head`.
        var sent: [TrackerRef] = []
        var head = 0
        /// The number of deliveries that this worker has received and not yet acknowledged.
        var received: UInt32 = 0
        /// The sequence number of the oldest unacknowledged delivery, counted from the first one
        /// sent.
        var first: UInt64 = 0
        /// The messages to return to their shared groups if the other worker never acknowledges
        /// them, keyed by sequence number.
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

    /// Records `count` deliveries that belong to one tracker. Each is acknowledged individually.
    package mutating func append(_ tracker: TrackerRef, to address: WorkerAddress, _ count: Int = 1)
    {
        let position = position(of: address)
        for _ in 0..<count { directions[position].sent.append(tracker) }
    }

    /// Records one delivery to a member of a shared group.
    mutating func append(
        _ tracker: TrackerRef, to address: WorkerAddress, returning message: GroupReturn
    ) {
        let position = position(of: address)
        let number = directions[position].first + UInt64(directions[position].waitingCount)
        directions[position].returns[number] = message
        directions[position].sent.append(tracker)
    }

    /// The message to return to its shared group if the oldest delivery is never acknowledged.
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

    /// Removes and returns all deliveries that the workers of a node have not acknowledged. Also
    /// discards the acknowledgements pending for those workers.
    package mutating func removeAll(from node: NodeID) -> [LostDelivery] {
        var all: [LostDelivery] = []
        for position in directions.indices where directions[position].address.node == node {
            var number = directions[position].first
            for tracker in directions[position].sent[directions[position].head...] {
                CoverageMark.deliveryLost.reach()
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

    /// Takes the number of deliveries from `address` that need an acknowledgement, and resets it.
    /// Returns nil if there are none.
    package mutating func takeReceived(from address: WorkerAddress) -> UInt32? {
        let position = position(of: address)
        defer { directions[position].received = 0 }
        return directions[position].received == 0 ? nil : directions[position].received
    }

    /// Calls `body` for each worker with deliveries that need an acknowledgement, and resets its
    /// count.
    package mutating func forEachReceived(_ body: (WorkerAddress, UInt32) -> Void) {
        for position in directions.indices where directions[position].received > 0 {
            body(directions[position].address, directions[position].received)
            directions[position].received = 0
        }
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(
            directions.reduce(0) { $0 + $1.waitingCount },
            "unacknowledged deliveries to other workers")
    }
}

/// A delivery that will never be acknowledged.
package struct LostDelivery {
    package let tracker: TrackerRef
    /// The message, if it may be redelivered to another member of its shared group.
    let message: GroupReturn?
}
