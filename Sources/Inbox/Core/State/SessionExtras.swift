import Base
import KV

/// What few sessions have: a will, an outbox, route changes under way, group members.
///
/// Made when first needed and kept while any of it is; `isEmpty` says when it may go.
final class SessionExtras {
    /// The will of a connection; its record lies in the row of its number.
    struct Will: Equatable {
        var number: UInt64
        var delaySeconds: UInt32
        /// Range time in milliseconds; 0 while its connection lives.
        var dueAt: UInt64
        var byteCount: UInt32
        /// Its node shut down. The client has `delaySeconds` to reconnect, whatever its session.
        var isPostponed = false
        /// The range was not running when the postponed will fell due, and the wait began again.
        var wasMissed = false

        /// Its bits in the flags of the meta row.
        var flags: UInt8 { 2 | (isPostponed ? 4 : 0) | (wasMissed ? 8 : 0) }
    }

    /// A message to be fanned out; its record lies in its row, or in that of a will.
    struct OutboxEntry: Equatable {
        var sequence: UInt64
        /// Number of the will whose row holds the record, 0 if this entry's does.
        var willNumber: UInt64
        var byteCount: UInt32
    }

    /// A QoS 2 packet id between PUBLISH and PUBREL, or one whose message was refused.
    struct Inbound: Equatable {
        /// Whether a full queue leads to a negative PUBREC. Numbers are part of the stored format.
        enum Refusal: UInt8 {
            case never = 0
            case possible = 1
            /// The id is free. The mark stays so that a redelivery gets the same answer.
            case refused = 2
        }

        var packetID: UInt16
        var refusal = Refusal.never
        var sequence: UInt64
    }

    /// A route change that dist does not have yet.
    struct Intent: Equatable {
        var number: UInt64
        var isAddition: Bool
        var incarnation: UInt64
        var subscription: StoredSubscription
        var carrier: IntentCarrier
        /// Leader's: when somebody was last asked to carry it out, in range time.
        var emittedAt: UInt64

        /// Whether the route is as it is to be now, if this was the last that was done to it. A
        /// removal concerns the route of its own incarnation alone.
        func leaves(_ wanted: StoredSubscription?, of incarnation: UInt64) -> Bool {
            let isCurrent = self.incarnation == incarnation
            return isAddition ? isCurrent && wanted == subscription : !isCurrent || wanted == nil
        }
    }

    /// The entries of a publisher's outbox that this receiver has.
    struct SourceMark: Equatable {
        var identity: UInt64
        var origin: UInt64
        var entries: SequenceWindow
        /// Range time of the last use, in milliseconds.
        var usedAt: UInt64
    }

    /// An idempotency key and the outbox entry it made.
    struct IdempotencyMark: Equatable {
        var key: [UInt8]
        var sequence: UInt64
        var expiresAt: UInt64
    }

    /// A group's QoS 2 message that a member has committed itself to.
    struct Taken: Equatable {
        var sequence: UInt64
        var member: [UInt8]
    }

    /// Rows of a queue that has ended, which are deleted in steps.
    struct DiscardedRows: Equatable {
        var sequences: Range<UInt64>
        /// Range time of the next step, in milliseconds.
        var dueAt: UInt64
    }

    var discarded: DiscardedRows?
    /// Set by `GroupPresenceCommand`.
    var hasConnectedMember = false
    var will: Will?
    /// Which life of the outbox it is: set with the first entry, told to receivers with each.
    var outboxOrigin: UInt64 = 0
    /// Sequence of the next outbox entry; from 1.
    var outboxNext: UInt64 = 1
    /// In the order of sequences.
    var outbox: [OutboxEntry] = []
    /// In the order of packet ids.
    var inbound: [Inbound] = []
    /// In the order of numbers.
    var intents: [Intent] = []
    /// In the order of (identity, origin).
    var sources: [SourceMark] = []
    /// None of them was last used before, in range time: whether one is old is known without a
    /// walk. Rows do not have it; 0 is always true.
    var sourcesUsedSince: UInt64 = 0
    /// Their names, sorted.
    var members: [[UInt8]] = []
    /// In the order of sequences.
    var taken: [Taken] = []
    /// In the order of expiry.
    var idempotency: [IdempotencyMark] = []

    /// Leader's: outbox entries up to here were sent to be fanned out; 0 for none.
    var emittedThrough: UInt64 = 0
    /// Leader's: when the outbox was last sent, in range time.
    var emittedAt: UInt64 = 0
    /// Leader's: a read of outbox records is under way.
    var isReadingOutbox = false
    /// Position in the machine's list of sessions with work for dist or fan-out, -1 if not there.
    var workPosition: Int32 = -1

    var hasWork: Bool { !outbox.isEmpty || !intents.isEmpty }
    var isEmpty: Bool {
        will == nil && !hasWork && inbound.isEmpty && sources.isEmpty && members.isEmpty
            && idempotency.isEmpty && taken.isEmpty && discarded == nil
    }

    /// Where a member's name is or belongs.
    func memberIndex(_ name: [UInt8]) -> Int {
        var low = 0
        var high = members.count
        while low < high {
            let middle = (low + high) / 2
            if members[middle].lexicographicallyPrecedes(name) {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low
    }

    func hasMember(_ name: [UInt8]) -> Bool {
        let at = memberIndex(name)
        return at < members.count && members[at] == name
    }

    /// Where an entry that a member has taken is or belongs.
    private func takenIndex(_ sequence: UInt64) -> Int {
        var low = 0
        var high = taken.count
        while low < high {
            let middle = (low + high) / 2
            if taken[middle].sequence < sequence { low = middle + 1 } else { high = middle }
        }
        return low
    }

    func addTaken(_ one: Taken) { taken.insert(one, at: takenIndex(one.sequence)) }

    /// The member that has taken an entry.
    func taker(of sequence: UInt64) -> [UInt8]? {
        let at = takenIndex(sequence)
        return at < taken.count && taken[at].sequence == sequence ? taken[at].member : nil
    }

    func removeTaken(_ sequence: UInt64) {
        let at = takenIndex(sequence)
        if at < taken.count, taken[at].sequence == sequence { taken.remove(at: at) }
    }

    func source(_ source: OutboxSource) -> (index: Int, isThere: Bool) {
        var low = 0
        var high = sources.count
        while low < high {
            let middle = (low + high) / 2
            let mark = sources[middle]
            if (mark.identity, mark.origin) < (source.identity, source.origin) {
                low = middle + 1
            } else {
                high = middle
            }
        }
        let isThere =
            low < sources.count && sources[low].identity == source.identity
            && sources[low].origin == source.origin
        return (low, isThere)
    }
}
