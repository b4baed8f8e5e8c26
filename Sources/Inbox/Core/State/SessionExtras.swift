import Base
import RangeAPI

/// State that only some records need: an outbox, pending route changes and group members.
///
/// It is allocated on first use and may be freed when `isEmpty` is true.
final class SessionExtras {
    /// A message that is waiting for fan-out. Its record is stored in the entry's row or in a
    /// will's row.
    struct OutboxEntry: Equatable {
        var sequence: UInt64
        /// The number of the will whose row holds the record, or 0 if the entry's own row holds it.
        var willNumber: UInt64
        var byteCount: UInt32
        var cause = WillCause.unknown
    }

    /// A QoS 2 packet id between PUBLISH and PUBREL, or one whose message was refused.
    struct Inbound: Equatable {
        /// Whether a full queue leads to a negative PUBREC. The raw values are part of the storage
        /// format.
        enum Refusal: UInt8 {
            case never = 0
            case possible = 1
            /// The message was refused and the packet ID is free. The mark is kept so that a
            /// redelivery gets the same response.
            case refused = 2
        }

        var packetID: UInt16
        var refusal = Refusal.never
        var fingerprint = MessageFingerprint.unknown
        var sequence: UInt64
    }

    /// A route change that is not yet confirmed in dist.
    struct Intent: Equatable {
        var number: UInt64
        var isAddition: Bool
        var incarnation: UInt64
        var subscription: StoredSubscription
        var carrier: IntentCarrier
        /// Leader only: when the intent was last handed to a worker, in range time.
        var emittedAt: UInt64

        /// Whether the route matches `wanted`, assuming that this intent was the last change
        /// applied to it. A removal affects only the route of its own incarnation.
        func leaves(_ wanted: StoredSubscription?, of incarnation: UInt64) -> Bool {
            let isCurrent = self.incarnation == incarnation
            return isAddition ? isCurrent && wanted == subscription : !isCurrent || wanted == nil
        }
    }

    /// An idempotency key and the outbox entry that it created.
    struct IdempotencyMark: Equatable {
        var key: [UInt8]
        var sequence: UInt64
        var expiresAt: UInt64
        /// See `OutboxPublishCommand.fingerprint`.
        var fingerprint: UInt64 = 0
        /// Valid once the entry has left the outbox.
        var outcome = KeyedPublishState.complete
    }

    /// Rows of a queue that has ended, which are deleted in steps.
    struct DiscardedRows: Equatable {
        var sequences: Range<UInt64>
        /// Range time of the next step, in milliseconds.
        var dueAt: UInt64
    }

    var discarded: DiscardedRows?
    /// Its entries are among the `discarded`.
    var handOver: HandOver?
    /// The inbox IDs of the shared groups from which the session has unsubscribed, oldest first.
    var formerGroups: [[UInt8]] = []
    /// Identifies the incarnation of the outbox. It is set with the first entry and sent to
    /// receivers with every entry.
    var outboxOrigin: UInt64 = 0
    /// The sequence number of the next outbox entry, starting at 1.
    var outboxNext: UInt64 = 1
    /// Sorted by sequence number.
    var outbox: [OutboxEntry] = []
    /// Sorted by packet ID.
    var inbound: [Inbound] = []
    var intents = IntentList()
    var sources = SourceMarks()
    /// Sorted by expiry.
    var idempotency: [IdempotencyMark] = []
    /// Set if the record is the partition of a stream.
    var stream: StreamLog?
    /// Set while the record is a shard with delayed messages.
    var delayed: DelayedIndex?
    /// In no particular order.
    var replays: [StoredReplay] = []
    var unfinishedReplays: [UnfinishedReplay] = []
    var mount: SessionMount?

    /// Leader only: outbox entries up to this sequence number have been sent for fan-out. 0 if none
    /// have.
    var emittedThrough: UInt64 = 0
    /// Leader only: when outbox entries were last sent for fan-out, in range time.
    var emittedAt: UInt64 = 0
    /// Empty unless the record is a shared group. The small fields below fill its padding.
    var group = GroupRecord()
    /// Leader only: whether a read of outbox records is in flight.
    var isReadingOutbox = false
    /// Leader only: whether a step of `handOver` is in progress.
    var isHandingOver = false
    /// Leader only: an administrator has published the will of a connection whose publishes may
    /// still be in flight. The outbox waits for its detach, or for the next retry.
    var awaitsDetach = false
    /// The record's index in `InboxMachine.work`, or -1 if it has no pending outbox entries or
    /// intents.
    var workPosition: Int32 = -1

    var hasWork: Bool { !outbox.isEmpty || !intents.isEmpty }
    var isEmpty: Bool {
        !hasWork && inbound.isEmpty && sources.isEmpty && group.isEmpty
            && idempotency.isEmpty && discarded == nil && stream == nil
            && replays.isEmpty && unfinishedReplays.isEmpty && delayed == nil
            && formerGroups.isEmpty && mount == nil
    }

    /// The delayed message that enters the outbox next, unless that is full.
    func nextDelayed(dateOffset: Int64?) -> (entry: DelayedIndex.Entry, due: UInt64)? {
        outbox.count < DelayedShards.outboxMax ? delayed?.next(dateOffset: dateOffset) : nil
    }
}
