import Base

/// The records that a worker has attached to frames, until their receivers have fetched them.
///
/// Owned by a `SendBuffer`. An offer ends when its receiver says so, or when that receiver's
/// process has ended. One that stays open becomes *late*, and its record should then leave its
/// pool. Each `Purpose` names what bounds the offers to a slow node.
package struct RecordOffers {
    /// What a record is offered for.
    package enum Purpose: Sendable {
        /// A publisher's message. Its tenant's large publishes wait while too many are late.
        case message
        /// A message from an inbox. It stays in its queue; see `SendBuffer.pushedBytesMax`.
        case push
        /// The response to a query. The node's further queries wait; see `SlowQueries`.
        case response
    }

    private struct Offer {
        var record: LargeRecord
        let receiver: WorkerAddress
        let purpose: Purpose
        /// The first review that found the offer.
        var seenAt: Instant?
        var isLate = false
    }

    /// A quick link has fetched a record by then.
    private static var patience: Duration { .milliseconds(150) }

    /// The owner's node, and its epoch. An offer of an earlier process has another era.
    package private(set) var node: NodeID?
    /// The workers of the owner's process.
    let workers: Int
    private var era: UInt64 = 0
    private var lastNumber: UInt64 = 0
    private var open: [UInt64: Offer] = [:]
    /// For each node that has late pushes: see `backlog`.
    private var backlogs: [NodeID: Int] = [:]

    package init(node: NodeID? = nil, era: UInt64 = 0, workers: Int = 0) {
        self.node = node
        self.era = era
        self.workers = workers
    }

    package var count: Int { open.count }

    mutating func add(_ record: LargeRecord, for receiver: WorkerAddress, _ purpose: Purpose)
        -> Attachment
    {
        lastNumber += 1
        open[lastNumber] = Offer(record: record, receiver: receiver, purpose: purpose)
        return Attachment(era: era, number: lastNumber, size: record.count)
    }

    package func record(era: UInt64, number: UInt64, for receiver: WorkerAddress) -> LargeRecord? {
        guard era == self.era, let offer = open[number], offer.receiver == receiver else {
            return nil
        }
        return offer.record
    }

    package mutating func remove(_ number: UInt64) {
        if open.removeValue(forKey: number)?.isLate == true { measureBacklogs() }
    }

    package mutating func removeAll(for isEnded: (NodeID) -> Bool) {
        for (number, offer) in open where isEnded(offer.receiver.node) { remove(number) }
    }

    // MARK: Slow receivers

    /// The bytes that a node has yet to fetch.
    package func byteCount(of purpose: Purpose, for node: NodeID) -> Int {
        open.values.reduce(0) {
            $0 + ($1.purpose == purpose && $1.receiver.node == node ? $1.record.count : 0)
        }
    }

    /// The memory that a node's late pushes hold, without their largest record. A broadcast
    /// therefore has no backlog, and its receivers keep sharing their transfers.
    package func backlog(of node: NodeID) -> Int { backlogs[node] ?? 0 }

    /// The publishers' records whose offers are late.
    package var lateMessages: [LargeRecord] {
        open.filter { $0.value.isLate && $0.value.purpose == .message }
            .sorted { $0.key < $1.key }.map(\.value.record)
    }

    /// Finds the late offers, and replaces each one's record by what `relocate` returns for it.
    package mutating func review(now: Instant, relocate: (LargeRecord) -> LargeRecord) {
        for number in open.keys.sorted() {
            guard var offer = open[number], offer.receiver.node != node else { continue }
            let seenAt = offer.seenAt ?? now
            offer.seenAt = seenAt
            offer.isLate = now >= seenAt + Self.patience
            if offer.isLate { offer.record = relocate(offer.record) }
            open[number] = offer
        }
        measureBacklogs()
    }

    private mutating func measureBacklogs() {
        var sizes: [NodeID: [UnsafeRawPointer?: Int]] = [:]
        for offer in open.values where offer.isLate && offer.purpose == .push {
            sizes[offer.receiver.node, default: [:]][offer.record.bytes.baseAddress] =
                offer.record.count
        }
        backlogs = sizes.mapValues { $0.values.reduce(0, +) - ($0.values.max() ?? 0) }
    }
}
