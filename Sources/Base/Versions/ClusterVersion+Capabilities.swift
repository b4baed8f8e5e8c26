/// What each version permits. Code asks for one of these, and compares no version with a constant.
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

    /// A member of a group tells other nodes that it has a backlog.
    @inlinable package var announcesMemberBacklogs: Bool { self >= .isolation }
    /// Inserts and queries carry the tenant's level of storage.
    @inlinable package var carriesStorageLevels: Bool { self >= .isolation }
    /// Nodes exchange `MessageKind.isolation`.
    @inlinable package var exchangesIsolation: Bool { self >= .isolation }
    /// Placement moves votes to the voters of the `system` range.
    @inlinable package var gathersVotes: Bool { self >= .isolation }
    /// Sinks, sources and requests have queues and stored definitions.
    @inlinable package var hasConnectors: Bool { self >= .isolation }
    /// A stored user may have a generated secret, or a bcrypt or salted SHA hash.
    @inlinable package var hasManyPasswordHashes: Bool { self >= .isolation }
    /// A node may be a front node or a store node.
    @inlinable package var hasNodeRoles: Bool { self >= .isolation }
    /// A connection's publishes wait for the will of its predecessor.
    @inlinable package var holdsPublishesBehindWills: Bool { self >= .isolation }
    /// A stored rule set or ban may be locked against a tenant's own keys.
    @inlinable package var locksRecords: Bool { self >= .isolation }
    /// A log entry tells whether its leader's machine was full.
    @inlinable package var marksFullLeaders: Bool { self >= .isolation }
    /// An insert tells whether its routes were outdated.
    @inlinable package var marksStaleRoutes: Bool { self >= .isolation }
    /// The completion of an outbox entry names the outbox's incarnation.
    @inlinable package var namesOutboxOrigins: Bool { self >= .isolation }
    /// A retained will has a condition, so that it never replaces a newer status.
    @inlinable package var ordersRetainedWills: Bool { self >= .isolation }
    /// Nodes exchange `MessageKind.rebalance`.
    @inlinable package var rebalancesClients: Bool { self >= .isolation }
    /// A retain range recognizes the repeat of an outbox's latest message.
    @inlinable package var recognizesRetainRepeats: Bool { self >= .isolation }
    /// Cluster loops pass Raft messages around a broken link.
    @inlinable package var relaysRaftMessages: Bool { self >= .isolation }
    /// Nodes exchange `MessageKind.flapping`.
    @inlinable package var reportsFlapping: Bool { self >= .isolation }
    /// A member returns a message that it may not read to its group.
    @inlinable package var returnsDeniedMessages: Bool { self >= .isolation }
    /// A claim that its client has not confirmed as a takeover spares a live owner.
    @inlinable package var sparesLiveOwners: Bool { self >= .isolation }
    /// A group's push has its leader's term.
    @inlinable package var stampsGroupPushes: Bool { self >= .isolation }
    /// A stored will has its cause, its node and the time at which its connection ended.
    @inlinable package var storesWillContext: Bool { self >= .isolation }
    /// QoS 0 messages for persistent sessions travel in confirmed streams.
    @inlinable package var streamsUnloggedMessages: Bool { self >= .isolation }
    /// A paged queue has a row for each `PagedBlock`.
    @inlinable package var summarizesPagedBlocks: Bool { self >= .isolation }
    /// An epoch change has the time at which its node was last heard.
    @inlinable package var timesEpochChanges: Bool { self >= .isolation }
    /// A clean session may have a record, so that the loss of its node is reported.
    @inlinable package var tracksCleanSessions: Bool { self >= .isolation }

    // MARK: Version 4

    /// A stored record has the revision and the origin of its last change.
    @inlinable package var annotatesRecords: Bool { self >= .budgets }
    /// An unchanged subscription is confirmed by a query, without a write.
    @inlinable package var checksResubscribes: Bool { self >= .budgets }
    /// The members of a group tell a new leader which messages they hold.
    @inlinable package var claimsLeases: Bool { self >= .budgets }
    /// Stored times may fall behind the date after an outage.
    @inlinable package var correctsDowntime: Bool { self >= .budgets }
    /// A slow client gets a large message in slices.
    @inlinable package var downloadsInSlices: Bool { self >= .budgets }
    /// A connected subscriber's queue may outgrow the default limits.
    @inlinable package var growsQueues: Bool { self >= .budgets }
    /// A group may be declared.
    @inlinable package var hasDeclaredGroups: Bool { self >= .budgets }
    /// `$delayed` messages are stored.
    @inlinable package var hasDelayedMessages: Bool { self >= .budgets }
    /// An API key may expire, and may have the role `metrics` or `publisher`.
    @inlinable package var hasExpiringKeys: Bool { self >= .budgets }
    /// A join may demand to be a group's only member.
    @inlinable package var hasExclusiveSubscriptions: Bool { self >= .budgets }
    /// The cluster may store more sinks and sources than the default quota.
    @inlinable package var hasManyConnectors: Bool { self >= .budgets }
    /// Streams exist, and feed queues.
    @inlinable package var hasStreams: Bool { self >= .budgets }
    /// A deduplication mark lasts until its outbox's message is done.
    @inlinable package var keepsMarksUntilDone: Bool { self >= .budgets }
    /// An eviction may name the tenant's budget as its reason.
    @inlinable package var namesBudgetEvictions: Bool { self >= .budgets }
    /// An isolation probe may ask for a subscriber that acknowledges.
    @inlinable package var probesForAcknowledgement: Bool { self >= .budgets }
    /// A fence tells whether it follows an outage of the whole cluster.
    @inlinable package var recognizesOutages: Bool { self >= .budgets }
    /// Nodes exchange `MessageKind.nodeHealth`.
    @inlinable package var reportsMachineHealth: Bool { self >= .budgets }
    /// QoS 2 from an outbox reaches an ordered group's member through the group's queue.
    @inlinable package var tagsOrderedMembers: Bool { self >= .budgets }

    // MARK: Version 5

    /// A cache lease tells how many of the latest entries changed nothing.
    @inlinable package var countsEmptyEntries: Bool { self >= .definitions }
    /// A delayed message may be due at a date instead of a range time.
    @inlinable package var delaysUntilDates: Bool { self >= .definitions }
    /// Single messages of a stream can be erased, and a purge deletes rows at once.
    @inlinable package var erasesStreamMessages: Bool { self >= .definitions }
    /// A stream feeds a sink's queue beyond the limits of a client's.
    @inlinable package var feedsSinksAhead: Bool { self >= .definitions }
    /// Members report failed deliveries, and groups have dead letters.
    @inlinable package var hasGroupFailures: Bool { self >= .definitions }
    /// A stream's position names the stream's incarnation.
    @inlinable package var hasLongPositions: Bool { self >= .definitions }
    /// A query may read a part of a queued message.
    @inlinable package var hasSliceQueries: Bool { self >= .definitions }
    /// A fence that replaces one after an outage still renews postponed wills.
    @inlinable package var keepsOutageFences: Bool { self >= .definitions }
    /// A replay of retained messages outlives its connection.
    @inlinable package var keepsUnfinishedReplays: Bool { self >= .definitions }
    /// A route's token tells whether its member is in other groups too.
    @inlinable package var marksMembersOfSeveralGroups: Bool { self >= .definitions }
    /// A partition records up to when its messages were lost.
    @inlinable package var marksStreamLoss: Bool { self >= .definitions }
    /// A heartbeat tells why its node is unfit.
    @inlinable package var namesUnfitness: Bool { self >= .definitions }
    /// The expiry of a tenant's sessions waits for the removal of their routes.
    @inlinable package var pacesTenantExpiry: Bool { self >= .definitions }
    /// An offline queue may have no entries in memory.
    @inlinable package var parksQueues: Bool { self >= .definitions }
    /// A record remembers that a tenant has had streams.
    @inlinable package var remembersStreamPrefixes: Bool { self >= .definitions }
    /// A recovery or restore is followed by an audit of routes and queues.
    @inlinable package var repairsAfterRecovery: Bool { self >= .definitions }
    /// A range's report has the bytes of delayed messages and other rows.
    @inlinable package var reportsOtherDiskUse: Bool { self >= .definitions }
    /// A range's leader keeps messages that a session may not read out of its queue.
    @inlinable package var screensQueues: Bool { self >= .definitions }
    /// A node's memory file has the status of its clock.
    @inlinable package var storesClockStatus: Bool { self >= .definitions }
    /// A stored identity names its listener.
    @inlinable package var storesListeners: Bool { self >= .definitions }
    /// An unsubscribe ends the replay of a stream.
    @inlinable package var unsubscribesReplays: Bool { self >= .definitions }
    /// The nodes vote on the date after an outage.
    @inlinable package var votesOnClocks: Bool { self >= .definitions }

    // MARK: Version 6

    /// A declared group waits for clean members that Apus has disconnected.
    @inlinable package var awaitsAbsentMembers: Bool { self >= .retention }
    /// A new reader starts at a time, so that it misses nothing while partitions answer.
    @inlinable package var beginsStreamsAtTimes: Bool { self >= .retention }
    /// A delivery between nodes has its `PublishSeries`.
    @inlinable package var carriesSeries: Bool { self >= .retention }
    /// An upgrade from 0.6.0 is recorded, so that its tenants keep their behaviour.
    @inlinable package var convertsRelease6Settings: Bool { self >= .retention }
    /// A sink that stops reading a stream gets the unread messages in its queue.
    @inlinable package var handsBacklogsToSinks: Bool { self >= .retention }
    /// A queue takes a denied message while it has spare room.
    @inlinable package var keepsDeniedWhileRoom: Bool { self >= .retention }
    /// A feed without messages moves its cursor although the queue is full.
    @inlinable package var movesCursorsAlone: Bool { self >= .retention }
    /// A member's credit has its client ID.
    @inlinable package var namesMembers: Bool { self >= .retention }
    /// A session's expiry interval starts again after an orderly stop.
    @inlinable package var outlastsStops: Bool { self >= .retention }
    /// A queue with expiring or large messages may be parked.
    @inlinable package var parksExpiringMessages: Bool { self >= .retention }
    /// A leader stops sending its log to a follower whose disk is full.
    @inlinable package var pausesFullFollowers: Bool { self >= .retention }
    /// A session records that its full queue has dropped a retained message.
    @inlinable package var recordsDroppedRetained: Bool { self >= .retention }
    /// A range's report has the bytes of streams.
    @inlinable package var reportsStreamBytes: Bool { self >= .retention }
    /// A drop policy spares the entries that a stream has fed.
    @inlinable package var sparesFedEntries: Bool { self >= .retention }
    /// A partition knows the wall times of its trimmed and erased messages.
    @inlinable package var tracksStreamWallTimes: Bool { self >= .retention }

    // MARK: Version 7

    /// A node may ask another to send retained messages to a client.
    @inlinable package var forwardsSendRetained: Bool { self >= .fingerprints }
    /// An ended member's messages go back to its ordered groups.
    @inlinable package var handsOverToGroups: Bool { self >= .fingerprints }
    /// An unreleased packet ID has its message's fingerprint.
    @inlinable package var hasFingerprints: Bool { self >= .fingerprints }
    /// Nodes exchange `MessageKind.gathering`.
    @inlinable package var sharesGathering: Bool { self >= .fingerprints }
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
    /// A delay has a margin. Nodes that disagreed about it would reorder a publisher's messages.
    @inlinable package var padsDelays: Bool { self >= .backlogs }
}
