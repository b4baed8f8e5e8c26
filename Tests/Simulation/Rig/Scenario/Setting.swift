import Base

/// A number in a `SimulatedScenario`. A switch is 0 or 1, and a limit of 0 is the product's
/// default.
enum Setting: Int, CaseIterable {
    // MARK: Topology

    /// The nodes that store data. The first `storeNodes` of them serve no clients.
    case nodes
    case storeNodes, frontNodes, loops, ranges, voters, routeCopies
    /// The newest cluster version of the release with which the nodes start.
    case version
    case inMemory, noFsync, synchronizedClocks
    /// 1 is the default balancer, and 2 one that acts at once.
    case balancer
    case verification, events

    // MARK: Timing

    /// The least length of the load. It lasts at least until the last fault is due to end.
    case loadMilliseconds
    /// How long the run goes on after it has settled, so that late duplicates can show.
    case lingerMilliseconds
    case lateMailPercent, mailDelayMilliseconds, lateLoginPercent, lateThreadPercent
    /// The requests that range hosts drop, reject or delay.
    case hostFaultPercent
    /// Commands wait for each other, as on a busy node.
    case pacedWrites

    // MARK: Limits

    case logMemoryBytes
    case checkpointBytes, fanOutSlice, storedSlice, matchVisits, tinyDeduplication, memoryMiB
    /// Every so many messages of a `SimulatedActor`, one is large. Each pool of `LargeMemory` then
    /// has room for one or two.
    case largeEvery
    /// `SessionInboxSize` for the workloads `fleet` and `streams`, and its policy.
    case queueLength, dropsOldest
    /// Direct delivery with its usual limits, or with `DirectLimits.eager` and this deadline in
    /// milliseconds. Without either, it is off.
    case directDelivery, directDeadline

    // MARK: Workloads

    /// How often each publisher sends, for each time that its workload acts.
    case publishPercent
    /// For `sessions`: how often a client is cut, leaves or is taken over, each for one step.
    case churnPerMille
    case crowd, sharedGroups, retainedWrites, adminRequests
    /// The length of the queues in `sessions`, which then has slow consumers, and the index of
    /// their `SlowConsumerRule`.
    case slowQueueLength, slowConsumerRule
    /// For `fleet`. The devices are those of each tenant.
    case tenants, devices, commandBytes, commandExpirySeconds, uploadBytes, linkBytesPerSecond
    case earlyAcknowledgements, sleepMilliseconds
    /// For `sinks` and `streams`.
    case partitions, sinkReadsStream, outageMaxAgeSeconds, keepSeconds, readersGetNews
    /// The messages that a destination or a group's members cannot process.
    case poisonPercent
    case refusesByClosing
    /// For scenarios without faults of nodes, which may repeat a batch.
    case forbidsSinkRepeats
    /// For `sinks`: each edit gives the sink a `where` that excludes all earlier messages.
    case changesCondition
    /// For `groups`.
    case ackTimeoutSeconds, maxDeliveries, groupEndsWithMembers, memberWindow, batchMilliseconds
    case balancedGroup, membersUnsubscribe
    /// For `direct`, which also takes `memberWindow` and `membersUnsubscribe`: how often a
    /// subscriber is not quick for a while, and how often a client reconnects, each for one step.
    case slowPerMille, reconnectPerMille
    /// For `direct`: the open messages of a further publisher, which sends batches to one session.
    case gatewayWindow
    /// For `direct`: the number of `Sensor`s, and whether all other publishers are silent.
    case sensors, sensorsAlone
    /// For `backlogs`, which also takes `memberWindow`: `MaxSendWindow` at first, and later.
    case sendWindow, laterSendWindow
    /// For `backlogs`: the slow member acknowledges and reconnects until its session ends.
    case busyMember
    /// For `backlogs`: the group is one of `$share`.
    case unorderedGroup
    /// For `sessions`: the Receive Maximum of the members of `sharedGroups` that come and go.
    case sharedWindow
    /// For `platform`. With `takesAllTopics`, the other workloads' messages reach its sink too.
    case customers, platformPartitions, takesAllTopics, republishes, lostWakeUpPercent
    /// For `platform`: the messages of one customer that the destination refuses, and small limits
    /// for each tenant's dead letters and queue.
    case customerPoisonPercent, shortLetters, shortTenantQueues

    private static let standards: [Setting: Int] = [
        .nodes: 3, .loops: 1, .ranges: 1, .voters: 3, .loadMilliseconds: 1_000, .publishPercent: 5,
        .version: Int(VersionRange.supported.newest.rawValue), .tenants: 1, .devices: 2,
        .partitions: 1, .customers: 3, .platformPartitions: 1,
    ]

    /// The value that a scenario does not print, and towards which it shrinks.
    var standard: Int { Self.standards[self] ?? 0 }
}
