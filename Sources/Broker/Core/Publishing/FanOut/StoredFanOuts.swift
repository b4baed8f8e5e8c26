import Base
import Dist
import Inbox
import KV
import Policy

/// A message that is being handed to its persistent sessions, or to its shared groups, in slices.
final class StoredFanOut {
    /// Retained until the last slice.
    let record: SharedBlock
    /// Keeps a large record in its pool until then, even if clients hold it too.
    fileprivate var charge: LargeRecord?
    let orderKey: UInt64
    /// Retained until the last slice. `receivers` points into it.
    let plan: RoutePlan
    var receivers: StoredReceivers
    /// Set if this is the fan-out to the plan's groups, which does not use `receivers`.
    var nextGroup: Int?
    /// Whether its copies are too large to be proposed together. `steps` then has the rest of the
    /// current slice.
    let isLarge: Bool
    var steps = InsertSteps()
    /// What a queue could hold before the first of these steps. The message's own copies lower the
    /// tenant's allowance, and must not keep it from its later receivers.
    var queueBytesMax: UInt64 = 0
    /// Whether no receiver or group is left for another slice.
    var isLastSlice = false
    /// If it has a tracker, one leg stays open until the last slice is proposed.
    var progress: FanOutProgress
    /// The connection that is paused until then.
    var publisher: SessionRef?
    /// The bytes that this message counts towards `FanOutLimits.storedBytesMax`.
    fileprivate var byteCount = 0
    /// Set for a retained message.
    fileprivate var place: QueuedRetained.Place?
    fileprivate var queuedAt = Instant.zero

    init(
        _ message: inout Message, _ plan: RoutePlan, _ receivers: StoredReceivers,
        _ progress: FanOutProgress, isLarge: Bool
    ) {
        self.isLarge = isLarge
        record = message.record()
        record.retain()
        charge = record.isPooled ? LargeRecord(sharing: record) : nil
        orderKey = message.orderKey
        self.plan = plan
        self.receivers = receivers
        self.progress = progress
    }
}

/// Paces the messages for persistent sessions and shared groups, so that no tenant fills the lanes
/// to the inbox ranges, and no message takes a whole turn.
///
/// ```
///   few receivers ───────────────────────────────> proposed; a full window pauses the publisher
///   many, or the topic has a queue ──> queue of the topic ──> slices, while the window has room
///   large, for several ranges ───────> queue of the topic ──> steps, each after the one before
/// ```
/// A queue's messages are proposed in order, each to all its receivers before the next one starts.
/// A publisher's later messages follow it into that queue; see `QueuedPublishers`. Retained
/// messages keep their topic's order nevertheless; see `QueuedRetained`.
/// Owned by one worker. Beyond `FanOutLimits.storedBytesMax`, no topic gets a new queue, and the
/// worker empties a queue when it adds to it. A queue is among the waiters of `windows`, in
/// `committing` or in another's `blocked`, except while it is being served.
struct StoredFanOuts {
    /// The waiting messages of one topic, oldest first.
    final class Queue {
        let tenant: TenantSlot
        fileprivate let key: Key
        fileprivate var messages: ArraySlice<StoredFanOut> = []
        /// The queues whose first message waits for a retained message of this one.
        fileprivate var blocked: [Queue] = []

        fileprivate init(_ key: Key) {
            self.key = key
            tenant = key.tenant
        }

        var first: StoredFanOut? { messages.first }
    }

    /// What waits for room in a tenant's window.
    enum Waiter {
        case publisher(SessionRef)
        case topic(Queue)
    }

    /// A hash collision is harmless: the colliding topics only wait for each other.
    struct Key: Hashable {
        var tenant: TenantSlot
        var topicHash: UInt64
    }

    private static var stepTimeMax: Duration { .seconds(2) }

    var windows: TenantWindows<Waiter>
    private let limits: FanOutLimits
    private var queues: [Key: Queue] = [:]
    private var publishers = QueuedPublishers()
    private(set) var retained = QueuedRetained()
    private var byteCount = 0
    /// The queues that wait for the ranges of their last step.
    private var committing: [(queue: Queue, ranges: [RangeID], since: Instant)] = []
    /// A message with more stored routes may have to be queued. It is 0 while any message is.
    private(set) var queueAbove: Int
    /// The number of queued fan-outs to groups.
    private var groupFanOuts = 0

    init(_ limits: FanOutLimits) {
        self.limits = limits
        windows = TenantWindows(limit: limits.storedWindow)
        queueAbove = min(limits.storedSlice, WorkerLimits.storedAtOnceMax)
    }

    var isEmpty: Bool { queues.isEmpty }
    var hasGroupFanOuts: Bool { groupFanOuts > 0 }
    /// Like `queueAbove`, for groups. A few groups do not wait for a fan-out to sessions.
    var groupsAbove: Int {
        hasGroupFanOuts ? 0 : min(limits.storedSlice, WorkerLimits.storedAtOnceMax)
    }
    var isOverLimit: Bool { byteCount > limits.storedBytesMax }

    /// The number of receivers in one slice of a message with this payload size.
    func slice(payloadBytes: Int) -> Int {
        limits.storedSlice * (1 + payloadBytes / WorkerLimits.storedSliceBytes)
    }

    /// Whether the commands of a message are too large to be proposed together.
    func isLarge(size: Int, routes: Int, ranges: Int) -> Bool {
        let commands = min(routes, ranges + routes / InboxLimits.receiversPerCommandMax)
        return commands > 1 && commands * size > limits.storedCopyBytesMax
    }

    func commandsPerStep(size: Int) -> Int { max(limits.storedCopyBytesMax / 2 / size, 1) }

    /// The number of groups in one slice. Each may need a command with a copy of the message.
    func groupSlice(size: Int) -> Int { min(limits.storedSlice, commandsPerStep(size: size)) }

    var hasCommitting: Bool { !committing.isEmpty }

    /// Makes a queue wait for its next turn, and before that for the commands in `ranges`.
    mutating func wait(_ queue: Queue, for ranges: [RangeID], now: Instant) {
        if ranges.isEmpty {
            windows.wait(.topic(queue), of: queue.tenant, now: now)
        } else {
            committing.append((queue, ranges, now))
        }
    }

    /// Continues the queues whose last step is done. A range that does not respond holds up the
    /// others for at most `stepTimeMax`.
    mutating func reviewCommitting(
        _ client: RangeClient, now: Instant, mailInTransit: (WorkerAddress) -> Int
    ) {
        for step in exchange(&committing, with: []) {
            // QoS 0 bypasses the log, so its step is done when its mail has been handled.
            let mailMax = (step.queue.first?.record.count ?? .max) / 2
            let isPending = step.ranges.contains { range in
                client.hasPendingCommand(in: range, proposedBy: step.since)
                    || client.map.descriptor(range)?.leader.map(mailInTransit) ?? 0 > mailMax
            }
            if isPending, now < step.since + Self.stepTimeMax {
                committing.append(step)
            } else {
                wait(step.queue, for: [], now: now)
            }
        }
    }

    private func awaitedQueue(of queue: Queue) -> Queue? {
        queue.first?.place?.awaitedQueue.flatMap {
            queues[Key(tenant: queue.tenant, topicHash: $0)]
        }
    }

    /// Sets a queue aside if its first message waits for another queue. Returns whether it did.
    func suspendIfBlocked(_ queue: Queue) -> Bool {
        guard let awaited = awaitedQueue(of: queue) else { return false }
        awaited.blocked.append(queue)
        return true
    }

    /// Returns `queue`, or else the queue that its first message waits for.
    func unblocked(_ queue: Queue) -> Queue {
        var queue = queue
        while let awaited = awaitedQueue(of: queue) { queue = awaited }
        return queue
    }

    private mutating func resumeBlocked(by queue: Queue, now: Instant) {
        for other in exchange(&queue.blocked, with: []) where !suspendIfBlocked(other) {
            wait(other, for: [], now: now)
        }
    }

    func hasMessages(of publisher: UInt64) -> Bool { publishers.queue(of: publisher) != nil }

    func hasMessages(queuedBy moment: Instant) -> Bool {
        queues.values.contains { $0.first?.queuedAt ?? .distantFuture <= moment }
    }

    func key(for message: borrowing Message, _ hash: TableHash) -> Key {
        let earlier = publishers.queue(before: message)
        let topic = hash.hash(message.topicName)
        return Key(tenant: message.tenant, topicHash: earlier ?? topic)
    }

    func mustQueue(_ key: Key, routes: Int, payloadBytes: Int, isLarge: Bool) -> Bool {
        if queues[key] != nil { return true }
        if isOverLimit { return false }
        return isLarge || routes > slice(payloadBytes: payloadBytes)
            || routes > WorkerLimits.storedAtOnceMax && !windows.hasRoom(key.tenant)
    }

    mutating func append(_ message: StoredFanOut, _ key: Key, retainedTopic: UInt64?, now: Instant)
        -> Queue
    {
        let queue = queues[key] ?? Queue(key)
        if queue.messages.isEmpty {
            queues[key] = queue
            windows.wait(.topic(queue), of: key.tenant, now: now)
        }
        let sharesPlan =
            queue.messages.last?.plan.stored.baseAddress == message.plan.stored.baseAddress
        message.byteCount =
            message.record.count + WorkerLimits.fanOutTaskBytes
            + (sharesPlan ? 0 : message.plan.byteCount)
        message.queuedAt = now
        queue.messages.append(message)
        message.place = retained.add(retainedTopic, to: key.topicHash)
        publishers.add(message.orderKey, to: key.topicHash)
        byteCount += message.byteCount
        if message.nextGroup != nil { groupFanOuts += 1 }
        queueAbove = 0
        return queue
    }

    /// Removes the queue's first message after its last slice.
    mutating func removeFirst(of queue: Queue, now: Instant) {
        let message = queue.messages.removeFirst()
        byteCount -= message.byteCount
        if message.nextGroup != nil { groupFanOuts -= 1 }
        publishers.remove(message.orderKey)
        if let place = message.place {
            retained.remove(place)
            resumeBlocked(by: queue, now: now)
        }
        message.record.release()
        message.charge = nil
        if queue.messages.isEmpty { queues[queue.key] = nil }
        if queues.isEmpty { queueAbove = min(limits.storedSlice, WorkerLimits.storedAtOnceMax) }
    }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedConnections: [SessionRef] {
        var paused = queues.values.flatMap { $0.messages.compactMap(\.publisher) }
        for case .publisher(let publisher) in windows.allWaiters { paused.append(publisher) }
        return paused
    }

    func checkInvariants(_ findings: inout Findings) {
        let messages = queues.values.flatMap(\.messages)
        findings.expectCount(publishers.messageCount, is: messages.count, "stored fan-outs")
        findings.expectCount(
            byteCount, is: messages.reduce(0) { $0 + $1.byteCount }, "bytes of stored fan-outs")
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(queues.count, "queues of stored fan-outs")
        findings.expectNone(retained.topicCount, "retained topics of stored fan-outs")
        findings.expectNone(groupFanOuts, "fan-outs to groups")
        windows.findLeftovers(of: "inserts", &findings)
    }
}
