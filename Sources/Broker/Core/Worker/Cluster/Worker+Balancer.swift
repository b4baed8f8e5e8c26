import Base
import Inbox
import KV
import Policy

/// Connects the host's balancer to the worker's turn lengths and events.
extension Worker {
    func startBalancer() {
        guard let balancer = services.options.balancer else { return }
        // The worker owns the host. A weak reference would slow down all its reference counting.
        host.startBalancer(
            balancer, at: now,
            measureBusyTime: { [worker = Unmanaged.passUnretained(self)] in
                worker.takeUnretainedValue().metrics.busyNanoseconds
            },
            keyOfQuery: { store, query in store == .inbox ? InboxQuery.claimedKey(query) : nil })
    }

    func reportBalancerDecisions(_ body: RawSpan) {
        guard let update = try? LoadUpdate(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        for decision in update.decisions {
            let event = BalancerEvent(
                action: decision.action.name, range: decision.range.name, reason: decision.reason,
                outcome: decision.outcome, source: Self.place(decision.source, decision.action),
                target: decision.target.map { Self.place($0, decision.action) } ?? "",
                load: decision.load, bytes: decision.bytes, keys: decision.keys,
                sourceAmount: decision.sourceAmount, targetAmount: decision.targetAmount)
            services.report(.balancerDecision(event))
        }
    }

    private static func place(_ loop: WorkerAddress, _ action: BalancerDecision.Action) -> String {
        action == .transferLeader ? "node \(loop.node.rawValue)" : "loop \(loop.worker.rawValue)"
    }
}
