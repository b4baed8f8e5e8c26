import Base
import Inbox
import MQTT

/// A session's membership in a shared group, as its worker sees it.
///
/// Owned by the session's `ShareState`; what is under way for it (a take, a transfer, an
/// acknowledgement) keeps it a little longer.
final class GroupMembership {
    let session: SessionRef
    /// The group's inbox.
    let group: SessionName
    /// The name it joined under: one life of the session.
    let name: [UInt8]
    /// With the group, as subscribed to.
    let filter: [UInt8]
    /// In the worker's filter table; nil for a stored session.
    let slot: UInt32?
    /// Of a stored session; nil for a transient one.
    let incarnation: UInt64?
    let clientID: [UInt8]
    var options: SubscriptionOptions
    var subscriptionID: UInt32
    /// Sequences of the group's inbox that are leased to it; at most its credit.
    var held: Set<UInt64> = []
    /// What it may hold, as far as the client's receive maximum allows it.
    private(set) var creditMax = WorkerLimits.groupCreditMessages
    /// Leased messages that the client has finished since the last credit timer.
    var finishedCount = 0
    /// Takes whose outcome is not known yet.
    var openTakes = 0
    /// The session has left: the group hears of it once no take is open.
    var isLeaving = false
    /// For the group's inbox, collected during a turn.
    var acknowledgements: [AcknowledgeCommand.Entry] = []
    /// Commands with acknowledgements that the group's inbox has not answered.
    var openAcknowledgements = 0
    /// The connection has ended: what the group's inbox is told once it has those, and every take.
    var farewell: GroupCreditMessage?
    /// In the worker's list of memberships with acknowledgements.
    var isMarked = false
    /// The session's SUBACK has left: from then on it is granted messages.
    var isGranted = false

    init(
        session: SessionRef, group: SessionName, name: [UInt8], clientID: [UInt8],
        incarnation: UInt64?, filter: [UInt8], slot: UInt32?, options: SubscriptionOptions,
        subscriptionID: UInt32
    ) {
        self.session = session
        self.group = group
        self.name = name
        self.clientID = clientID
        self.incarnation = incarnation
        self.filter = filter
        self.slot = slot
        self.options = options
        self.subscriptionID = subscriptionID
    }

    /// It may hold as much as it finishes from one credit timer to the next: more would wait with a
    /// slow client while others are free.
    func followPace() {
        creditMax = min(
            max(finishedCount, WorkerLimits.groupCreditMessages),
            WorkerLimits.groupCreditMessagesMax)
        finishedCount = 0
    }

    /// Doubles the credit if the member has finished that many messages. Returns whether it did.
    func raiseCredit() -> Bool {
        let raised = min(creditMax * 2, WorkerLimits.groupCreditMessagesMax)
        guard raised > creditMax, finishedCount >= raised else { return false }
        creditMax = raised
        return true
    }

    /// How this member gets a message.
    func delivery(_ qos: QoS, retain: Bool) -> Delivery {
        Delivery(
            qos: min(qos, options.maximumQoS), retain: options.retainAsPublished && retain,
            subscriptionIDs: SubscriptionIDs(one: subscriptionID))
    }
}

/// A message that a transient session got as a group's member and has not acknowledged.
struct SharedFlight {
    let membership: GroupMembership
    /// In the group's inbox; 0: it came directly, and goes to the group's inbox if the connection
    /// ends first [MQTT-4.8.2-4].
    let sequence: UInt64
    let qos: QoS
    /// One reference is the holder's.
    let record: SharedBlock

    /// The same, once the group's inbox no longer holds it.
    var withoutLease: SharedFlight {
        SharedFlight(membership: membership, sequence: 0, qos: qos, record: record)
    }
}

/// Messages of QoS 1 that came to a transient session directly, one behind the other in its
/// outbound window: kept until the last of them is acknowledged. Those that are not go to the
/// group's inbox if the connection ends first [MQTT-4.8.2-4].
struct SharedRun {
    let membership: GroupMembership
    /// Sequences of the outbound window.
    let first: UInt64
    let count: Int
    /// The record of one message, or a `EncodedPublishBatch`. One reference is the holder's.
    let block: SharedBlock
    let isRecord: Bool
    /// Of the messages from `first` on, so many were finished when they were last looked at.
    var finishedCount = 0
}

/// A message of a group's member on its way into the group's inbox.
final class GroupReturn {
    let group: SessionName
    let record: SharedBlock

    init(group: SessionName, record: SharedBlock) {
        record.retain()
        self.group = group
        self.record = record
    }

    deinit { record.release() }
}

/// Messages on their way back into one group's inbox, oldest first: many at once while it takes
/// them, and one now and then while it is full.
///
/// Their publishers were told that they are safe, so none is forgotten while all queues of the
/// worker whose sessions had them are within `WorkerLimits.groupReturnBytesMax`.
final class GroupReturnQueue {
    let group: SessionName
    /// From `head` on.
    private var waiting: [GroupReturn?] = []
    private var head = 0
    /// Under way to the inbox, and how many may be: none from a refusal to the next try, and one
    /// more with each that is through.
    private var openCount = 0
    private var openMax = WorkerLimits.groupReturnsMax
    /// It is among the worker's retries.
    private var isRetried = false
    /// Retries to leave out after the next refusal; none once one was through.
    private var pause = 0
    /// Retries to leave out before the next try.
    private var skips = 0

    init(group: SessionName) { self.group = group }

    var isDone: Bool { openCount == 0 && !isRetried && head == waiting.count }

    func append(_ task: GroupReturn) { waiting.append(task) }

    /// The next one to go; nil if none may.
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

    /// One is through: in the inbox, or nobody's any more.
    func finishOne() {
        openCount -= 1
        openMax = min(openMax + 1, WorkerLimits.groupReturnsMax)
        pause = 0
        skips = 0
    }

    /// The inbox has not taken it: it goes behind the others, which may fit. True if the queue is
    /// to be retried later.
    func refuse(_ task: GroupReturn) -> Bool {
        openCount -= 1
        openMax = 0
        waiting.append(task)
        guard !isRetried else { return false }
        isRetried = true
        skips = pause
        pause = min(pause * 2 + 1, WorkerLimits.refusedPauseMax)
        return true
    }

    /// False if this retry is left out. `isUrgent`: more waits than may, and the inbox is to say
    /// that it is full, so that some is dropped.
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

/// An entry of a group's inbox on its way to the member that holds its lease.
final class GroupLease {
    let membership: GroupMembership
    /// Life of the group's inbox.
    let incarnation: UInt64
    let sequence: UInt64
    /// As the member gets it.
    let qos: QoS
    let retain: Bool
    let record: SharedBlock
    /// The leases that this one must not overtake, if there can be any.
    var line: LeaseLine?
    /// Whether the member may have the message; nil while that is not known.
    var isGranted: Bool?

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

/// What a session has as a member of shared groups; allocated with its first membership.
///
/// Bounded by the session's subscriptions, its outbound window and its queue; its runs also by as
/// many bytes as that may have, and one run more.
final class ShareState {
    /// In the order of joining; found by filter, by slot, and by the id of the group's inbox.
    private(set) var memberships: [GroupMembership] = []
    /// Made when a client in several groups gets its first lease of QoS 2.
    lazy var leaseLine = LeaseLine()
    private var byFilter: [[UInt8]: GroupMembership] = [:]
    private var bySlot: [UInt32: GroupMembership] = [:]
    /// Found by slot the last time: members of a busy group are looked for again and again.
    private var latest: GroupMembership?
    private var byGroup: [[UInt8]: GroupMembership] = [:]
    /// Sent and not finished, by sequence of the outbound window: a transient session's leases.
    var flights: [UInt64: SharedFlight] = [:]
    /// What else a transient session was sent and has not finished, from `runHead` on.
    private var runs: [SharedRun] = []
    private var runHead = 0
    /// Bytes of those.
    private(set) var runBytes = 0
    /// Runs that had an unfinished message when all were last looked at, and messages that the
    /// member has acknowledged since.
    private var unfinishedRuns = 0
    private var acknowledgedCount = 0
    /// Sent and not finished, by packet id: a stored session's, which are not of its own queue.
    /// They end with the connection.
    var leased: [UInt16: SharedFlight] = [:]
    private var lastLeased = InboxLimits.leasedPacketIDs.lowerBound
    /// In the session's queue, by the number that they have there.
    var waiting: [UInt32: SharedFlight] = [:]
    private var lastWaiting: UInt32 = 0
    /// Workers that pass this member over, with the route token that they know it by.
    var toldBusy: [RemoteMember] = []

    deinit {
        for run in takeRuns() { run.block.release() }
        for flight in flights.values { flight.record.release() }
        for flight in leased.values { flight.record.release() }
        for flight in waiting.values { flight.record.release() }
    }

    func membership(slot: UInt32) -> GroupMembership? {
        if let latest, latest.slot == slot { return latest }
        latest = bySlot[slot]
        return latest
    }

    func membership(filter: [UInt8]) -> GroupMembership? { byFilter[filter] }

    func membership(group: SessionName) -> GroupMembership? { byGroup[group.clientID] }

    func add(_ membership: GroupMembership) {
        memberships.append(membership)
        byFilter[membership.filter] = membership
        byGroup[membership.group.clientID] = membership
        if let slot = membership.slot { bySlot[slot] = membership }
    }

    func remove(_ membership: GroupMembership) {
        memberships.removeAll { $0 === membership }
        byFilter[membership.filter] = nil
        byGroup[membership.group.clientID] = nil
        if let slot = membership.slot { bySlot[slot] = nil }
        latest = nil
    }

    /// Gives up all of them.
    func removeAll() -> [GroupMembership] {
        byFilter = [:]
        bySlot = [:]
        latest = nil
        byGroup = [:]
        defer { memberships = [] }
        return memberships
    }

    func append(_ run: SharedRun) {
        runs.append(run)
        runBytes += run.block.count
    }

    /// The member has acknowledged so many messages more. Lets go of the runs that stand before
    /// `base` of the outbound window.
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

    /// Lets go of those that are finished although an earlier message is not. All are looked at, so
    /// not before an eighth of those that were left may be finished.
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

    /// Gives them up, in the order of sending, with the references.
    func takeRuns() -> ArraySlice<SharedRun> {
        defer {
            runs = []
            runHead = 0
            runBytes = 0
        }
        return runs[runHead...]
    }

    /// Whether one of the packet ids kept for leases is free.
    var hasLeasedID: Bool { leased.count < InboxLimits.leasedPacketIDs.count }

    /// A free packet id of those kept for leases.
    func nextLeasedID() -> UInt16 {
        let ids = InboxLimits.leasedPacketIDs
        invariant(hasLeasedID, "all \(leased.count) packet IDs for leases are in use")
        repeat {
            lastLeased = ids.contains(lastLeased &+ 1) ? lastLeased + 1 : ids.lowerBound
        } while leased[lastLeased] != nil
        return lastLeased
    }

    /// The number under which the queue knows the message.
    func addWaiting(_ flight: SharedFlight) -> UInt32 {
        lastWaiting = lastWaiting == .max ? 1 : lastWaiting + 1
        waiting[lastWaiting] = flight
        return lastWaiting
    }

    func takeWaiting(_ number: UInt32) -> SharedFlight? { waiting.removeValue(forKey: number) }
}
