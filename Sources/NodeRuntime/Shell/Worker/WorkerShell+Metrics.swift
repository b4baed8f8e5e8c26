import Base
import Cluster
import KV
import NodeAPI

/// Adds the metrics of links and storage to a worker's snapshot.
extension WorkerShell {
    func fillNode(_ snapshot: inout MetricsSnapshot) {
        snapshot[.loops] = UInt64(options.loops.workers)
        snapshot.listeners = listeners.enumerated().map {
            worker.traffic(ofListener: $0.offset, named: $0.element.name)
        }
        snapshot.sumClientBytes()
        snapshot[.clockJumps] = machine.jumps
        if let links {
            add(links.counters, to: &snapshot)
            snapshot[.linkBacklogBytes] = UInt64(clamping: links.backlog)
        }
        guard let store = options.store else { return }
        let metrics = store.metrics
        for index in snapshot.replicas.indices where snapshot.replicas[index].isLeader {
            snapshot.replicas[index].lag = metrics.replicationLag[snapshot.replicas[index].range]
        }
        // The rest belongs to the node, so only one loop reports it.
        guard loop.worker == WorkerIndex(0) else { return }
        if let counters = metrics.links { add(counters, to: &snapshot) }
        fillLog(store.log, &snapshot)
        snapshot[.clockSkew] = metrics.health.clockSkew.magnitude / 1_000
        snapshot[.diskSlow] = metrics.health.isDiskSlow || metrics.health.isDiskHung ? 1 : 0
        snapshot[latency: .raftCommit] = metrics.consensus.commitLatency
        snapshot[.damagedFrames] &+= metrics.consensus.damagedFrames
        snapshot[.snapshotsSent] = metrics.consensus.snapshotsSent
        snapshot[.snapshotsInstalled] = metrics.consensus.snapshotsInstalled
        snapshot[.rocksFileBytes] = metrics.rocks.fileBytes
        snapshot[.rocksPendingCompactionBytes] = metrics.rocks.pendingCompactionBytes
        snapshot[.rocksCompactions] = metrics.rocks.runningCompactions
        snapshot[.rocksBlockCacheBytes] = metrics.rocks.blockCacheBytes
        snapshot[.memoryStoreCache] = metrics.rocks.blockCacheBytes
        snapshot[.rocksErrors] = metrics.rocks.backgroundErrors
        snapshot[.damagedStateKept] = metrics.rocks.keepsDamagedFiles ? 1 : 0
    }

    private func fillLog(_ log: LogWriter, _ snapshot: inout MetricsSnapshot) {
        snapshot[latency: .fsync] = log.syncLatency
        snapshot[.logBytes] = log.byteCount
        snapshot[.logBytesWritten] = log.metrics.bytes
        snapshot[.logQueueBytes] = UInt64(clamping: log.waitingBytes)
    }

    private func add(_ counters: LinkCounters, to snapshot: inout MetricsSnapshot) {
        snapshot[.linkBytesIn] &+= counters.bytesIn
        snapshot[.linkBytesOut] &+= counters.bytesOut
        snapshot[.linkBytesResent] &+= counters.resentBytes
        snapshot[.linkBlocksDropped] &+= counters.dropped
        snapshot[.linksOpened] &+= counters.opened
    }
}
