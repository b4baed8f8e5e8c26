import Base

/// The large batches that a leader has proposed and not yet applied. It keeps the retries of a slow
/// batch out of the log, where they would make every other batch slower still.
///
/// Owned by a replica's `EntryDraft`. Bounded by the lanes and their windows. Invariant: each batch
/// here is applied or rejected in `term`, or else the term ends, so its proposer gets a response or
/// can retry.
struct OpenBatches {
    /// A smaller batch is cheaper to log twice than to track.
    static var bytesMin: Int { 4 << 10 }

    private struct Batch: Hashable {
        let lane: LaneID
        let number: UInt64
        let boundaryVersion: UInt64

        init(_ envelope: CommandEnvelope) {
            lane = envelope.lane
            number = envelope.number
            boundaryVersion = envelope.boundaryVersion
        }
    }

    private var batches: Set<Batch> = []
    private var term: UInt64 = 0

    /// Returns false if the batch is open already.
    mutating func insert(_ envelope: CommandEnvelope, term: UInt64) -> Bool {
        if term != self.term { (batches, self.term) = ([], term) }
        return batches.insert(Batch(envelope)).inserted
    }

    func contains(_ envelope: CommandEnvelope, term: UInt64) -> Bool {
        term == self.term && batches.contains(Batch(envelope))
    }

    mutating func remove(_ envelope: CommandEnvelope) {
        if !batches.isEmpty { batches.remove(Batch(envelope)) }
    }
}
