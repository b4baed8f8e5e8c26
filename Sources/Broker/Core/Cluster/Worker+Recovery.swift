import Base
import KV
import Policy

/// A worker's part in the recovery of ranges without a majority: it passes the request to its
/// cluster loop (`ConsensusMachine+Recovery`), and tells the operator what happens.
extension Worker {

    /// Whether ranges are being recovered. The node restarts afterwards.
    package var isRecovering: Bool { cluster.isRecovering }

    func receiveRecovery(_ body: RawSpan, from sender: WorkerAddress) {
        switch sender.node == address.node ? try? RecoveryMessage(body) : nil {
        case .response(let ticket, let response): admin.respond(ticket, .recovery(response))
        case .expel, .inquiry, .create: host.receive(.recovery, body, from: sender, now: now)
        case .begun: cluster.beginRecovery()
        case .recovered(let range, let lastIndex):
            report(.rangeRecovered(range: range.name, lastIndex: Int(clamping: lastIndex)))
        case .ended:
            // Lanes, cursors of sessions and routes may be ahead of what their ranges remember.
            port.nodeWasFenced()
        case .request, .poll, .report, .coverage, nil: metrics.damagedFrames &+= 1
        }
    }
}

extension RangeID {
    /// As operators read it.
    package var name: String { "\(store) range \(number)" }
}
