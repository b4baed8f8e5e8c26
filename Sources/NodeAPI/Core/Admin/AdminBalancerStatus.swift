import Base
import KV

/// What the balancer sees and has decided, as known to the worker that handled the request.
package struct AdminBalancerStatus: Equatable, Sendable, WireRecord {
    /// The latest report of one loop of the cluster.
    package struct Loop: Equatable, Sendable {
        package var address: WorkerAddress
        /// The share of the time that the loop spent working, in thousandths.
        package var utilization: Int
        package var rangesLed: Int
        /// The operations per second of the ranges that the loop leads.
        package var load: Int

        package init(address: WorkerAddress, utilization: Int, rangesLed: Int, load: Int) {
            self.address = address
            self.utilization = utilization
            self.rangesLed = rangesLed
            self.load = load
        }
    }

    package var isPaused: Bool
    /// Sorted by node and loop.
    package var loops: [Loop]
    /// Oldest first.
    package var decisions: [BalancerDecision]

    package init(isPaused: Bool, loops: [Loop], decisions: [BalancerDecision]) {
        self.isPaused = isPaused
        self.loops = loops
        self.decisions = decisions
    }

    package static var blank: Self { Self(isPaused: false, loops: [], decisions: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&isPaused)
        wire.list(&loops, .u32, blank: Loop(address: .blank, utilization: 0, rangesLed: 0, load: 0))
        {
            $0.field(&$1.address)
            $0.field(&$1.utilization)
            $0.field(&$1.rangesLed)
            $0.field(&$1.load)
        }
        // The fields have another order than in a `LoadUpdate`.
        wire.list(&decisions, .u32, blank: .blank) { wire, decision in
            wire.field(&decision.action)
            wire.field(&decision.time)
            wire.field(&decision.range)
            wire.field(&decision.source)
            wire.field(&decision.reason)
            wire.field(&decision.target)
            wire.field(&decision.outcome)
            wire.field(&decision.load)
            wire.field(&decision.bytes)
            wire.field(&decision.keys)
            wire.field(&decision.sourceAmount)
            wire.field(&decision.targetAmount)
        }
    }
}
