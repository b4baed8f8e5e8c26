import Base
import KV
import Policy

/// A worker's part in recovering ranges that have lost their quorum. It forwards the request to the
/// node's cluster loop (`ConsensusMachine+Recovery`) and reports progress to the operator.
extension Worker {
    /// Whether ranges are being recovered. The node restarts afterwards.
    package var isRecovering: Bool { services.cluster.isRecovering }

    /// Restarts the node, whose lanes, session cursors and routes are ahead of a range. A recovery
    /// must not be interrupted, and ends with a restart of its own. The lane keeps retrying, so
    /// this is called again.
    @inline(never)
    func restartAfterLostWrites() {
        if !services.cluster.mayBeRecovering(at: now) { services.port.nodeWasFenced() }
    }

    func receiveRecovery(_ body: RawSpan, from sender: WorkerAddress) {
        switch sender.node == address.node ? try? RecoveryMessage(body) : nil {
        case .response(let number, let response):
            admin.recoveries.removeValue(forKey: number)?(.success(response))
        case .expel, .create: host.receive(.recovery, body, from: sender, now: now)
        case .inquiry:
            services.cluster.recordRecoveryInquiry(at: now)
            host.receive(.recovery, body, from: sender, now: now)
        case .begun: services.cluster.beginRecovery()
        case .recovered(let range, let lastIndex):
            services.report(.rangeRecovered(range: range.name, lastIndex: Int(clamping: lastIndex)))
        case .ended:
            // Restart the node: lanes, session cursors and routes may be ahead of the state that
            // the recovered ranges hold.
            services.port.nodeWasFenced()
        case .request, .poll, .report, .coverage, nil: services.metrics[.damagedFrames] &+= 1
        }
    }
}
