import Base
import KV
import Policy

/// A worker's part in the recovery of ranges without a majority: it passes the request to its
/// cluster loop (`ConsensusMachine+Recovery`), and tells the operator what happens.
extension Worker {
    func recover(_ request: RecoveryRequest, _ ticket: UInt64) {
        guard host.isClustered else { return sendAdminResponse(ticket, .refused(.nodeLast)) }
        sendBuffer.send(.recovery, to: WorkerAddress(node: address.node, worker: .consensus)) {
            RecoveryMessage.request(ticket, request).encode(into: &$0)
        }
    }

    func receiveRecovery(_ body: RawSpan, from sender: WorkerAddress) {
        switch sender.node == address.node ? try? RecoveryMessage(body) : nil {
        case .response(let ticket, let response): sendAdminResponse(ticket, .recovery(response))
        case .expel, .inquiry, .create: host.receive(.recovery, body, from: sender, now: now)
        case .begun: isRecovering = true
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
