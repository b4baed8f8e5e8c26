import Base

/// The records that a worker has attached to frames, until their receivers have fetched them.
///
/// Owned by a `SendBuffer`. Bounded by the pools of `LargeMemory`, to which the records are
/// charged. An offer ends when its receiver says so, or when that receiver's process has ended.
package struct RecordOffers {
    /// The owner's node, and its epoch. An offer of an earlier process has another era.
    package private(set) var node: NodeID?
    /// The workers of the owner's process.
    let workers: Int
    private var era: UInt64 = 0
    private var lastNumber: UInt64 = 0
    private var open: [UInt64: (record: LargeRecord, receiver: WorkerAddress)] = [:]

    package init(node: NodeID? = nil, era: UInt64 = 0, workers: Int = 0) {
        self.node = node
        self.era = era
        self.workers = workers
    }

    package var count: Int { open.count }

    mutating func add(_ record: LargeRecord, for receiver: WorkerAddress) -> Attachment {
        lastNumber += 1
        open[lastNumber] = (record, receiver)
        return Attachment(era: era, number: lastNumber, size: record.count)
    }

    package func record(era: UInt64, number: UInt64, for receiver: WorkerAddress) -> LargeRecord? {
        guard era == self.era, let offer = open[number], offer.receiver == receiver else {
            return nil
        }
        return offer.record
    }

    package mutating func remove(_ number: UInt64) { open[number] = nil }

    package mutating func removeAll(for isEnded: (NodeID) -> Bool) {
        for (number, offer) in open where isEnded(offer.receiver.node) { open[number] = nil }
    }
}
