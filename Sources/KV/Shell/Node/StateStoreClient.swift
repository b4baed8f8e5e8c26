import Base
import EventLoops

/// A worker's way to the state store: hands its reads and checkpoints to the store's threads, and
/// their answers back to the host in a later turn.
///
/// One for each worker, confined to its loop; what comes back crosses by `CompletionQueue`. Reads
/// that the store's threads have no room for wait here, at most as many as the host has open.
package final class StateStoreClient: StateStorePort {
    /// What the store's threads say.
    enum Response: Sendable {
        case values([[UInt8]?])
        case checkpointWritten
        /// The log has become too long, or the disk is full, whatever little has changed in the
        /// ranges.
        case checkpointWanted
        /// See `SnapshotStage.install`.
        case installed(RangeID, AppliedState?)
        case rows(StateRows)
        case removed(RangeID)
    }

    /// A read that found no room.
    private struct Waiting {
        var keys: [[UInt8]]
        var ticket: UInt64
    }

    private let store: NodeStore
    private let worker: WorkerIndex
    private var waiting: [Waiting] = []

    init(store: NodeStore, worker: WorkerIndex) {
        self.store = store
        self.worker = worker
    }

    package func read(_ range: StoreKind, _ keys: [[UInt8]], ticket: UInt64) {
        let whole = keys.map { [range.rawValue] + $0 }
        if !waiting.isEmpty || !store.read(whole, for: worker, ticket: ticket) {
            waiting.append(Waiting(keys: whole, ticket: ticket))
        }
    }

    package func write(_ checkpoint: Checkpoint) { store.write(checkpoint, for: worker) }

    package func release(_ checkpoint: Checkpoint) { store.release(checkpoint) }

    package func install(_ range: RangeID, replacing bounds: KeyBounds?) {
        store.install(range, replacing: bounds, for: worker)
    }

    package func load(_ bounds: KeyBounds) { store.load(bounds, for: worker) }

    package func remove(_ range: RangeID, _ bounds: KeyBounds) {
        store.remove(range, bounds, for: worker)
    }

    /// Hands over what has been answered since the last call.
    package func deliver(to host: RangeHost) {
        store.responses.take(worker) { ticket, response in
            switch response {
            case .values(let values): host.completeRead(ticket, values)
            case .checkpointWritten: host.completeCheckpoint()
            case .checkpointWanted: host.requestCheckpoint()
            case .installed(let range, let state): host.completeInstall(range, state)
            case .rows(let rows): host.completeLoad(rows)
            case .removed(let range): host.completeRemoval(range)
            }
        }
        retry()
    }

    private func retry() {
        var done = 0
        for read in waiting {
            guard store.read(read.keys, for: worker, ticket: read.ticket) else { break }
            done += 1
        }
        waiting.removeFirst(done)
    }
}
