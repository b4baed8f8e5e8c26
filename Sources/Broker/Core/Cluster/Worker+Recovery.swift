import Base
import KV
import Policy

/// A worker's part in the recovery of ranges without a majority: it passes the request to its
/// cluster loop (`ConsensusMachine+Recovery`), and tells the operator what happens.
extension Worker {
    func recover(_ request: RecoveryRequest, _ ticket: UInt64) {
        guard host.isClustered else { return answerDoor(ticket, .refused(.nodeLast)) }
        outbox.send(.recovery, to: Place(node: place.node, worker: .consensus)) {
            RecoveryMessage.request(ticket, request).encode(into: &$0)
        }
    }

    func receiveRecovery(_ body: RawSpan, from sender: Place) {
        switch sender.node == place.node ? try? RecoveryMessage(body) : nil {
        case .answer(let ticket, let answer): answerDoor(ticket, .recovery(answer))
        case .expel, .inquiry, .create: host.receive(.recovery, body, from: sender, now: now)
        case .begun: isRecovering = true
        case .recovered(let range, let lastIndex):
            report(.rangeRecovered(range: range.name, lastIndex: Int(clamping: lastIndex)))
        case .ended:
            // Lanes, cursors of sessions and routes may be ahead of what their ranges remember.
            port.lifeIsOver()
        case .request, .poll, .report, .coverage, nil: metrics.damagedFrames &+= 1
        }
    }
}

extension RangeID {
    /// As operators read it.
    package var name: String { "\(store) range \(number)" }
}
