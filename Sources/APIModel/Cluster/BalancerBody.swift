import KV
import NodeAPI

/// The state of the balancer.
package struct BalancerBody: ResponseBody {
    package let isPaused: Bool
    package let loops: [LoopLoadBody]
    package let decisions: [BalancerDecisionBody]

    package init(_ status: ClusterStatus) {
        isPaused = status.registry.isBalancerPaused
        loops = status.load.loops.map(LoopLoadBody.init)
        decisions = status.load.decisions.map(BalancerDecisionBody.init)
    }
}

/// The load of one event loop.
package struct LoopLoadBody: ResponseBody {
    package let node: UInt64
    package let loop, utilizationPercent, rangesLed, load: Int

    package init(_ report: LoopReport) {
        node = report.loop.node.rawValue
        loop = Int(report.loop.worker.rawValue)
        utilizationPercent = report.utilization / 10
        rangesLed = report.replicas.count(where: \.isLeader)
        load = report.ledLoad
    }
}

/// A split or move that the balancer has decided on.
package struct BalancerDecisionBody: ResponseBody {
    package let decidedAt, node: UInt64
    package let action, range, reason, outcome: String
    package let loop, load, bytes, keys, sourceAmount, targetAmount: Int
    package let targetNode: UInt64?
    package let targetLoop: Int?

    package init(_ decision: BalancerDecision) {
        decidedAt = decision.time.milliseconds
        action = decision.action.name
        range = RangeNotation.text(of: decision.range)
        node = decision.source.node.rawValue
        loop = Int(decision.source.worker.rawValue)
        (reason, outcome) = (decision.reason, decision.outcome)
        (load, bytes, keys) = (decision.load, decision.bytes, decision.keys)
        (sourceAmount, targetAmount) = (decision.sourceAmount, decision.targetAmount)
        targetNode = decision.target?.node.rawValue
        targetLoop =
            decision.action == .moveHome ? decision.target.map { Int($0.worker.rawValue) } : nil
    }
}
