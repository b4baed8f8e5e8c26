import Base
import Inbox
import MQTT
import Policy

/// One connection's replay of a stream. It holds no message: what the client cannot take now is
/// read again later. Owned by `StreamReaders`.
final class StreamSubscription {
    enum Phase {
        /// It is at the end of its partitions, or about to be scheduled.
        case idle
        /// It waits for its tenant's window, for a page or for a feed.
        case busy
        /// It waits for its client, or after a failure for the next tick.
        case blocked, failed
        case ended
    }

    /// How far the loss of queued messages has become a gap in the stored cursor.
    enum Loss { case unmarked, marked }

    /// Orders the subscriptions of a worker.
    let serial: UInt64
    let session: SessionRef
    let tenant: TenantSlot
    let filter: ReplayFilter
    /// For a persistent session, the cursor is the one that its inbox has.
    var stored: StoredReplay
    var reader: StreamReader
    var phase = Phase.idle
    /// Whether the last page reached the end of its partition.
    var isLive = false
    /// Whether the next tick looks at it.
    var awaitsTick = false
    /// The size of the last page for a persistent session if that had a large message, or else 0.
    /// The next read first takes as much from the pool `forwards`.
    var largePageBytes = 0
    /// By partition, the tails in which it is parked.
    var tails: [Int: PartitionTail] = [:]
    /// Whether it was resumed and has not found its stream yet. It then outlasts a deletion.
    var awaitsStream = false
    /// When `StreamReader.excuseTrimming` ends.
    var excusedUntil = Instant.zero
    /// When a gap that no message has told gets a notice.
    var noticeAt: Instant?
    var loss: Loss?
    /// The sequence of the last message that was fed to the session's queue, and when.
    var fedThrough: UInt64 = 0
    var fedAt = Instant.zero
    /// Empty for a persistent session.
    var sent = SentSequences()
    /// A power of two, so that readers at the same position can share a read.
    private(set) var pageMessages = firstPageMessages
    private static var firstPageMessages: Int { 32 }
    private static var pageMessagesMin: Int { 16 }

    init?(_ stored: StoredReplay, serial: UInt64, _ session: SessionHandle, tenantName: [UInt8]) {
        guard
            let filter = ParsedTopic(replay: stored.subscription.filter).flatMap(ReplayFilter.init)
        else { return nil }
        (self.serial, self.session, tenant) = (serial, session.ref, session.pointee.tenant)
        (self.filter, self.stored) = (filter, stored)
        reader = StreamReader(stored.cursor, tenant: tenantName, filter: filter.inner)
    }

    var options: SubscriptionOptions { SubscriptionOptions(rawValue: stored.subscription.options) }

    func isNoticeDue(at now: Instant) -> Bool { noticeAt.map { $0 <= now } ?? false }

    /// Moves the cursor past the messages that the tails have examined for it.
    func catchUpWithTails() {
        for (partition, tail) in tails { reader.skip(partition, to: tail.offset) }
    }

    /// Adapts the size of a page to what the client takes at once.
    func recordPage(taken: Int, isCutShort: Bool, isLast: Bool) {
        isLive = isLast && !isCutShort
        if isCutShort {
            while pageMessages > Self.pageMessagesMin, pageMessages >= 2 * taken {
                pageMessages /= 2
            }
        } else if !isLast {
            pageMessages = min(2 * pageMessages, StreamLimits.pageMessages)
        }
    }
}
