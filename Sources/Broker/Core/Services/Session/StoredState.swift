import Base
import Inbox

/// The state of a persistent session's queue as seen by the connection that owns the session.
///
/// Every connection to a persistent session has one, so it holds only positions and credit. The
/// rest is in a `StoredActivity`, which a change allocates and `compact` frees.
final class StoredState {
    let incarnation: UInt64
    /// The highest sequence that the leader has pushed to this connection.
    var cursor: UInt64 = 0
    /// Highest sequence that was written to the client.
    var sentThrough: UInt64 = 0
    /// Totals since the credit was last restarted. Messages in flight to the client at that time
    /// were not pushed by the new leader, so the finished totals start below zero by that amount.
    private(set) var messagesPushed = 0
    private(set) var bytesPushed = 0
    var messagesFinished = 0
    var bytesFinished = 0
    var messagesGranted = 0
    var bytesGranted = 0
    /// The first sequence that was added to the queue after this connection attached.
    let firstLive: UInt64
    private var activity: UnsafeMutablePointer<StoredActivity>?
    var senders: PushSenders
    /// The session's place in the worker's lists of those with acknowledgements to send.
    var marks: AcknowledgingSessions.Marks = []
    /// The session was resumed with subscriptions, and this connection has proposed no change of
    /// them. A SUBSCRIBE then probably repeats them.
    var expectsResubscribe: Bool
    /// Nothing is delivered until `SubscriptionReviewer` has a verdict on each subscription.
    var awaitsReview = false
    /// The session could not move to this connection's mount point, and its stored login has the
    /// prefix of its filters. Set only before `ClusterVersion.movesMountPoints`.
    var hasOtherMountPoint = false
    /// The session attached before `ClusterVersion.boundsSentByWindow`, so its inbox has no window.
    var owesSendWindow = false
    /// The queue limits that the inbox currently has for this session.
    var limits: QueueLimits

    /// The allocated size of one instance, excluding the memory that its fields refer to.
    static let byteCount = 128

    init(_ result: AttachResult, limits: QueueLimits, senders: PushSenders) {
        incarnation = result.incarnation
        firstLive = result.nextSequence
        expectsResubscribe = !result.subscriptions.isEmpty
        self.limits = limits
        self.senders = senders
        if result.queuedMessages > 0 {
            depthEstimate = QueueDepthEstimate(
                messages: Int(result.queuedMessages), bytes: Int(result.queuedBytes))
        }
        for (index, packetID) in result.inboundPacketIDs.enumerated() {
            resumedIDs[packetID] = result.fingerprints.dropFirst(index).first ?? .unknown
        }
    }

    deinit { activity?.deinitialize(count: 1).deallocate() }

    @inline(__always)
    private var active: UnsafeMutablePointer<StoredActivity> { activity ?? activate() }

    @inline(never)
    private func activate() -> UnsafeMutablePointer<StoredActivity> {
        let created = UnsafeMutablePointer<StoredActivity>.allocate(capacity: 1)
        created.initialize(to: StoredActivity())
        activity = created
        return created
    }

    /// Frees the activity if nothing is queued or in flight.
    func compact() {
        guard activity?.pointee.isUnused == true else { return }
        activity?.deinitialize(count: 1).deallocate()
        activity = nil
    }

    /// Whether the client has completed everything that was pushed.
    var isIdle: Bool { !hasWaiting && openSizes.isEmpty }
    /// The estimated size of the queued messages that have not been pushed.
    var unreadBytes: Int { depthEstimate.bytes - finished.bytes - (bytesPushed - bytesFinished) }

    var hasWaiting: Bool { activity?.pointee.waiting.isEmpty == false }
    var isDownloading: Bool { activity?.pointee.download != nil }

    /// The pushed bytes that have not reached the connection's output.
    var unwrittenBytes: Int {
        guard let activity else { return 0 }
        return activity.pointee.waitingBytes + (activity.pointee.download?.size ?? 0)
    }

    var isWaitingFull: Bool { activity?.pointee.isWaitingFull == true }

    func wait(_ entry: WaitingPush) { active.pointee.wait(entry) }
    func removeFirstWaiting() { active.pointee.removeFirstWaiting() }

    /// Removes the first waiting entry, which is about to be sent, and begins its download.
    func beginFirstWaiting() {
        let first = waiting.first?.download
        removeFirstWaiting()
        download = first
    }

    /// Records the PUBACKs of consecutive entries. `transferred` must be empty, and the caller must
    /// pass a further one to `Deliverer.acknowledgeStored`, which has them all proposed.
    func finish(_ sequences: Range<UInt64>) {
        messagesFinished += sequences.count
        bytesFinished += active.pointee.finish(sequences)
    }

    /// Whether a live message was also replayed into the queue, and that copy has not been sent
    /// yet.
    func awaitsReplay(of topic: UnsafeRawBufferPointer, _ hash: TableHash) -> Bool {
        !replayed.isEmpty && replayed.isAwaited(hash.hash(topic))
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
    func take(_ entry: PushedEntry) -> Bool {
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
        if cursor != 0, entry.sequence - cursor > 1 {
            let missed = Int(clamping: entry.sequence - cursor - 1)
            depthEstimate.forget(missed)
        }
        cursor = entry.sequence
        return true
    }
}

/// The fields of the activity. Reading one allocates nothing.
extension StoredState {
    var waiting: ArraySlice<WaitingPush> { activity?.pointee.waiting ?? [] }

    @inline(__always)
    var download: Download? {
        get { activity?.pointee.download }
        _modify { yield &active.pointee.download }
    }

    @inline(__always)
    var openSizes: OpenEntrySizes {
        get { activity?.pointee.openSizes ?? OpenEntrySizes() }
        _modify { yield &active.pointee.openSizes }
    }

    @inline(__always)
    var unreleased: [UInt64] {
        get { activity?.pointee.unreleased ?? [] }
        _modify { yield &active.pointee.unreleased }
    }

    @inline(__always)
    var committed: Set<UInt64> {
        get { activity?.pointee.committed ?? [] }
        _modify { yield &active.pointee.committed }
    }

    @inline(__always)
    var resumedIDs: [UInt16: MessageFingerprint] {
        get { activity?.pointee.resumedIDs ?? [:] }
        _modify { yield &active.pointee.resumedIDs }
    }

    @inline(__always)
    var acknowledgements: [AcknowledgeCommand.Entry] {
        get { activity?.pointee.acknowledgements ?? [] }
        _modify { yield &active.pointee.acknowledgements }
    }

    @inline(__always)
    var finished: FinishedEntries {
        get { activity?.pointee.finished ?? FinishedEntries() }
        _modify { yield &active.pointee.finished }
    }

    @inline(__always)
    var depthEstimate: QueueDepthEstimate {
        get { activity?.pointee.depthEstimate ?? QueueDepthEstimate(messages: 0, bytes: 0) }
        _modify { yield &active.pointee.depthEstimate }
    }

    @inline(__always)
    var replayed: ReplayedCopies {
        get { activity?.pointee.replayed ?? ReplayedCopies() }
        _modify { yield &active.pointee.replayed }
    }

    @inline(__always)
    var outcomes: AwaitedOutcomes {
        get { activity?.pointee.outcomes ?? AwaitedOutcomes() }
        _modify { yield &active.pointee.outcomes }
    }

    @inline(__always)
    var transferred: [(membership: GroupMembership, sequence: UInt64)] {
        get { activity?.pointee.transferred ?? [] }
        _modify { yield &active.pointee.transferred }
    }

    @inline(__always)
    var refused: [GroupLease] {
        get { activity?.pointee.refused ?? [] }
        _modify { yield &active.pointee.refused }
    }

    @inline(__always)
    var refusedPause: Int {
        get { activity?.pointee.refusedPause ?? 0 }
        _modify { yield &active.pointee.refusedPause }
    }

    @inline(__always)
    var direct: DirectFlights? {
        get { activity?.pointee.direct }
        set { active.pointee.direct = newValue }
    }

    @inline(__always)
    var commands: (proposed: UInt32, committed: UInt32) {
        get { activity?.pointee.commands ?? (0, 0) }
        _modify { yield &active.pointee.commands }
    }

    /// Allocated on first use.
    @inline(__always)
    var leasedIDs: LeasedPacketIDs {
        if let known = activity?.pointee.leasedIDs { return known }
        let created = LeasedPacketIDs()
        active.pointee.leasedIDs = created
        return created
    }
}
