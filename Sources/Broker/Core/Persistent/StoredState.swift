import Base
import Inbox

/// The state of a persistent session's queue as seen by the connection that owns the session.
final class StoredState {
    let incarnation: UInt64
    /// The highest sequence that the leader has pushed to this connection.
    var cursor: UInt64 = 0
    /// Highest sequence that was written to the client.
    var sentThrough: UInt64 = 0
    /// The worker that sent the latest owner resync request, and so leads the range. Nil if the
    /// leader has not changed.
    var leader: WorkerAddress?
    /// Totals since the credit was last restarted. Messages in flight to the client at that time
    /// were not pushed by the new leader, so the finished totals start below zero by that amount.
    private(set) var messagesPushed = 0
    private(set) var bytesPushed = 0
    var messagesFinished = 0
    var bytesFinished = 0
    var messagesGranted = 0
    var bytesGranted = 0
    /// The sizes of the entries that the client has not acknowledged, keyed by sequence. Bounded by
    /// the credit.
    var openSizes = OpenEntrySizes()
    /// The sequences whose PUBREC has arrived and whose PUBREL has not been sent, in PUBREC order.
    /// `committed` holds those that the inbox has committed. Bounded by the Receive Maximum.
    var unreleased: [UInt64] = []
    var committed: Set<UInt64> = []
    /// The packet IDs of QoS 2 publishes that earlier connections left without PUBREL, and that the
    /// client has not used on this connection. At most `InboxLimits.inboundPacketIDsMax`.
    var resumedIDs: Set<UInt16> = []
    /// The acknowledgements that have not been proposed yet. `finished` is the amount that they
    /// remove from the queue.
    var acknowledgements: [AcknowledgeCommand.Entry] = []
    var finished = FinishedEntries()
    /// The estimated queue depth, which keeps retained-message replays from filling the queue.
    var depthEstimate: QueueDepthEstimate
    /// The first sequence that was added to the queue after this connection attached.
    let firstLive: UInt64
    var replayed = ReplayedCopies()
    /// Entries that were pushed but not sent yet. Bounded by the credit, plus unstored QoS 0
    /// messages up to `WorkerLimits.pushWaitingMessages` and `pushWaitingBytes`.
    private(set) var waiting: ArraySlice<PushMessage.Entry> = []
    /// The number of unstored QoS 0 messages in `waiting`. `unstoredBytes` is the size of their
    /// records.
    private var unstoredCount = 0
    private var unstoredBytes = 0
    var outcomes = AwaitedOutcomes()
    /// Entries that were transferred from group inboxes to the session's own inbox, oldest first.
    /// Each is acknowledged to its group when the client next completes a message. Bounded by the
    /// member's credit.
    var transferred: [(membership: GroupMembership, sequence: UInt64)] = []
    /// Leases on group entries that could not be transferred because the session's inbox was full.
    /// The first is retried until it succeeds, and the others follow it. Bounded by the member's
    /// credit.
    var refused: [GroupLease] = []
    /// The number of retries to skip before the next attempt.
    var refusedPause = 0
    /// The session's place in the worker's lists of those with acknowledgements to send.
    var marks: AcknowledgingSessions.Marks = []
    /// The queue limits that the inbox currently has for this session.
    var limits: QueueLimits

    /// The allocated size of one instance, excluding the memory that its fields refer to.
    static let byteCount = 336

    init(_ result: AttachResult, limits: QueueLimits) {
        incarnation = result.incarnation
        depthEstimate = QueueDepthEstimate(
            messages: Int(result.queuedMessages), bytes: Int(result.queuedBytes))
        firstLive = result.nextSequence
        self.limits = limits
    }

    /// Whether the client has completed everything that was pushed.
    var isIdle: Bool { waiting.isEmpty && openSizes.isEmpty }

    /// Whether so many unstored QoS 0 messages are waiting that further ones are dropped.
    var isWaitingFull: Bool {
        unstoredCount >= WorkerLimits.pushWaitingMessages
            || unstoredBytes >= WorkerLimits.pushWaitingBytes
    }

    func wait(_ entry: PushMessage.Entry) {
        waiting.append(entry)
        countUnstored(entry, 1)
    }

    func removeFirstWaiting() {
        countUnstored(waiting[waiting.startIndex], -1)
        // Free the record now, because a slice keeps its removed elements alive.
        waiting[waiting.startIndex].record = []
        waiting.removeFirst()
        if waiting.isEmpty { waiting = [] }
    }

    private func countUnstored(_ entry: PushMessage.Entry, _ sign: Int) {
        guard entry.sequence == 0 else { return }
        unstoredCount += sign
        unstoredBytes += sign * entry.record.count
    }

    /// Resets the totals for a new leader, which counts from zero.
    func restart() {
        messagesFinished -= messagesPushed
        bytesFinished -= bytesPushed
        messagesPushed = 0
        bytesPushed = 0
        messagesGranted = 0
        bytesGranted = 0
    }

    /// Counts a pushed entry. Returns false if it is a duplicate that the previous leader had
    /// already pushed.
    func take(_ entry: PushMessage.Entry) -> Bool {
        messagesPushed += 1
        bytesPushed += entry.record.count
        if entry.sequence == 0 { return true }
        guard entry.sequence > cursor else {
            messagesFinished += 1
            bytesFinished += entry.record.count
            return false
        }
        // The skipped entries were dropped in favour of newer ones, so the client will never
        // complete them.
        if cursor != 0 {
            let missed = Int(clamping: entry.sequence - cursor - 1)
            depthEstimate.forget(missed)
        }
        cursor = entry.sequence
        return true
    }
}
