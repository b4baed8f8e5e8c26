import Base
import Inbox

/// The owner's view of a stored session's queue.
final class StoredState {
    let incarnation: UInt64
    /// Highest sequence that was pushed to us.
    var cursor: UInt64 = 0
    /// Highest sequence that was written to the client.
    var sentThrough: UInt64 = 0
    /// Whoever asked last who owns the client id: a leader since then. Nil for the first one.
    var leader: WorkerAddress?
    /// Totals since the credit was last restarted. What was on its way to the client at that time
    /// is not the new leader's: `finished` begins below zero by as much.
    private(set) var messagesPushed = 0
    private(set) var bytesPushed = 0
    var messagesFinished = 0
    var bytesFinished = 0
    var messagesGranted = 0
    var bytesGranted = 0
    /// Bytes of entries that the client has not acknowledged, by sequence; at most the credit.
    var openSizes: [UInt64: Int] = [:]
    /// PUBREC came and PUBREL has not left, in the order of PUBREC; and those of them that the
    /// inbox has committed. At most the receive maximum.
    var unreleased: [UInt64] = []
    var committed: Set<UInt64> = []
    /// Packet ids of QoS 2 publishes that earlier connections left without PUBREL, and that the
    /// client has not used on this one. At most `InboxLimits.inboundPacketIDsMax`.
    var resumedIDs: Set<UInt16> = []
    /// Acknowledgements of this turn, and what they take from the queue.
    var acknowledgements: [AcknowledgeCommand.Entry] = []
    var finished = FinishedEntries()
    /// Replays of retained messages leave the queue the rest of its room.
    var depthEstimate: QueueDepthEstimate
    /// Entries from here on came after the connection had found the queue.
    let firstLive: UInt64
    var replayed = ReplayedCopies()
    /// Pushed and not sent: at most the credit, and unstored QoS 0 up to
    /// `WorkerLimits.pushWaitingMessages` and `pushWaitingBytes`.
    private(set) var waiting: ArraySlice<PushMessage.Entry> = []
    /// The unstored QoS 0 messages among them, and the bytes of their records.
    private var unstoredCount = 0
    private var unstoredBytes = 0
    var outcomes = AwaitedOutcomes()
    /// Entries of groups' inboxes that were put into its own, oldest first; each is acknowledged to
    /// its group with the next message that the client finishes. At most its credit.
    var transferred: [(membership: GroupMembership, sequence: UInt64)] = []
    /// Leases on such entries for which its own inbox had no room: the first is tried again and
    /// again, the others after it. At most its credit.
    var refused: [GroupLease] = []
    /// Retries that are left out before the next try.
    var refusedPause = 0
    /// In the worker's list of sessions with acknowledgements.
    var isMarked = false
    /// Bounds of the queue as the inbox knows them.
    var limits: QueueLimits

    init(_ result: AttachResult, limits: QueueLimits) {
        incarnation = result.incarnation
        depthEstimate = QueueDepthEstimate(
            messages: Int(result.queuedMessages), bytes: Int(result.queuedBytes))
        firstLive = result.nextSequence
        self.limits = limits
    }

    /// The client has finished everything that was pushed.
    var isIdle: Bool { waiting.isEmpty && openSizes.isEmpty }

    /// So much waits that QoS 0 is not kept any more.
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
        // A slice keeps the elements that it has dropped.
        waiting[waiting.startIndex].record = []
        waiting.removeFirst()
        if waiting.isEmpty { waiting = [] }
    }

    private func countUnstored(_ entry: PushMessage.Entry, _ sign: Int) {
        guard entry.sequence == 0 else { return }
        unstoredCount += sign
        unstoredBytes += sign * entry.record.count
    }

    /// Another leader pushes from now on, and counts from zero.
    func restart() {
        messagesFinished -= messagesPushed
        bytesFinished -= bytesPushed
        messagesPushed = 0
        bytesPushed = 0
        messagesGranted = 0
        bytesGranted = 0
    }

    /// Counts what was pushed; false if we have had it from the leader before.
    func take(_ entry: PushMessage.Entry) -> Bool {
        messagesPushed += 1
        bytesPushed += entry.record.count
        if entry.sequence == 0 { return true }
        guard entry.sequence > cursor else {
            messagesFinished += 1
            bytesFinished += entry.record.count
            return false
        }
        // Those between have given way to newer ones: the client will never finish them.
        if cursor != 0 {
            let missed = Int(clamping: entry.sequence - cursor - 1)
            depthEstimate.forget(missed)
        }
        cursor = entry.sequence
        return true
    }
}
