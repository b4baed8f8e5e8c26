import Base

/// What an operator chooses for a rebalance.
package struct RebalanceOptions: Equatable, Sendable, WireRecord {
    /// Disconnects per second in the whole cluster.
    package var rate = 500
    /// How far from the mean a node may stay.
    package var tolerancePercent = 5
    /// How long a node is not ready before its first disconnect.
    package var delaySeconds = 10
    /// Whether clients of `MoveRank.atRisk` stay.
    package var isLossless = true

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.number(&rate, .u32)
        wire.number(&tolerancePercent, .u32)
        wire.number(&delaySeconds, .u32)
        wire.field(&isLossless)
        wire.require(RebalanceLimits.rates.contains(rate))
        wire.require(RebalanceLimits.delays.contains(delaySeconds))
        wire.require(RebalanceLimits.tolerances.contains(tolerancePercent))
    }
}

/// The state of one rebalance. Every node keeps the newest copy that it has seen, in memory.
///
/// Only the coordinator advances a run, but any node may end it or take it over. `isNewer` orders
/// all copies, so the nodes agree once they have heard each other. Has one entry per node.
package struct RebalanceRun: Equatable, Sendable, WireRecord {
    /// A round goes from `measuring` to `settling`. The last three end the run.
    package enum Phase: UInt8, Sendable, WireValue {
        case measuring, announcing, moving, settling, waiting
        case completed, incomplete, stopped
    }

    /// A node that accepts clients, and its part in the current round.
    package struct Node: Equatable, Sendable {
        package var id: NodeID
        package var name = ""
        /// `cluster.clientAddress`, or empty.
        package var address = ""
        /// Nil until the node has first reported.
        package var clientsBefore: Int?
        package var clients = 0
        package var clientsAtPlan = 0
        package var target = 0
        /// How many clients the node may have disconnected in this round so far.
        package var granted = 0
        package var isShedding = false

        package init(
            id: NodeID, name: String = "", address: String = "", clientsBefore: Int? = nil,
            clients: Int = 0, clientsAtPlan: Int = 0, target: Int = 0, granted: Int = 0,
            isShedding: Bool = false
        ) {
            self.id = id
            self.name = name
            self.address = address
            self.clientsBefore = clientsBefore
            self.clients = clients
            self.clientsAtPlan = clientsAtPlan
            self.target = target
            self.granted = granted
            self.isShedding = isShedding
        }

        package var label: String { "node \(id.rawValue)" + (name.isEmpty ? "" : " (\(name))") }
    }

    /// Milliseconds since 1970. Identifies the run, and is higher than that of the run before.
    package private(set) var startedAt: UInt64
    package private(set) var options: RebalanceOptions
    package var coordinator: NodeID
    package var epoch: LivenessEpoch
    /// Rises with each measurement and each takeover.
    package var round = 1
    package var tick = 0
    package var plans = 0
    package var phase = Phase.measuring
    /// What the run waits for, or why it is incomplete.
    package var obstacle = ""
    package private(set) var endedAt: UInt64 = 0
    package var disconnected = 0
    /// The disconnects that the current round still intends.
    package var remaining = 0
    package var atRisk = 0
    package var nodes: [Node] = []

    package init(
        _ options: RebalanceOptions, at time: UInt64, by node: NodeID, _ epoch: LivenessEpoch
    ) {
        (startedAt, self.options, coordinator, self.epoch) = (time, options, node, epoch)
    }

    package var isRunning: Bool { phase.rawValue < Phase.completed.rawValue }
    package var roundID: RebalanceRound { RebalanceRound(run: startedAt, number: round) }

    /// One or two sentences for the operator.
    package var detail: String {
        if isRunning, !obstacle.isEmpty { return "Waiting, because \(obstacle)." }
        return switch phase {
        case .measuring: "Counting the clients."
        case .announcing: "Giving load balancers \(options.delaySeconds) s to avoid full nodes."
        case .moving: "Moving up to \(options.rate) clients a second."
        case .settling: "Waiting for the clients to reconnect."
        case .waiting: "Waiting for the cluster to settle after a change."
        case .completed:
            "Every node is within \(options.tolerancePercent) % or one client of the mean."
        case .incomplete: "The nodes are not balanced: \(obstacle)."
        case .stopped: "An operator stopped the rebalance."
        }
    }

    package func isNewer(than other: RebalanceRun?) -> Bool {
        other.map { $0.rank < rank } ?? true
    }

    private var rank: (UInt64, Int, Int, UInt64, Int, UInt8) {
        (startedAt, isRunning ? 0 : 1, round, coordinator.rawValue, tick, phase.rawValue)
    }

    /// Makes every node ready again, and withdraws what was granted.
    package mutating func enter(_ next: Phase) {
        (phase, remaining) = (next, 0)
        for index in nodes.indices { (nodes[index].isShedding, nodes[index].granted) = (false, 0) }
    }

    package mutating func end(_ outcome: Phase, because obstacle: String = "", at time: WallTime) {
        let undone = outcome == .completed ? 0 : remaining
        enter(outcome)
        (self.obstacle, remaining, endedAt) = (obstacle, undone, max(time.milliseconds, startedAt))
    }

    package static var blank: Self { Self(.blank, at: 0, by: NodeID(0), LivenessEpoch(0)) }

    /// All counts are u32, so that their sums cannot overflow.
    package mutating func code(_ wire: inout Wire) {
        wire.field(&startedAt)
        wire.field(&endedAt)
        wire.field(&coordinator)
        wire.field(&epoch)
        wire.field(&options)
        wire.field(&phase)
        wire.field(&obstacle)
        wire.number(&round, .u32)
        wire.number(&tick, .u32)
        wire.number(&plans, .u32)
        wire.number(&disconnected, .u32)
        wire.number(&remaining, .u32)
        wire.number(&atRisk, .u32)
        wire.list(&nodes, .u32, blank: Node(id: NodeID(0))) { wire, node in
            wire.field(&node.id)
            wire.field(&node.name)
            wire.field(&node.address)
            wire.optional(&node.clientsBefore, blank: 0) { $0.number(&$1, .u32) }
            wire.number(&node.clients, .u32)
            wire.number(&node.clientsAtPlan, .u32)
            wire.number(&node.target, .u32)
            wire.number(&node.granted, .u32)
            wire.field(&node.isShedding)
        }
    }
}

/// Identifies one round of one run.
package struct RebalanceRound: Equatable {
    var run: UInt64 = 0
    var number = 0

    package init(run: UInt64 = 0, number: Int = 0) {
        self.run = run
        self.number = number
    }
}

extension RebalanceRun {
    /// Reads the response to a `RebalanceRequest`. Returns nil if it holds no run.
    package init?(_ response: AdminResponse?) {
        guard case .bytes(let encoded) = response, let run = Wire.decode(encoded, Self.read) else {
            return nil
        }
        self = run
    }
}
