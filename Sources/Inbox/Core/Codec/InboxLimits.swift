/// The fixed limits of an inbox range. Limits that are configurable per tenant are carried in
/// commands instead.
package enum InboxLimits {
    /// The version byte of commands, queries, responses, results, messages and stored values.
    package static let formatVersion: UInt8 = 1

    /// Packet IDs that are never given to a queue entry. A session uses them for messages leased
    /// from shared groups.
    package static let leasedPacketIDs: ClosedRange<UInt16> = 64_512...65_535
    /// The maximum span of sequence numbers from the oldest unacknowledged entry to the newest
    /// pushed entry. An entry's packet ID is 1 + (sequence - 1) modulo 64511, so packet IDs are
    /// unique within this window.
    package static let packetIDWindow: UInt64 = 64_510
    /// The most QoS 2 entries with subscription IDs that a session has in flight. It bounds what an
    /// ordered group loses with a member; see `InboxMachine+Sent`. Part of the stored format.
    package static let markedQoS2InFlightMax = 1_024
    /// The maximum number of entries in one push page. Together with `pushPageBytes`, this bounds
    /// one read from storage. A page may hold more entries than a turn inserts, so a subscriber
    /// that has fallen behind can catch up.
    package static let pushPageEntries = 16_384
    package static let pushPageBytes = 4 << 20
    /// The entries in a push page of a queue that does not grow: see `PagePacer`.
    package static let backlogPageEntries = 512
    /// The approximate number of records sampled to find a range's split point.
    package static let middleSamples = 4_096
    /// Moving this many queued entries counts as one step of a split, like moving one record.
    package static let entriesPerSplitStep = 16
    /// The maximum number of shared bodies that one read copies to the right half of a split.
    package static let copiedBodiesPerRead = 512
    /// The maximum total size, in bytes, of a range's page reads in flight. Further reads wait. The
    /// limit is needed because a message that is stored once is read once for every session that
    /// has fallen behind.
    package static let openReadBytesMax = 16 << 20
    /// The bytes of mail to one worker in one turn above which QoS 0 messages are no longer pushed
    /// to that worker's sessions.
    package static let unloggedMailMax = 128 << 20
    /// The bytes of QoS 0 messages that wait for the first credit of their connections, in a range
    /// and for one connection.
    package static let earlyPushBytesMax = 16 << 20
    package static let earlyPushConnectionBytes = 1 << 20

    /// The maximum number of claimants waiting for one client ID. A further claimant displaces the
    /// oldest one.
    package static let claimsWaitingMax = 4

    /// The maximum number of entries of one session's outbox that are fanned out concurrently.
    package static let outboxWindow = 32
    /// The maximum number of entries in one session's outbox. `outboxPut` is rejected at this
    /// limit.
    package static let outboxEntriesMax = 4096
    /// Above this many outbox entries, `outboxPut` stores the message but returns `crowded`.
    package static let outboxEntriesHighWater = outboxEntriesMax / 2
    /// The maximum number of packet IDs that a publisher may have between PUBLISH and PUBREL. A
    /// persistent session gains nothing from a higher Receive Maximum. This many IDs fit in the
    /// result of an attach.
    package static let inboundPacketIDsMax = 8192
    /// When a session reaches `inboundPacketIDsMax`, refusals are kept only for this many of the
    /// most recent outbox sequence numbers.
    package static let refusalsKept: UInt64 = 1_024
    /// The interval after which the leader resends unfinished outbox entries and intents.
    package static let retryMilliseconds: UInt64 = 10_000
    /// The shorter retry interval for an intent that blocks another change of the same filter.
    package static let blockingIntentRetryMilliseconds: UInt64 = 1_000
    /// The timeout after which the home worker takes over an intent whose carrier is alive but has
    /// not completed it.
    package static let abandonedMilliseconds: UInt64 = 60_000
    /// A queue with more marks has those deleted whose messages are done.
    package static let sourceMarksKept = 1024
    /// The marks that one `forgetSources` command visits, and the time after which a leader asks
    /// for the command again.
    package static let marksPerSweep = 4_096
    package static let sweepRetryMilliseconds: UInt64 = 600_000

    /// Decoders clamp durations and times to these many milliseconds. Both are far beyond any real
    /// value, and their sum cannot overflow.
    static var durationMax: UInt64 { 1 << 50 }
    static var timeMax: UInt64 { 1 << 60 }

    /// Before `ClusterVersion.budgets`, the most marks of a queue.
    package static let sourceMarksMax = 8192
    /// How long an outbox message may still be resent. This is several times `retryMilliseconds`,
    /// to allow for a failover to another node.
    package static let sourceMarkMilliseconds: UInt64 = 60_000
    /// The interval at which the marks of an ended shared group are reviewed.
    package static let endedGroupMilliseconds: UInt64 = 60_000
    /// The maximum number of idempotency keys per publisher identity, and how long each key is
    /// kept.
    package static let idempotencyKeysMax = 4096
    package static let idempotencyMilliseconds: UInt64 = 600_000

    /// The maximum number of route changes per session that are not yet applied in dist.
    package static let intentsMax = 65_535
    /// The maximum number of intents in one message.
    package static let intentsPerMessage = 256
    /// The maximum bytes of subscriptions in one response. The rest is queried page by page.
    package static let subscriptionPageBytes = 32 * 1024

    /// The maximum number of receivers in one insert command. Each adds at most nine bytes to the
    /// result, which keeps the result below `RangeLimits.resultBytesMax`.
    package static let receiversPerCommandMax = 4096
    /// The maximum number of filters, intents, items or sequence numbers in any other command. Each
    /// also adds at most nine bytes to the result.
    package static let itemsPerCommandMax = 4096
    /// The number of sessions after which one `expireTenant` command stops. A session with a long
    /// queue counts as several.
    package static let expireSessionsPerCommand = 256
    /// It also stops while this many routes of the tenant's ended sessions await their removal.
    static let expiringRoutesMax = 2_048
    /// The maximum number of items in one page of a listing, and the size in bytes after which a
    /// page ends.
    package static let listPageMax = 1000
    package static let listPageBytes = 1 << 20
    /// The number of records and subscriptions after which the scan for one page of a listing
    /// stops, whether they match or not.
    package static let listScanMax = 8_192
    /// The bytes of a payload that a `peek` query returns.
    package static let previewPayloadBytes = 4_096

    /// What a subscription counts towards `listPageBytes`.
    package static func listedBytes(_ filter: [UInt8]) -> Int { filter.count + 128 }

    /// The maximum number of sessions that one `applyDue` call processes. The rest remain due.
    package static let dueSessionsPerApply = 256
    /// The owners or records that a leader scans, and the records whose pending work it retries, in
    /// one `applyDue` call. Neither affects the replicated state.
    package static let scannedPerApply = 4_096
    package static let retriedPerApply = 1_024
    /// The number of sessions and groups of a fenced node after which one sweep step stops. The
    /// step always finishes its current bucket.
    package static let fencedSessionsPerApply = 1024
    /// The number of scanned records, of any node, after which one sweep step stops. The step
    /// always finishes its current bucket.
    package static let fencedRecordsPerApply = 8_192

    /// The maximum number of members of one shared group's inbox, and of unacknowledged messages
    /// per member.
    package static let groupMembersMax = 65_535
    package static let groupLeasesPerMember = 1024
    /// A member that holds this many bytes of unacknowledged messages gets no further leases.
    package static let groupLeaseBytesPerMember = 1 << 20
    /// Each online member repeats its credit at this interval.
    package static let groupCreditSeconds = 5
    /// A member's oldest message is reported as holding up its group after this time.
    static let groupStuckSeconds = 10
    /// How long a declared group waits for a member that Apus has disconnected. It outlasts a stall
    /// of the members' database, and an abandoned group still ends.
    static let groupAbsenceSeconds: UInt32 = 3_600
    /// How long the full queue of such a group may refuse publishers. It outlasts a reconnect.
    static let groupOverdueMilliseconds: UInt64 = 60_000
    /// The number of members whose loads are compared for one message.
    static let groupChoices = 16
    /// How long a new leader waits to learn what the members of a group without keys hold.
    static let claimWaitMilliseconds: UInt64 = 250
    /// A member that has refused this many of the queued messages gets no further leases.
    package static let groupRefusalsPerMember = 8_192
    /// The number of messages that wait for an offline member because no online one may read them.
    /// Further ones are dropped, or an abandoned session would stop the group.
    package static let groupUnreadableMax = 4_096
    /// The bytes that a persistent session counts towards its tenant's storage, in addition to its
    /// queue.
    package static let sessionBytes = 128
    /// The most bytes that a queue entry counts if its message is in a shared body.
    package static let sharedEntryBytes = 64
    /// An unlogged message of at least this size is pushed once to each worker.
    package static let sharedPushBytesMin = 8 << 10

    // MARK: Long queues

    /// The number of index entries that a queue keeps in memory before it pages out further ones,
    /// without and with a connected subscriber.
    package static let residentEntriesOffline = 256
    package static let residentEntriesConnected = 65_536
    /// The same for a queue whose reader fetches its messages. Each tenant may have one.
    package static let residentEntriesFetched = 1_024
    /// An offline queue with more messages is parked: it keeps no index in memory. A shorter one
    /// is delivered without the commit that loads an index.
    package static let unparkedMessagesMax = 8
    /// The same while the oldest message expires within `nearExpiryMilliseconds`. Parked, such a
    /// queue would need a read and a commit for nearly every message that expires.
    static let unparkedExpiringMax = 32
    static let nearExpiryMilliseconds: UInt64 = 60_000
    /// Loading an index reads the rows with their messages. A queue whose rows are larger on
    /// average is not parked, because its index is only a thousandth of its size.
    static let parkedAverageBytesMax = 32 << 10
    /// A `PagedBlock` of such messages has no page break.
    static let smallRowBytesMax = 2_000
    /// Parking copies a shared message for each queue. That pays up to this size, and while
    /// `InsertTerms.backlogBytesMax` shows that the tenant has 256 MiB of room.
    static let parkedCopyBytesMax = 512
    static let parkedCopyRoomMin: UInt64 = 1 << 30
    /// The same for a message that expires. Earlier releases shared those, and quotas rely on that.
    static let expiringCopyBytesMax = 3 * sharedEntryBytes
    /// A drop-oldest queue is never paged if its message limit is at most this value.
    package static let unpagedDropOldestMax: UInt32 = 65_535
    /// A page of paged entries is full at this many entries or message bytes.
    package static let indexPageEntries = 1_024
    package static let indexPageBytes = 512 << 10
    /// The maximum number of pages in one read, and therefore in one `pageIn` command.
    package static let indexPagesPerRead = 32
    /// A read does not know where a gap ends, and looks up every sequence in it.
    static let sequencesPerReadWithGaps = 4 * indexPageEntries
    /// The number of unsent entries to keep in memory for a connected subscriber, in addition to
    /// its credit.
    package static let prefetchedEntries = 2_048
    /// A paged entry stores its own copy of the message, which needs no memory, if the message is
    /// within the first limit or all its copies together are within the second.
    package static let copiedMessageBytesMax = 1_024
    package static let copiedFanOutBytesMax = 256 << 10
    /// The maximum number of rows of an ended queue that one step deletes.
    package static let discardedRowsPerStep: UInt64 = 4_096
    /// One step of a `HandOver` reads this many entries, or ends with the one that fills the bytes.
    static let handOverEntries = 1_024
    static let handOverBytes = 256 << 10
    /// A session remembers this many ordered groups that it has left.
    static let formerGroupsMax = 64

    // MARK: Backpressure

    /// How far a queue may exceed its limits with messages whose acknowledgements are delayed.
    package static let headroomMessages: UInt64 = 1 << 20
    package static let headroomBytes: UInt64 = 256 << 20
    /// A queue may hold this many bytes as long as its tenant is within its limit, however little
    /// space is left. There is one value for offline and one for connected subscribers.
    package static let budgetFreeBytesOffline: UInt64 = 64 << 10
    package static let budgetFreeBytesConnected: UInt64 = 16 << 20
    /// The same for a connected subscriber while its tenant is at its limit.
    package static let budgetFreeBytesAtLimit: UInt64 = 64 << 10

    /// The threshold above which a queue with this limit is nearly full.
    package static func nearlyFull(_ limit: UInt64) -> UInt64 { limit - limit / 4 }

    /// The minimum number of messages that a subscriber must consume before a delayed
    /// acknowledgement is sent. Without this minimum, a very slow subscriber would never time out.
    package static func progressMin(backlog: UInt64) -> UInt64 { min(max(backlog / 8, 1), 256) }
}
