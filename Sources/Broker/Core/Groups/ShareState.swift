import Base
import Inbox
import KV
import MQTT
import Policy

/// A session's membership in a shared group, as its worker sees it.
///
/// Owned by the session's `ShareState`. An in-flight operation (a take, a transfer or an
/// acknowledgement) may keep it alive a little longer.
final class GroupMembership {
    /// The index in `ShareState.memberships`.
    fileprivate var position = 0
    let session: SessionRef
    /// The group's inbox.
    let group: SessionName
    /// The member name under which the session joined. It identifies one incarnation of the
    /// session.
    let name: [UInt8]
    /// The filter as subscribed, including the group prefix.
    let filter: [UInt8]
    /// The slot in the worker's filter table; nil for a persistent session.
    fileprivate(set) var slot: UInt32?
    /// The incarnation of a persistent session; nil for a transient one.
    let incarnation: UInt64?
    let clientID: [UInt8]
    var options: SubscriptionOptions
    var subscriptionID: UInt32
    /// The sequences of the group's inbox that are leased to this member. Bounded by its credit.
    var held: Set<UInt64> = []
    /// The newest sequence that has been pushed to it.
    var newestPushed: UInt64 = 0
    /// Its direct messages that were handed back, and that the client has not acknowledged.
    var handedBackCount = 0
    /// The number of leases that the member may hold, further limited by the client's Receive
    /// Maximum.
    private(set) var creditMax = WorkerLimits.groupCreditMessages
    /// The number of leased messages that the client has completed since the credit timer last
    /// fired.
    var finishedCount = 0
    /// The number of take commands whose outcome is not known yet.
    var openTakes = 0
    /// Whether the session's subscription has ended. It keeps its leases until they are finished.
    var isLeaving = false
    /// Whether the leave command has been proposed.
    var hasLeft = false
    /// Whether Apus has closed the connection while the session was a member.
    var isForcedOut = false
    /// Whether the session had a `MemberWindow` when it unsubscribed. Without that window, it would
    /// have got the group's backlog before.
    var hasUnsubscribedWithWindow = false
    /// Whether the client was connected, and had finished its leases, when the member left.
    var hasLeftConnected = false
    /// Acknowledgements for the group's inbox that have not been proposed.
    var acknowledgements: [AcknowledgeCommand.Entry] = []
    /// The number of acknowledge commands to which the group's inbox has not responded yet.
    var openAcknowledgements = 0
    /// Set when the connection has closed: the final credit message for the group's inbox. It is
    /// sent once all acknowledge and take commands have completed.
    var finalCredit: GroupCreditMessage?
    var marks: AcknowledgingSessions.Marks = []
    /// The PUBACKs among `acknowledgements` that may wait for another write.
    var finished = FinishedEntries()
    /// True from the session's SUBACK to its UNSUBSCRIBE. The member refuses leases at other times.
    var isGranted = false
    var restriction = MemberRestriction()
    var leader = GroupLeaderView()
    var deadline = AcknowledgementDeadline()
    /// That of `group`.
    let routingKey: [UInt8]

    /// Returns nil if `filter` is not a shared subscription. `address` and `epoch` are those of the
    /// session's worker.
    init?(
        _ session: SessionHandle, tenant: [UInt8], _ address: WorkerAddress, _ epoch: LivenessEpoch,
        filter: [UInt8], slot: UInt32?, options: SubscriptionOptions, subscriptionID: UInt32
    ) {
        guard let shared = SharedName(filter) else { return nil }
        let incarnation = session.pointee.stored?.incarnation
        self.session = session.ref
        self.incarnation = incarnation
        group = shared.inbox(tenant)
        routingKey = InboxKeys.routingKey(group)
        name =
            incarnation.map { GroupMemberName.stored(session.pointee.clientID, incarnation: $0) }
            ?? GroupMemberName.transient(address, epoch, connectionToken: session.token)
        clientID = session.pointee.clientID
        self.filter = filter
        self.slot = slot
        self.options = options
        self.subscriptionID = subscriptionID
    }

    /// Whether the group's queue has messages that wait for this member, or will have them.
    var hasUnfinishedMessages: Bool { !held.isEmpty || handedBackCount > 0 }

    /// Whether the group is declared with a strategy that keeps each key at one member.
    func hasKeys(_ options: WorkerOptions) -> Bool {
        declaration(options)?.strategy ?? .balanced != .balanced
    }

    /// Nil unless the group is declared.
    func declaration(_ options: WorkerOptions) -> StoredGroup? {
        guard let configuration = options.configurationStore?.snapshot,
            configuration.count(of: .group) > 0,
            let name = SharedName(filter)?.group.name,
            let tenant = group.tenant.withRawSpan({ TenantName(bytes: $0) }),
            let record = configuration.group(String(decoding: name, as: UTF8.self), in: tenant)?
                .record
        else { return nil }
        return filter.elementsEqual(record.subscription.utf8) ? record : nil
    }

    /// The leases to report to a new leader. With the strategy `single`, an acknowledged lease
    /// shows which member was active.
    func claims(_ options: WorkerOptions) -> [UInt64] {
        guard held.isEmpty, let newest = leader.newestAcknowledged,
            declaration(options)?.strategy == .single
        else { return held.sorted() }
        return [newest]
    }

    /// Sets the credit to the number of messages that the member completed since the last credit
    /// timer. With more credit, messages would wait at a slow client while other members are free.
    func adjustCreditToRate() {
        creditMax = min(
            max(finishedCount, WorkerLimits.groupCreditMessages),
            WorkerLimits.groupCreditMessagesMax)
        finishedCount = 0
    }

    /// Whether the acknowledgements can wait without keeping messages from the member or filling
    /// the group's queue.
    func mayHoldAcknowledgements(receiveMaximum: Int, _ limits: QueueLimits) -> Bool {
        finished.messages == acknowledgements.count && !acknowledgements.isEmpty && !isLeaving
            && !leader.awaitsAcknowledgement && held.count <= min(receiveMaximum, creditMax) / 2
            && HeldAcknowledgements.mayHold(finished, in: limits)
    }

    /// Doubles the credit if the member has completed at least that many messages. Returns whether
    /// it did.
    func raiseCredit() -> Bool {
        let raised = min(creditMax * 2, WorkerLimits.groupCreditMessagesMax)
        guard raised > creditMax, finishedCount >= raised else { return false }
        creditMax = raised
        return true
    }

    /// Lets the credit follow the `MemberWindow`, so that the member keeps its rate while its
    /// messages pass through the group's queue. Returns whether the credit has grown. It at least
    /// doubles, so that few credit messages are needed.
    func raiseCredit(toWindow window: Int?, _ options: WorkerOptions) -> Bool {
        let raised = min(window ?? 0, GroupCreditMessage.creditMax)
        guard raised > creditMax, raised >= min(creditMax * 2, GroupCreditMessage.creditMax),
            !InboxKeys.isOrderedGroup(group.clientID), declaration(options) == nil
        else { return false }
        creditMax = raised
        return true
    }

    /// The delivery options with which this member receives a message.
    func delivery(_ qos: QoS, retain: Bool) -> Delivery {
        Delivery(
            qos: min(qos, options.maximumQoS), retain: options.retainAsPublished && retain,
            subscriptionIDs: SubscriptionIDs(one: subscriptionID))
    }
}

/// A message that a transient session received as a shared-group member and has not acknowledged.
struct SharedInFlightMessage {
    let membership: GroupMembership
    /// The message's sequence in the group's inbox, or 0 if it was assigned to the member. An
    /// assigned message goes to the group's inbox if the connection closes before it is
    /// acknowledged [MQTT-4.8.2-4].
    let sequence: UInt64
    let qos: QoS
    /// The holder of this value owns one reference.
    let record: SharedBlock
}

/// QoS 1 messages that were assigned to a transient session and are consecutive in its
/// outbound window. They are kept until all of them are acknowledged. If the connection closes
/// first, the unacknowledged ones go to the group's inbox [MQTT-4.8.2-4].
struct SharedInFlightBatch {
    let membership: GroupMembership
    /// The outbound window sequence of the first of the `count` messages.
    let first: UInt64
    let count: Int
    /// The record of one message, or a `EncodedPublishBatch`. The holder of this value owns one
    /// reference.
    let block: SharedBlock
    let isRecord: Bool
    /// How many messages, starting at `first`, were complete at the last check.
    var finishedCount = 0
}

/// A message that is being returned from a shared-group member to the group's inbox.
final class GroupReturn {
    let group: SessionName
    let record: SharedBlock
    /// Lets the inbox recognize a QoS 2 message that is sent again after an unknown outcome.
    var source: OutboxSource?
    /// Set if the message comes from the queue of an ended session.
    var step: HandOverStep?
    /// Of the persistent member in whose own queue the message is being stored.
    var memberIncarnation: UInt64 = 0

    init(group: SessionName, record: SharedBlock) {
        record.retain()
        self.group = group
        self.record = record
    }

    convenience init(_ flight: SharedInFlightMessage) {
        self.init(group: flight.membership.group, record: flight.record)
    }

    deinit { record.release() }
}

/// The messages that are being returned to one group's inbox, oldest first. Many are in flight at
/// once while the inbox accepts them. While it is full, one is retried at intervals.
///
/// An ordered group's messages go in rounds, each after the last has ended, and rejected ones go
/// first. Otherwise a later message could take the room that appears after a rejection.
///
/// These messages have been acknowledged to their publishers. None is dropped as long as the total
/// size of the return queues on the members' worker is within `WorkerLimits.groupReturnBytesMax`.
final class GroupReturnQueue {
    let group: SessionName
    /// The waiting messages, starting at index `head`.
    private var waiting: [GroupReturn?] = []
    private var head = 0
    /// The number of messages in flight to the inbox. Its limit, `openMax`, is 0 from a rejection
    /// until the next retry, and grows by one with each completed message.
    private var openCount = 0
    private var openMax = WorkerLimits.groupReturnsMax
    /// Whether this queue is in the worker's retry list.
    private var isRetried = false
    /// The number of retries to skip after the next rejection. Reset to 0 when a message completes.
    private var pause = 0
    /// The number of retries to skip before the next attempt.
    private var skips = 0

    /// In an ordered group, the messages of this round that the inbox has rejected.
    private var rejected: [GroupReturn?] = []

    init(group: SessionName) { self.group = group }

    private var isOrdered: Bool { InboxKeys.isOrderedGroup(group.clientID) }

    var isDone: Bool { openCount == 0 && !isRetried && head == waiting.count && rejected.isEmpty }

    /// Returns whether `next` may be called now.
    func beginRound() -> Bool {
        guard openCount == 0 else { return !isOrdered }
        if !rejected.isEmpty { waiting.insert(contentsOf: exchange(&rejected, with: []), at: head) }
        return true
    }

    func append(_ task: GroupReturn) { waiting.append(task) }

    /// Takes the next message to send. Returns nil if none may be sent now.
    func next() -> GroupReturn? {
        guard openCount < openMax, head < waiting.count else { return nil }
        openCount += 1
        let task = waiting[head]
        waiting[head] = nil
        head += 1
        if head * 2 > waiting.count {
            waiting.removeFirst(head)
            head = 0
        }
        return task
    }

    /// Records that a message has completed: it is in the inbox, or no longer has a receiver.
    func finishOne() {
        openCount -= 1
        openMax = min(openMax + 1, WorkerLimits.groupReturnsMax)
        pause = 0
        skips = 0
    }

    /// Requeues a message that the inbox has rejected. Unless the group is ordered, it goes behind
    /// the others, which may still fit.
    /// Returns true if the caller must schedule a retry.
    func refuse(_ task: GroupReturn) -> Bool {
        openCount -= 1
        openMax = 0
        if isOrdered { rejected.append(task) } else { waiting.append(task) }
        guard !isRetried else { return false }
        isRetried = true
        skips = pause
        pause = min(pause * 2 + 1, WorkerLimits.refusedPauseMax)
        return true
    }

    /// Returns false if this retry is skipped. With `isUrgent` it is never skipped: the waiting
    /// messages exceed their limit, and some can be dropped only after the inbox reports that it is
    /// full.
    func retry(isUrgent: Bool) -> Bool {
        guard skips == 0 || isUrgent else {
            skips -= 1
            return false
        }
        skips = 0
        isRetried = false
        openMax = max(openMax, 1)
        return true
    }
}

/// An entry of a group's inbox that is being delivered to the member that holds its lease.
final class GroupLease {
    let membership: GroupMembership
    /// The incarnation of the group's inbox.
    let incarnation: UInt64
    let sequence: UInt64
    /// The QoS and retain flag with which the member receives the message.
    let qos: QoS
    let retain: Bool
    let record: SharedBlock
    /// The queue of leases that this one must not overtake, or nil if there can be none.
    var line: OrderedLeaseQueue?
    /// Whether the message may be delivered to the member; nil until that is known.
    var isGranted: Bool?
    /// A member that has taken the message before, and may have it in its queue.
    var formerTaker: [UInt8]?

    /// Whether the member gets the message through its own queue.
    var isTransfer: Bool { membership.incarnation != nil && qos == .exactlyOnce }

    /// The session into whose queue the message must be moved now: that of the former taker until
    /// the lease is granted, and then that of the member.
    var destination: (clientID: [UInt8], incarnation: UInt64)? {
        GroupMemberName.session(of: isGranted == nil ? formerTaker ?? [] : membership.name)
    }

    init(
        membership: GroupMembership, incarnation: UInt64, sequence: UInt64, qos: QoS,
        retain: Bool, record: SharedBlock
    ) {
        self.membership = membership
        self.incarnation = incarnation
        self.sequence = sequence
        self.qos = qos
        self.retain = retain
        self.record = record
    }

    deinit { record.release() }
}

/// A session's state as a member of shared groups. Allocated with its first membership.
///
/// Bounded by the session's subscriptions, its outbound window and its queue. `runs` is also
/// bounded by the queue's byte limit plus one run.
final class ShareState {
    /// The memberships whose subscription has ended, but which have unfinished leases.
    private(set) var leaving: [GroupMembership] = []
    /// The memberships that have a subscription. Also indexed by filter and by slot.
    private(set) var memberships: [GroupMembership] = []
    /// Created when a client in several groups gets its first QoS 2 lease.
    lazy var orderedLeases = OrderedLeaseQueue()
    private var byFilter: [[UInt8]: GroupMembership] = [:]
    private var bySlot: [UInt32: GroupMembership] = [:]
    /// Caches the last lookup by slot, because members of a busy group are looked up repeatedly.
    private var latest: GroupMembership?
    /// Indexes `all` by the ID of the group's inbox.
    private var byGroup: [ByteKey: GroupMembership] = [:]
    /// A transient session's leased messages that are sent but not complete, keyed by outbound
    /// window sequence.
    var flights: [UInt64: SharedInFlightMessage] = [:]
    /// A transient session's assigned messages that are sent but not complete, starting
    /// at index `runHead`.
    private var runs: [SharedInFlightBatch] = []
    private var runHead = 0
    /// The total size of `runs` in bytes.
    private(set) var runBytes = 0
    /// The number of runs that had an incomplete message at the last full scan. `acknowledgedCount`
    /// is the number of messages that the member has acknowledged since then.
    private var unfinishedRuns = 0
    private var acknowledgedCount = 0
    /// A persistent session's group messages that are sent but not complete, keyed by packet ID.
    /// They are not part of the session's own queue and do not outlive the connection.
    var leased: [UInt16: SharedInFlightMessage] = [:]
    /// Group messages that are waiting in the session's queue, keyed by the number from
    /// `addWaiting`.
    var waiting: [UInt32: SharedInFlightMessage] = [:]
    private var lastWaiting: UInt32 = 0
    /// The workers that were told to skip this member, each with the route token by which it knows
    /// the member.
    var workersNotifiedBusy: [RemoteMember] = []
    var backlog = MemberBacklog()
    var window: MemberWindow
    /// Whether a timer of the kind `groupDeadline` is set for the session.
    var hasDeadlineTimer = false
    /// For how many more credit timers the connection has one message in flight at a time; see
    /// `GroupHandler.beginIsolation`.
    var isolationTicks = 0
    /// The number of entries that have left `leased`.
    var finishedLeaseCount: UInt64 = 0

    init(_ session: SessionHandle) { window = MemberWindow(session) }

    deinit {
        for run in takeRuns() { run.block.release() }
        for flight in flights.values { flight.record.release() }
        for flight in leased.values { flight.record.release() }
        for flight in waiting.values { flight.record.release() }
    }

    @inline(__always)
    func membership(slot: UInt32) -> GroupMembership? {
        if let latest, latest.slot == slot { return latest }
        latest = bySlot[slot]
        return latest
    }

    /// Whether the access rules would now refuse the subscription in this slot.
    @inline(never)
    func isRevoked(slot: UInt32) -> Bool { membership(slot: slot)?.restriction.level == .revoked }

    func membership(filter: [UInt8]) -> GroupMembership? { byFilter[filter] }

    var all: [GroupMembership] { memberships + leaving }

    /// The result may be leaving.
    func membership(group: SessionName) -> GroupMembership? { byGroup[ByteKey(group.clientID)] }

    /// The membership in the group that has this `OrderedGroupMark`.
    func membership(mark: UInt32) -> GroupMembership? {
        memberships.first { OrderedGroupMark.of($0.group.clientID) == mark }
    }

    func add(_ membership: GroupMembership) {
        membership.position = memberships.count
        memberships.append(membership)
        byFilter[membership.filter] = membership
        byGroup[ByteKey(membership.group.clientID)] = membership
        if let slot = membership.slot { bySlot[slot] = membership }
    }

    /// Moves one of `memberships` to `leaving`.
    func beginLeaving(_ membership: GroupMembership) {
        memberships.last?.position = membership.position
        memberships.swapAt(membership.position, memberships.count - 1)
        memberships.removeLast()
        byFilter[membership.filter] = nil
        if let slot = membership.slot { bySlot[slot] = nil }
        latest = nil
        membership.isGranted = false
        leaving.append(membership)
    }

    /// Removes one of `leaving`.
    func finishLeaving(_ membership: GroupMembership) {
        leaving.removeAll { $0 === membership }
        byGroup[ByteKey(membership.group.clientID)] = nil
    }

    /// Lets a leaving membership continue with its leases, because the client subscribes again.
    func cancelLeaving(filter: [UInt8], slot: UInt32?) {
        guard let membership = leaving.first(where: { $0.filter == filter }) else { return }
        finishLeaving(membership)
        membership.isLeaving = false
        membership.hasUnsubscribedWithWindow = false
        membership.slot = slot
        add(membership)
    }

    /// Removes and returns all memberships.
    func removeAll() -> [GroupMembership] {
        byFilter = [:]
        bySlot = [:]
        latest = nil
        byGroup = [:]
        defer { (memberships, leaving) = ([], []) }
        return all
    }

    /// The oldest message from the queue of this group that the client has yet to acknowledge.
    func oldestLease(of membership: GroupMembership) -> UInt64? {
        (Array(flights.values) + leased.values + waiting.values)
            .filter { $0.membership === membership && $0.sequence != 0 }.map(\.sequence).min()
    }

    /// Whether a sent message is still held for its group.
    func isKept(_ sequence: UInt64) -> Bool {
        let at = (runHead..<runs.count).partitionPoint {
            runs[$0].first + UInt64(runs[$0].count) > sequence
        }
        return flights[sequence] != nil || at < runs.count && runs[at].first <= sequence
    }

    func append(_ run: SharedInFlightBatch) {
        runs.append(run)
        runBytes += run.block.count
    }

    /// Records `count` further acknowledgements from the member, and releases the runs that are
    /// entirely before `base` of the outbound window.
    func endRuns(before base: UInt64, acknowledged count: Int) {
        acknowledgedCount += count
        while runHead < runs.count, runs[runHead].first + UInt64(runs[runHead].count) <= base {
            runBytes -= runs[runHead].block.count
            runs[runHead].block.release()
            runHead += 1
        }
        if runHead == runs.count {
            runs.removeAll(keepingCapacity: true)
            runHead = 0
        } else if runHead >= 1_024 {
            runs.removeFirst(runHead)
            runHead = 0
        }
    }

    /// Releases the runs that are complete even though an earlier message is not. This scans all
    /// runs, so it is skipped until an eighth of the runs left by the last scan could be complete.
    func endRuns(unless isOpen: (UInt64) -> Bool) {
        guard acknowledgedCount * 8 >= unfinishedRuns else { return }
        acknowledgedCount = 0
        for var run in takeRuns() {
            while run.finishedCount < run.count, !isOpen(run.first + UInt64(run.finishedCount)) {
                run.finishedCount += 1
            }
            if run.finishedCount < run.count { append(run) } else { run.block.release() }
        }
        unfinishedRuns = runs.count
    }

    /// Removes and returns all runs in sending order. The caller takes over their references.
    func takeRuns() -> ArraySlice<SharedInFlightBatch> {
        defer {
            runs = []
            runHead = 0
            runBytes = 0
        }
        return runs[runHead...]
    }

    /// Stores a queued group message and returns the number by which the session's queue refers to
    /// it.
    func addWaiting(_ flight: SharedInFlightMessage) -> UInt32 {
        lastWaiting = lastWaiting == .max ? 1 : lastWaiting + 1
        waiting[lastWaiting] = flight
        return lastWaiting
    }

    func membership(ofWaiting number: UInt32) -> GroupMembership? { waiting[number]?.membership }

    func takeWaiting(_ number: UInt32) -> SharedInFlightMessage? {
        waiting.removeValue(forKey: number)
    }

    /// Called after a lease has taken a packet ID.
    @inline(__always)
    func markFullIfOutOfIDs(_ session: SessionHandle) {
        if session.pointee.freeLeasedIDs == 0 { session.pointee.flags.insert(.sharesFull) }
    }

    /// Updates the session's flag `sharesFull`. The member gets nothing more from its groups while
    /// its unacknowledged bytes are at the policy's limit, or while no packet id is free for a
    /// lease.
    func refreshIsFull(_ session: SessionHandle, _ policy: SessionQueuePolicy) {
        let bytesMax = policy.sharedBytesMax
        if runBytes >= bytesMax {
            endRuns(unless: { session.pointee.windows.outbound.phase(of: $0) != .finished })
        }
        session.pointee.flags.set(
            .sharesFull, to: runBytes >= bytesMax || session.pointee.freeLeasedIDs == 0)
    }
}
