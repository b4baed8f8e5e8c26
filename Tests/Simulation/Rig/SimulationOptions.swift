import Base

/// The size and the fault settings of a `SimulationRun`.
package struct SimulationOptions: Sendable {
    /// The number of steps in which clients are active. A quiet phase follows.
    package var steps = 1_200
    package var nodes = 1
    /// Adds front nodes, and makes some of the `nodes` store nodes. `varied` chooses the `roles`.
    package var hasRoles = false
    private(set) var roles: [NodeRole] = []
    package var votersMax = 3
    /// The number of nodes that replicate the routes. Other nodes query them.
    package var copiesMax = 7
    package var workers = 3
    package var publishers = 3
    package var subscribers = 8
    /// The number of additional subscribers to one topic, enough to turn a small subscriber list
    /// into an index.
    package var crowd = 0
    /// The number of members of each shared group, in addition to its steady member.
    package var members = 2
    /// The number of clients that connect at a random time and check the retained messages.
    package var retainedCheckers = 5
    /// The number of persistent sessions that keep subscribing and unsubscribing. A nonzero value
    /// also enables the simulated operator.
    package var resubscribers = 2
    /// The number of clients with wills.
    package var willClients = 3
    /// `SessionInboxSize`. Short queues are paged, fill up, slow publishers and refuse messages.
    package var queueLength = 65_000
    /// Adds two slow subscribers, and makes one member of each group slow. Slow consumers trickle
    /// and stall at times.
    package var hasSlowConsumers = false
    package var slowConsumerRule = SlowConsumerRule.backpressure
    package var hostFaultPercent = 10
    package var splitsMax = 2
    /// The number of trie nodes visited per page of a match. 0 means the node's default.
    package var matchVisits = 0
    package var lateMailPercent = 10
    package var lateResponsePercent = 20
    /// The number of receivers that a message reaches in one turn. 0 means the node's default.
    package var fanOutSlice = 1
    /// The probabilities per client and step, in thousandths.
    package var cutPerMille = 8
    package var leavePerMille = 4
    package var takeoverPerMille = 4
    /// The size of changes between two checkpoints of a worker, in bytes. 0 means the node's
    /// default.
    package var checkpointBytes = 0
    /// The number of steps between the end of one node fault and the start of the next. 0 disables
    /// node faults.
    package var stepsBetweenDeaths = 0
    /// Whether the balancer splits and moves ranges, with `BalancerOptions.eager`.
    package var hasBalancer = false
    /// The mean number of steps between attempts to move a replica to another worker. 0 disables
    /// moves. A single node gets a disk for them.
    package var stepsBetweenHomeMoves = 0

    package init() {}

    /// The options for a cluster into which every kind of `NodeFault` is injected.
    package static var dying: SimulationOptions {
        var options = SimulationOptions()
        options.nodes = 3
        // Enough that some worker has two subscribers to one topic.
        options.subscribers = 12
        options.splitsMax = 2
        options.hostFaultPercent = 5
        options.steps = 12_000
        options.stepsBetweenDeaths = 500
        options.checkpointBytes = 16_384
        options.resubscribers = 4
        options.cutPerMille = 1
        options.leavePerMille = 1
        options.takeoverPerMille = 1
        return options
    }

    /// Varies the options by seed, to cover special code paths:
    /// - Range hosts without faults, whose ranges workers read directly instead of querying them.
    /// - A single worker that has all ranges and clients.
    /// - Many subscribers to one topic.
    /// - Responses that take many pages.
    func varied(by seed: UInt64) -> SimulationOptions {
        guard hostFaultPercent > 0 else { return self }
        var options = self
        if seed.isMultiple(of: 3) { options.hostFaultPercent = 0 }
        if seed % 3 == 1 { options.matchVisits = 3 }
        // Independent of the number of nodes, which the seed's last digit chooses.
        if seed / 10 % 2 == seed % 2 { options.hasSlowConsumers = true }
        if options.hasSlowConsumers { options.queueLength = [48, 160, 600][Int(seed / 3 % 3)] }
        if options.hasSlowConsumers {
            options.slowConsumerRule = SlowConsumerRule.allCases[Int(seed / 2 % 4)]
        }
        if nodes > 1, seed % 5 < 3 { options.stepsBetweenHomeMoves = 200 }
        if nodes >= 5, seed % 4 < 2 { options.votersMax = 5 }
        if nodes >= 5, seed % 7 < 4 { options.copiesMax = 3 + Int(seed % 7) / 2 }
        if stepsBetweenDeaths > 0, seed % 11 < 4 { options.hasBalancer = true }
        if hasRoles { options.chooseRoles(by: seed) }
        guard nodes == 1 else { return options }
        if seed.isMultiple(of: 6) { options.workers = 1 }
        if seed % 20 == 18 { options.crowd = 160 }
        if seed % 10 == 7 { options.stepsBetweenHomeMoves = 40 }
        return options
    }

    private mutating func chooseRoles(by seed: UInt64) {
        var random = SeededRandom(seed: seed ^ 0x401E)
        let storePercent = [0, 50, 100, 100][random.below(4)]
        roles = (0..<nodes).map { _ in random.chance(percent: storePercent) ? .store : .full }
        roles += repeatElement(.front, count: 2 + random.below(3))
        (nodes, workers) = (roles.count, 2)
    }

    /// The options without faults, as a baseline for runs with faults.
    package static var calm: SimulationOptions {
        var options = SimulationOptions()
        options.hostFaultPercent = 0
        options.splitsMax = 0
        options.lateMailPercent = 0
        options.cutPerMille = 0
        options.leavePerMille = 0
        options.takeoverPerMille = 0
        options.fanOutSlice = 0
        return options
    }
}
