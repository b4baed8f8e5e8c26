/// The rules that decide what applying a log entry does, for each cluster version.
///
/// Replicas have their checkpoints at different entries, and later commands depend on the results
/// of earlier ones. An old entry must therefore do exactly what it did, and no rule may be deleted.
/// Only code that applies entries, restores a backup or guards the repair asks for one.
extension ClusterVersion {
    /// No version has the number 0.
    @inlinable package var isValid: Bool { self >= .legacy }

    /// Whether this is the version of 0.4.0 or of 0.6.0, whose peculiarities later ones preserve.
    @inlinable package var isOfRelease4: Bool { self == .rollingUpgrades }
    @inlinable package var isOfRelease6: Bool { self == .budgets }

    // MARK: Version 2

    /// A group that ends keeps its deduplication marks for a while.
    @inlinable package var renewsMarksOfEndedGroups: Bool { self >= .rollingUpgrades }

    // MARK: Version 3

    /// Sinks, sources and requests have queues and stored definitions.
    @inlinable package var hasConnectors: Bool { self >= .isolation }
    /// A node may be a front node or a store node.
    @inlinable package var hasNodeRoles: Bool { self >= .isolation }
    /// A connection's publishes wait for the will of its predecessor.
    @inlinable package var holdsPublishesBehindWills: Bool { self >= .isolation }
    /// A log entry tells whether its leader's machine was full.
    @inlinable package var marksFullLeaders: Bool { self >= .isolation }
    /// A retained will has a condition, so that it never replaces a newer status.
    @inlinable package var ordersRetainedWills: Bool { self >= .isolation }
    /// A retain range recognizes the repeat of an outbox's latest message.
    @inlinable package var recognizesRetainRepeats: Bool { self >= .isolation }
    /// A stored will has its cause, its node and the time at which its connection ended.
    @inlinable package var storesWillContext: Bool { self >= .isolation }
    /// A paged queue has a row for each `PagedBlock`.
    @inlinable package var summarizesPagedBlocks: Bool { self >= .isolation }
    /// An epoch change has the time at which its node was last heard.
    @inlinable package var timesEpochChanges: Bool { self >= .isolation }

    // MARK: Version 4

    /// A stored record has the revision and the origin of its last change.
    @inlinable package var annotatesRecords: Bool { self >= .budgets }
    /// A connected subscriber's queue may outgrow the default limits.
    @inlinable package var growsQueues: Bool { self >= .budgets }
    /// A group may be declared.
    @inlinable package var hasDeclaredGroups: Bool { self >= .budgets }
    /// The cluster may store more sinks and sources than the default quota.
    @inlinable package var hasManyConnectors: Bool { self >= .budgets }
    /// Streams exist, and feed queues.
    @inlinable package var hasStreams: Bool { self >= .budgets }
    /// A deduplication mark lasts until its outbox's message is done.
    @inlinable package var keepsMarksUntilDone: Bool { self >= .budgets }

    // MARK: Version 5

    /// Single messages of a stream can be erased, and a purge deletes rows at once.
    @inlinable package var erasesStreamMessages: Bool { self >= .definitions }
    /// A stream feeds a sink's queue beyond the limits of a client's.
    @inlinable package var feedsSinksAhead: Bool { self >= .definitions }
    /// Members report failed deliveries, and groups have dead letters.
    @inlinable package var hasGroupFailures: Bool { self >= .definitions }
    /// A fence that replaces one after an outage still renews postponed wills.
    @inlinable package var keepsOutageFences: Bool { self >= .definitions }
    /// A partition records up to when its messages were lost.
    @inlinable package var marksStreamLoss: Bool { self >= .definitions }
    /// The expiry of a tenant's sessions waits for the removal of their routes.
    @inlinable package var pacesTenantExpiry: Bool { self >= .definitions }
    /// An offline queue may have no entries in memory.
    @inlinable package var parksQueues: Bool { self >= .definitions }
    /// A record remembers that a tenant has had streams.
    @inlinable package var remembersStreamPrefixes: Bool { self >= .definitions }
    /// A recovery or restore is followed by an audit of routes and queues.
    @inlinable package var repairsAfterRecovery: Bool { self >= .definitions }
    /// An unsubscribe ends the replay of a stream.
    @inlinable package var unsubscribesReplays: Bool { self >= .definitions }

    // MARK: Version 6

    /// A declared group waits for clean members that Apus has disconnected.
    @inlinable package var awaitsAbsentMembers: Bool { self >= .retention }
    /// An upgrade from 0.6.0 is recorded, so that its tenants keep their behaviour.
    @inlinable package var convertsRelease6Settings: Bool { self >= .retention }
    /// A feed without messages moves its cursor although the queue is full.
    @inlinable package var movesCursorsAlone: Bool { self >= .retention }
    /// A queue with expiring or large messages may be parked.
    @inlinable package var parksExpiringMessages: Bool { self >= .retention }
    /// A session records that its full queue has dropped a retained message.
    @inlinable package var recordsDroppedRetained: Bool { self >= .retention }
    /// A drop policy spares the entries that a stream has fed.
    @inlinable package var sparesFedEntries: Bool { self >= .retention }
    /// A partition knows the wall times of its trimmed and erased messages.
    @inlinable package var tracksStreamWallTimes: Bool { self >= .retention }

    // MARK: Version 7

    /// An ended member's messages go back to its ordered groups.
    @inlinable package var handsOverToGroups: Bool { self >= .fingerprints }
    /// Expired messages leave gaps anywhere in a paged queue.
    @inlinable package var sweepsPagedEntries: Bool { self >= .fingerprints }

    // MARK: Version 8

    /// A hand-over counts its messages, and first asks which of its groups still have members.
    @inlinable package var countsHandOvers: Bool { self >= .backlogs }
    /// A subscription gets its retained messages although its node is lost just after SUBACK.
    @inlinable package var keepsReplaysOfLostNodes: Bool { self >= .backlogs }
    /// A queue is swept when it reaches a limit, and no longer at three quarters of it.
    @inlinable package var sweepsAtLimits: Bool { self >= .backlogs }
    /// The node registry keeps the end times of several epochs of each node.
    @inlinable package var keepsEarlierEnds: Bool { self >= .backlogs }

    // MARK: Version 9

    /// A new connection of the same user with the same will cancels a postponed will.
    @inlinable package var cancelsWillsByUser: Bool { self >= .purges }
    /// The repair after a recovery forgets which messages of its groups a member has had.
    @inlinable package var forgetsGroupMarks: Bool { self >= .purges }
    /// A stored queue without an explicit limit grows to its share of the disk, also offline.
    @inlinable package var growsOfflineQueues: Bool { self >= .purges }
    /// A member that unsubscribes keeps its leases until it acknowledges them or leaves.
    @inlinable package var keepsLeasesOfLeavers: Bool { self >= .purges }
    /// An ended member of an ordered group keeps its route until its backlog is delivered.
    @inlinable package var keepsRoutesOfHandOvers: Bool { self >= .purges }
    /// A retain command may name the worker that fans its message out.
    @inlinable package var ordersRetainedFanOut: Bool { self >= .purges }
    /// The will of a lost connection has the time at which its node's epoch was fenced.
    @inlinable package var timesFencedWills: Bool { self >= .purges }
}
