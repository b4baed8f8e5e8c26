import Base
import KV

/// Connects the worker's `WakeUpPolicy` with the loop, the commands and the other nodes.
extension WorkerServices {
    /// Whether the loop needs a new interval from `reviewWakeUps`. Ask at the end of each turn.
    var isWakeUpReviewDue: Bool { input.wakeUps.isReviewDue(at: now, nodeLoad) }

    /// The time until which a command for a publish may wait for others, or zero. A publish that
    /// has already waited for its route or its retain range waits no longer.
    @inline(__always)
    func publishDeadline() -> Instant {
        guard let index = input.receiving else { return .zero }
        return input.wakeUps.recordWrite(of: index, at: now)
    }

    /// The same for the command of any operation but an insert.
    func deadline(of operation: Operation) -> Instant {
        if case .retain = operation { return publishDeadline() }
        if case .departure(let task) = operation, task.isUnawaited {
            return input.wakeUps.unawaitedDeadline(at: now)
        }
        if case .intentsCompleted(let task) = operation, task.isOwn {
            return input.wakeUps.unawaitedDeadline(at: now)
        }
        return .zero
    }

    /// Returns the least time between two wake-ups of the loop. It may add to `sendBuffer`.
    func reviewWakeUps(isCarried: Bool) -> Duration {
        let hasPeers = host.isClustered && input.wakeUps.isAutomatic
        let others = hasPeers ? host.nodeRegistry.alive.filter { $0 != address.node } : []
        let notice = input.wakeUps.review(
            at: now, nodeLoad, hasPeers: !others.isEmpty, isCarried: isCarried)
        if let notice {
            for node in others { send(notice, to: node) }
        }
        return input.wakeUps.interval
    }

    func receiveGatheringNotice(_ body: RawSpan, from sender: WorkerAddress) {
        var reader = ByteReader(body)
        guard let notice = (try? reader.readUInt8(body)).flatMap(GatheringNotice.init) else {
            metrics[.damagedFrames] &+= 1
            return
        }
        if let response = input.wakeUps.receive(notice, at: now, nodeLoad) {
            send(response, to: sender.node)
        }
    }

    private func send(_ notice: GatheringNotice, to node: NodeID) {
        let first = WorkerAddress(node: node, worker: WorkerIndex(0))
        guard !isCrowded(first) else { return }
        sendBuffer.send(.gathering, to: first) { $0.append(notice.rawValue) }
    }
}
