import Base
import Inbox
import Policy

/// What a tenant's settings say about the queues of its sessions: when a queue is full, and when it
/// slows its publishers.
///
/// A view of the tenant's record on one worker. It copies no setting, so it is cheap to create.
struct SessionQueuePolicy {
    private let tenant: UnsafeMutablePointer<TenantRecord>

    init(_ tenant: UnsafeMutablePointer<TenantRecord>) { self.tenant = tenant }

    var slowsPublishers: Bool { tenant.pointee.settings.slowConsumerPolicy.slowsPublishers }
    private var messagesMax: Int { tenant.pointee.settings.sessionQueueMessagesMax }
    private var bytesMax: Int { tenant.pointee.settings.sessionQueueBytesMax }
    private var backlogBytes: Int { tenant.pointee.settings.cleanSessionBacklogBytes }

    /// The deadline for an acknowledgement whose delay starts at `now`. The margin covers the round
    /// trip to the publisher.
    func acknowledgementDeadline(from now: Instant) -> Instant {
        let timeout = tenant.pointee.settings.slowConsumerTimeoutSeconds * 1_000
        return now + .milliseconds(timeout - min(timeout / 10, WorkerLimits.timeoutMarginMax))
    }

    // MARK: Clean sessions

    func isFull(_ session: SessionHandle, adding size: Int) -> Bool {
        session.pointee.windows.queue.count >= messagesMax
            || session.pointee.windows.queue.byteCount + size > bytesMax
    }

    /// QoS 0 cannot apply backpressure to its publisher, so it is dropped at the queue size at
    /// which QoS 1 and 2 start to apply backpressure.
    func isFullForQoS0(_ session: SessionHandle, adding size: Int) -> Bool {
        isFull(session, adding: size)
            || slowsPublishers && session.pointee.windows.queue.byteCount > backlogBytes
    }

    /// Whether a session's queue accepts a QoS 1 or 2 message. If the policy slows publishers, the
    /// queue may exceed its limits by the headroom, to make room for their in-flight publishes.
    func accepts(_ session: SessionHandle, adding size: Int) -> Bool {
        guard slowsPublishers else { return !isFull(session, adding: size) }
        return session.pointee.windows.queue.count - Int(InboxLimits.headroomMessages) < messagesMax
            && session.pointee.windows.queue.byteCount + size - Int(InboxLimits.headroomBytes)
                <= bytesMax
    }

    /// Whether the queue is so long that it delays the acknowledgements to its publishers.
    func isNearlyFull(_ session: SessionHandle, pressure: MemoryPressure) -> Bool {
        guard slowsPublishers else { return false }
        let bytes = session.pointee.windows.queue.byteCount
        return session.pointee.windows.queue.count > InboxLimits.nearlyFull(UInt64(messagesMax))
            || bytes > InboxLimits.nearlyFull(UInt64(bytesMax)) || bytes > backlogBytes
            || pressure != .none && bytes > WorkerLimits.backlogBytesUnderPressure
    }

    /// Whether a queue is large while its client is silent or its publishers are not slowed.
    func hasUncheckedBacklog(_ session: SessionHandle, now: Instant) -> Bool {
        guard session.pointee.windows.queue.byteCount > WorkerLimits.backlogBytesUnderPressure
        else { return false }
        return now - session.pointee.lastReceived > WorkerLimits.backlogSilenceMax
            || !slowsPublishers
    }

    /// The most bytes of shared groups' messages that a member may leave unacknowledged.
    var sharedBytesMax: Int { min(bytesMax, backlogBytes) }

    // MARK: Persistent sessions

    /// The limits that an inbox range applies to a stored queue.
    var storedLimits: QueueLimits { storedTerms.limits }
    var storedTerms: InsertTerms { InsertTerms(of: &tenant.pointee.settings) }

    // MARK: Isolation

    var whenFull: SlowConsumerPolicy { tenant.pointee.settings.slowConsumerPolicy }
    var isolates: Bool { tenant.pointee.settings.slowConsumerPolicy == .isolate }
    var refusesWhenAllFull: Bool { tenant.pointee.settings.refusesWhenQueuesFull }
    var hasEssentialSubscribers: Bool { !tenant.pointee.settings.essentialSubscribers.isEmpty }

    func isEssential(_ session: SessionHandle) -> Bool {
        let clientID = session.pointee.names.clientID
        return tenant.pointee.settings.essentialSubscribers.contains(clientID, as: .client)
            || isEssential(user: session.pointee.names.principal)
    }

    func isEssential(user: some Collection<UInt8>) -> Bool {
        tenant.pointee.settings.essentialSubscribers.contains(user, as: .user)
    }

    /// Whether a stored queue is essential; nil if that depends on a user that is not known.
    func isEssential(
        _ clientID: some BidirectionalCollection<UInt8>, _ slot: TenantSlot,
        _ known: EssentialQueues
    ) -> Bool? {
        known.isEssential(clientID, slot, tenant.pointee.settings.essentialSubscribers)
    }

    /// Whether a stored queue has a subscriber that takes its messages as they come. `response` is
    /// a `QueueProgress` for a group, and a `SessionSummary` for a session.
    func keepsUp(response: [UInt8], isGroup: Bool) -> Bool {
        let messages = min(IsolationLimits.keepingUpMessages, UInt64(messagesMax / 8))
        guard isGroup else {
            guard let session = SessionSummary.decode(response) else { return false }
            let bytes = min(IsolationLimits.keepingUpBytes, UInt64(bytesMax / 8))
            return session.isAttached
                && session.queuedMessages &- session.setAsideMessages <= messages
                && session.queuedBytes &- session.setAsideBytes <= bytes
        }
        guard let progress = QueueProgress.decode(response) else { return false }
        let backlog = progress.newestSequence &- progress.consumed
        return backlog == 0 || progress.state == .draining && backlog <= messages
    }

    /// Whether a clean session's queue has just passed three quarters of one of its limits, by a
    /// message of `size` bytes.
    func hasBecomeNearlyFull(_ session: SessionHandle, by size: Int) -> Bool {
        let bytesMark = Int(
            InboxLimits.nearlyFull(UInt64(slowsPublishers ? sharedBytesMax : bytesMax)))
        let bytes = session.pointee.windows.queue.byteCount
        return session.pointee.windows.queue.count - 1
            == InboxLimits.nearlyFull(UInt64(messagesMax))
            || bytes > bytesMark && bytes - size <= bytesMark
    }
}

extension InsertTerms {
    /// The part of the terms that a tenant's settings decide. `inout` saves a copy of them.
    @inline(__always)
    init(of settings: inout TenantSettings) {
        let (policy, dropsOldest) = (settings.slowConsumerPolicy, settings.qos0DropOldest)
        let (length, size) = (settings.sessionQueueMessagesMax, settings.sessionQueueBytesMax)
        let (isLengthSet, isSizeSet) = (settings.isQueueLengthSet, settings.isQueueSizeSet)
        self.init(
            limits: QueueLimits(
                messagesMax: UInt32(clamping: length), bytesMax: UInt64(size),
                policy: policy.storedPolicy, dropsOldestQoS0: dropsOldest))
        mayOutgrowMessages = policy == .isolate && !isLengthSet
        mayOutgrowBytes = policy == .isolate && !isSizeSet
    }
}

extension SlowConsumerPolicy {
    /// A range only reports a full queue. `FullQueueRule` tells holding and isolating apart.
    @inline(__always)
    var storedPolicy: QueuePolicy {
        switch self {
        case .dropOldest: .dropOldest
        case .dropNewest: .dropNewest
        case .disconnect: .disconnect
        case .backpressure, .hold, .isolate: .backpressure
        }
    }
}
