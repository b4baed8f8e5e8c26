import Base
import EventLoops

/// A result that the snapshot thread sends to the cluster loop.
enum SnapshotResponse: Sendable {
    case read(SnapshotPart?)
    case taken(RangeID, end: UInt64, SnapshotIntake.Verdict)
}

/// Snapshot operations for workers whose replica is being replaced or removed.
extension NodeStore {
    func install(_ range: RangeID, replacing bounds: KeyBounds?, for worker: WorkerIndex) {
        snapshots.run { [responses] stage throws(StoreError) in
            let state = try stage.install(range, replacing: bounds)
            responses.put(.installed(range, state), worker: worker, token: 0)
        }
    }

    func remove(_ range: RangeID, _ bounds: KeyBounds, for worker: WorkerIndex) {
        snapshots.run { [responses, compactions, directory] stage throws(StoreError) in
            directory.ballast.makeRoom(for: FullDiskLimits.freeBytesMin)
            try stage.remove(range, bounds)
            let stored = AppliedState.stored(bounds, of: range.store)
            compactions.submit(CompactionRequest(bounds: stored, liveBytes: 0))
            responses.put(.removed(range), worker: worker, token: 0)
        }
    }

    func load(_ bounds: KeyBounds, for worker: WorkerIndex) {
        snapshots.load(bounds) { [responses] in responses.put(.rows($0), worker: worker, token: 0) }
    }
}

/// The cluster loop's client for the snapshot thread.
final class SnapshotStageClient: SnapshotPort {
    private let store: NodeStore
    private let worker: WorkerIndex

    init(_ store: NodeStore, worker: WorkerIndex) {
        self.store = store
        self.worker = worker
    }

    func read(_ range: RangeID, number: UInt64, at offset: UInt64) {
        let worker = worker
        store.snapshots.run { [responses = store.snapshotResponses] stage throws(StoreError) in
            let part = try stage.read(range, number: number, at: offset)
            responses.put(.read(part), worker: worker, token: number)
        }
    }

    func close(_ number: UInt64) { store.snapshots.run { stage in stage.close(number) } }

    func take(_ part: SnapshotPart, of range: RangeID, number: UInt64, mayGrow: Bool) {
        let worker = worker
        let directory = store.directory
        store.snapshots.run { [responses = store.snapshotResponses] stage throws(StoreError) in
            let free = (try? directory.space())?.available ?? .max
            let verdict = try stage.take(
                part, of: range, number: number, freeBytes: free, mayGrow: mayGrow)
            responses.put(.taken(range, end: part.end, verdict), worker: worker, token: number)
        }
    }

    func drop(_ range: RangeID) { store.snapshots.run { stage in stage.drop(range) } }

    func deliver(to machine: ConsensusMachine) {
        store.snapshotResponses.take(worker) { number, response in
            switch response {
            case .read(let part): machine.completeRead(number, part)
            case .taken(let range, let end, let verdict):
                machine.completeTake(range, number: number, end: end, verdict)
            }
        }
    }
}
