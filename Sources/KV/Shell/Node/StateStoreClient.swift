import Base
import EventLoops

/// A worker's client for the state store. It passes reads and checkpoints to the store's threads,
/// and returns their results to the host in a later turn.
///
/// There is one per worker, confined to its loop. Results cross threads through `CompletionQueue`.
/// Reads that the store's threads have no room for are queued here, bounded by the host's pending
/// reads.
package final class StateStoreClient: StateStorePort {
    /// A message from the store's threads.
    enum Response: Sendable {
        case values([[UInt8]?])
        case entry(isIntact: Bool)
        case checkpointWritten
        /// Requests a checkpoint however little has changed, to shorten the log or to free space.
        case checkpointWanted
        /// See `SnapshotStage.install`.
        case installed(RangeID, AppliedState?)
        case rows(StateRows)
        case removed(RangeID)
        case checksum(ChecksumResult)
    }

    /// A read that is waiting for room in the store's queue.
    private struct Waiting {
        var keys: [[UInt8]]
        var bytesMax: Int
        var ticket: UInt64
    }

    private let store: NodeStore
    private let worker: WorkerIndex
    private var waiting: [Waiting] = []

    init(store: NodeStore, worker: WorkerIndex) {
        self.store = store
        self.worker = worker
    }

    package func read(_ range: StoreKind, _ keys: [[UInt8]], bytesMax: Int, ticket: UInt64) {
        let whole = keys.map { [range.rawValue] + $0 }
        if !waiting.isEmpty || !store.read(whole, bytesMax: bytesMax, for: worker, ticket: ticket) {
            waiting.append(Waiting(keys: whole, bytesMax: bytesMax, ticket: ticket))
        }
    }

    package func readEntry(
        at place: LogPlace, into record: LargeRecord, checksum: UInt32, ticket: UInt64
    ) {
        store.readEntry(at: place, into: record, checksum: checksum, for: worker, ticket: ticket)
    }

    package var isDiskFull: Bool { store.isDiskFull }

    package var isDiskExhausted: Bool { store.disk.isExhausted }

    package var isFailing: Bool { store.disk.isStoreFailing }

    package func claimRoom(forCheckpoint bytes: Int) -> Bool { store.disk.claim(bytes) }

    package func write(_ checkpoint: Checkpoint) { store.write(checkpoint, for: worker) }

    package func release(_ checkpoint: Checkpoint) { store.release(checkpoint) }

    package func compact(_ request: CompactionRequest) { store.compactions.submit(request) }

    package func install(_ range: RangeID, replacing bounds: KeyBounds?) {
        store.install(range, replacing: bounds, for: worker)
    }

    package func load(_ bounds: KeyBounds) { store.load(bounds, for: worker) }

    package func remove(_ range: RangeID, _ bounds: KeyBounds) {
        store.remove(range, bounds, for: worker)
    }

    package func computeChecksum(_ request: ChecksumRequest, ticket: UInt64) {
        store.computeChecksum(request, for: worker, ticket: ticket)
    }

    package func discardState(damagedIn range: RangeID) { store.discardState(damagedIn: range) }

    /// Delivers the results that have arrived since the last call.
    package func deliver(to host: RangeHost) {
        store.responses.take(worker) { ticket, response in
            switch response {
            case .values(let values): host.completeRead(ticket, values)
            case .entry(let isIntact): host.completeEntryRead(ticket, isIntact: isIntact)
            case .checkpointWritten: host.completeCheckpoint()
            case .checkpointWanted: host.requestCheckpoint()
            case .installed(let range, let state): host.completeInstall(range, state)
            case .rows(let rows):
                host.completeLoad(rows)
                store.snapshots.finishLoading(rows)
            case .removed(let range): host.completeRemoval(range)
            case .checksum(let result): host.completeChecksum(ticket, result)
            }
        }
        retry()
    }

    private func retry() {
        var done = 0
        for read in waiting {
            guard store.read(read.keys, bytesMax: read.bytesMax, for: worker, ticket: read.ticket)
            else { break }
            done += 1
        }
        waiting.removeFirst(done)
    }
}
