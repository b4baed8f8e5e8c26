import Base

/// Deliveries between workers that are acknowledged by number, out of order.
///
/// Owned by one worker. Bounded by the publishes in flight, because one waits for each entry.
struct DeferredDeliveries {
    private struct Key: Hashable {
        var address: WorkerAddress
        var number: UInt32
    }

    /// The number given to the last delivery from another worker that this worker deferred.
    private var lastNumber: UInt32 = 0
    /// This worker's deliveries that their receiving worker has deferred.
    private var awaited: [Key: LostDelivery] = [:]

    mutating func nextNumber() -> UInt32 {
        lastNumber &+= 1
        return lastNumber
    }

    mutating func add(_ delivery: LostDelivery, at address: WorkerAddress, _ number: UInt32) {
        awaited[Key(address: address, number: number)] = delivery
    }

    mutating func remove(at address: WorkerAddress, _ number: UInt32) -> LostDelivery? {
        awaited.removeValue(forKey: Key(address: address, number: number))
    }

    /// Removes the deliveries to a node, and returns them in sending order.
    mutating func removeAll(to node: NodeID) -> [LostDelivery] {
        let lost = awaited.filter { $0.key.address.node == node }.sorted {
            ($0.key.address.worker.rawValue, $0.key.number)
                < ($1.key.address.worker.rawValue, $1.key.number)
        }
        awaited = awaited.filter { $0.key.address.node != node }
        return lost.map(\.value)
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(awaited.count, "deferred deliveries")
    }
}
