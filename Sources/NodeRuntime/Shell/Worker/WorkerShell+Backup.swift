import Backups
import Base
import EventLoops
import KV
import NodeAPI
import Policy

/// Runs the requests of a backup on the store's export thread.
extension WorkerShell {
    func export(_ request: BackupRequest, ticket: UInt64) -> BackupResponse.Refusal? {
        guard let store = options.store else { return .noStore }
        let address = WorkerAddress(node: options.node, worker: loop.worker)
        var source: StateExports.Source?
        if case .open(_, let start, let barrier?) = request {
            source = worker.host.exportSource(at: barrier)
            // A split may have moved the start since the barrier got its index.
            if source?.state.descriptor.bounds.start != start { source = nil }
        }
        let isQueued = store.exports.run {
            [source, handle = loop.handle, unfinished = unfinishedUpgradeFromRelease6] exports, now
            in
            let response: BackupResponse
            do throws(StoreError) {
                response = try request.perform(
                    on: exports, of: store, from: source, at: address, version: unfinished, now: now
                )
            } catch {
                response = .failed("node \(address.node.rawValue): \(error)")
            }
            // If the mailbox is full, the request times out and the range is exported again.
            let completion = NodeRequest.backup(.completed(response))
            _ = handle.post(completion.envelope(ticket: ticket, to: address))
        }
        return isQueued ? nil : .busy
    }

    /// The active version, while an upgrade from 0.6.0 waits for a member. No row records that
    /// origin yet, so a restore must learn it from the backup's version.
    private var unfinishedUpgradeFromRelease6: ClusterVersion? {
        guard let active = worker.host.nodeRegistry.activeVersion, active.isOfRelease6 else {
            return nil
        }
        return active
    }
}

extension BackupRequest {
    /// `version` replaces that of the exported range.
    fileprivate func perform(
        on exports: StateExports, of store: NodeStore, from source: StateExports.Source?,
        at address: WorkerAddress, version: ClusterVersion?, now: Instant
    ) throws(StoreError) -> BackupResponse {
        switch self {
        case .open(let kind, _, let barrier):
            guard let source, let barrier else { return .notLeader(address) }
            // The number is random, so that a reader cannot continue in an export that was opened
            // after a restart.
            let number = SecureRandom.uint64()
            let keys = kind == .system ? ConfigurationRows.keys : .all
            switch try exports.open(number, of: source, within: keys, now: now) {
            case .tooMany: return .refused(.busy)
            case .outdated: return .notLeader(address)
            case .early: return .waiting(address, barrier)
            case .opened:
                let state = source.state
                // A restore continues from this time, and that of an idle range is old.
                let time = max(state.time, store.memory.clock.clusterTime(at: now))
                return .opened(
                    .init(
                        node: address.node, number: number,
                        cluster: store.directory.identity.cluster.description,
                        clusterVersion: version ?? max(state.version, store.directory.format),
                        end: state.descriptor.bounds.end, time: time, term: state.logTerm))
            }
        case .read(let number, let offset):
            let part = try exports.read(number, at: offset, now: now)
            return part.map { .part($0) } ?? .refused(.noExport)
        case .close(let number): return exports.close(number) ? .closed : .refused(.noExport)
        case .completed(let response): return response
        }
    }
}
