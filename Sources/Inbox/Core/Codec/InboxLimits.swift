/// The fixed bounds of an inbox range; those that a tenant may set travel in commands instead.
package enum InboxLimits {
    /// Version byte of commands, questions, answers, results, messages and stored values.
    package static let formatVersion: UInt8 = 1

    /// Packet ids that no entry of a queue has: for what a session holds for shared groups.
    package static let leasedPacketIDs: ClosedRange<UInt16> = 64_512...65_535
    /// Span of sequences between the oldest unacknowledged entry and the newest pushed one. Their
    /// packet ids are 1 + (sequence - 1) modulo 64511, so two in this window never share one.
    package static let packetIDWindow: UInt64 = 64_510
    /// Entries of one push page: with `pushPageBytes` the slice of one read from storage. A page
    /// holds more than a turn can insert, so that a subscriber that has fallen behind catches up.
    package static let pushPageEntries = 16_384
    package static let pushPageBytes = 4 << 20
    /// Shared bodies that one read copies to the right half of a split.
    package static let copiedBodiesPerRead = 512
    /// Bytes of the pages that a range reads at once, beyond which further ones wait: a message
    /// that is stored once is read for each session that has fallen behind.
    package static let openReadBytesMax = 16 << 20
    /// Mail of one turn to one worker above which QoS 0 is not pushed to its sessions.
    package static let unloggedMailMax = 128 << 20

    /// Claimants waiting for one client id; the oldest waiter gives way to a newer one.
    package static let claimsWaitingMax = 4

    /// Entries of one session's outbox that are being fanned out at a time.
    package static let outboxWindow = 32
    /// Entries of one session's outbox; behind it `outboxPut` is refused.
    package static let outboxEntriesMax = 4096
    /// With more, what is put there is answered `crowded`.
    package static let outboxEntriesCrowded = outboxEntriesMax / 2
    /// Packet ids a publisher may have between PUBLISH and PUBREL. A receive maximum above it is
    /// of no use to a stored session. All of them fit the result of an attach.
    package static let inboundPacketIDsMax = 8192
    /// Of those, the latest refusals that are kept when there is no room for another id.
    package static let refusalsKept: UInt64 = 1_024
    /// After this time the leader sends unfinished outbox entries and intents again.
    package static let retryMilliseconds: UInt64 = 10_000
    /// The same of an intent for which another change of the filter waits.
    package static let hurriedMilliseconds: UInt64 = 1_000
    /// An intent whose carrier lives and does not complete it is the home worker's after this time.
    package static let abandonedMilliseconds: UInt64 = 60_000
    /// Publishers whose last outbox sequences a receiver remembers however long ago they came; and
    /// with those whose messages may still be repeated, of which the least recent give way.
    package static let sourceMarksKept = 1024
    package static let sourceMarksMax = 8192
    /// How long a message of an outbox may be repeated: several times `retryMilliseconds`, so that
    /// another node can have taken over in between.
    package static let sourceMarkMilliseconds: UInt64 = 60_000
    /// How long that is known of a shared group that has ended, after the last message.
    package static let endedGroupMilliseconds: UInt64 = 60_000
    /// Idempotency keys that one publisher identity keeps, and for how long.
    package static let idempotencyKeysMax = 4096
    package static let idempotencyMilliseconds: UInt64 = 600_000

    /// Route changes of one session that wait for dist.
    package static let intentsMax = 65_535
    /// Intents that travel in one message.
    package static let intentsPerMessage = 256
    /// Bytes of subscriptions in an answer; the rest is asked for by page.
    package static let subscriptionPageBytes = 32 * 1024

    /// Receivers of one insert command: nine bytes of result each at worst, which stays below
    /// `RangeLimits.resultBytesMax`.
    package static let receiversPerCommandMax = 4096
    /// Filters, intents, items or sequences in one command of another kind: nine bytes each, too.
    package static let itemsPerCommandMax = 4096
    /// Sessions that one `expireTenant` reaches; the caller repeats it until none is left.
    package static let expireSessionsPerCommand = 10_000
    /// Sessions in one page of a list.
    package static let listPageMax = 1000
    /// Sessions looked at for one page of a list, found or not.
    package static let listScanMax = 20_000

    /// Sessions that one `applyDue` treats; what is left stays due.
    package static let dueSessionsPerApply = 256
    /// Sessions and groups that one slice lets go whose node is gone; and what shares their bucket.
    package static let fencedSessionsPerApply = 1024
    /// Records that one slice looks at, whoever holds them; and what shares their bucket.
    package static let fencedRecordsPerApply = 8_192

    /// Members of one shared group's inbox, and messages that one member holds unacknowledged.
    package static let groupMembersMax = 65_535
    package static let groupLeasesPerMember = 1024
    /// Bytes of those with which it is leased nothing more.
    package static let groupLeaseBytesPerMember = 1 << 20
    /// What a stored session counts towards its tenant's space, beside its queue.
    package static let sessionBytes = 128
    // MARK: Long queues

    /// Index entries that a queue keeps in memory before it pages further ones, for a session that
    /// is offline and for a queue with a connected subscriber.
    package static let residentEntriesOffline = 256
    package static let residentEntriesConnected = 65_536
    /// A queue that drops its oldest messages is not paged if it is limited to this many.
    package static let unpagedDropOldestMax: UInt32 = 65_535
    /// One page of paged entries ends at this many entries, or message bytes.
    package static let indexPageEntries = 1_024
    package static let indexPageBytes = 512 << 10
    /// Pages that one read, and so one `pageIn` command, covers.
    package static let indexPagesPerRead = 32
    /// Entries in memory that a connected subscriber has not been sent, beyond its credit.
    package static let prefetchedEntries = 2_048
    /// A paged entry gets its own copy of a message, which needs no memory, if the message or all
    /// its copies together are at most this large.
    package static let copiedMessageBytesMax = 1_024
    package static let copiedFanOutBytesMax = 256 << 10
    /// Rows of an ended queue that one step deletes.
    package static let discardedRowsPerStep: UInt64 = 4_096

    // MARK: Backpressure

    /// How far a queue may exceed its limits with messages whose acknowledgements are delayed.
    package static let headroomMessages: UInt64 = 1 << 20
    package static let headroomBytes: UInt64 = 256 << 20
    /// Backlog that the node's budget for queued bytes never refuses, offline and connected.
    package static let budgetFreeBytesOffline: UInt64 = 64 << 10
    package static let budgetFreeBytesConnected: UInt64 = 16 << 20

    /// The share of a limit from which a queue is nearly full.
    package static func nearlyFull(_ limit: UInt64) -> UInt64 { limit - limit / 4 }

    /// Messages that a subscriber must consume before a delayed acknowledgement is sent. Without
    /// this minimum, a subscriber that trickles would never exceed the timeout.
    package static func progressMin(backlog: UInt64) -> UInt64 { min(max(backlog / 8, 1), 256) }
}
