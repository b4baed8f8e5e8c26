/// How large a simulated run is, and what goes wrong in it.
package struct SimulationOptions: Sendable {
    /// Steps in which clients act; quiet ones follow.
    package var steps = 1_200
    package var nodes = 1
    package var votersMax = 3
    /// Nodes that replicate the routes; further ones ask them.
    package var copiesMax = 7
    package var workers = 3
    package var publishers = 3
    package var subscribers = 8
    /// Further ones that all hear the same, so that what is listed for few is indexed.
    package var crowd = 0
    /// Members of each shared group beside its steady one.
    package var members = 2
    /// Clients that come at some time and ask for what is retained.
    package var retainedCheckers = 5
    /// Stored sessions whose subscriptions come and go. With them comes an operator.
    package var resubscribers = 2
    /// Clients with wills.
    package var willClients = 3
    /// `SessionInboxSize`. Short queues are paged, fill up, slow publishers and refuse messages.
    package var queueLength = 65_000
    /// Adds subscribers, and makes a member of each group one, that trickle and stall at times.
    package var hasSlowConsumers = false
    package var hostFaultPercent = 10
    package var splitsMax = 2
    /// Trie nodes visited for one page of a match; 0 for what a node has.
    package var matchVisits = 0
    package var lateMailPercent = 10
    package var lateResponsePercent = 20
    /// Receivers that a message reaches in one turn; 0 is as many as on a node.
    package var fanOutSlice = 1
    /// Per mille of steps, for each client.
    package var cutPerMille = 8
    package var leavePerMille = 4
    package var takeoverPerMille = 4
    /// Bytes of changes between two checkpoints of a worker; 0 for what a node has.
    package var checkpointBytes = 0
    /// Steps between the end of one fault of nodes and the next; 0 for none.
    package var stepsBetweenDeaths = 0

    package init() {}

    /// A cluster whose nodes suffer every `NodeFault`.
    package static var dying: SimulationOptions {
        var options = SimulationOptions()
        options.nodes = 3
        // So many that some worker has two of a topic.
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

    /// The same for one seed. Nodes go ways of their own where ranges lose nothing (workers look
    /// into them instead of asking), where one worker has everything, where many hear the same, and
    /// where an answer takes many pages.
    func varied(by seed: UInt64) -> SimulationOptions {
        guard hostFaultPercent > 0 else { return self }
        var options = self
        if seed.isMultiple(of: 3) { options.hostFaultPercent = 0 }
        if seed % 3 == 1 { options.matchVisits = 3 }
        // Independent of the number of nodes, which the seed's last digit chooses.
        if seed / 10 % 2 == seed % 2 { options.hasSlowConsumers = true }
        if options.hasSlowConsumers { options.queueLength = [48, 160, 600][Int(seed / 3 % 3)] }
        if nodes >= 5, seed % 4 < 2 { options.votersMax = 5 }
        if nodes >= 5, seed % 7 < 4 { options.copiesMax = 3 + Int(seed % 7) / 2 }
        guard nodes == 1 else { return options }
        if seed.isMultiple(of: 6) { options.workers = 1 }
        if seed % 20 == 18 { options.crowd = 160 }
        return options
    }

    /// Nothing goes wrong: what a run with faults is compared with.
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
