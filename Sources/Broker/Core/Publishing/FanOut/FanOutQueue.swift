import Base
import KV
import Policy

/// What to notify when a message has reached the last of its receivers on this worker.
enum FanOutEnd {
    case nobody
    case publish(TrackerRef)
    /// The worker that sent the message, and the number that identifies the deferred delivery to
    /// that worker.
    case worker(WorkerAddress, number: UInt32)
}

/// A message that is being delivered to many receivers on this worker.
final class FanOutTask {
    /// The task holds one reference.
    let record: SharedBlock
    let tenant: TenantSlot
    let orderKey: UInt64
    let receivers: FanOutReceivers
    var end = FanOutEnd.nobody
    /// Set once a receiver with a nearly full queue delays `end`.
    var delayed: DelayedAcknowledgement?
    /// The bytes that this task counts towards `FanOutLimits.bytesMax`.
    let byteCount: Int
    /// Set for a retained message.
    fileprivate var place: QueuedRetained.Place?

    init(_ message: inout Message, receivers: FanOutReceivers, byteCount: Int) {
        record = message.record()
        record.retain()
        tenant = message.tenant
        orderKey = message.orderKey
        self.receivers = receivers
        self.byteCount = byteCount
    }

    deinit { record.release() }

    /// Whether a retained message in another queue must be delivered first.
    var isBlocked: Bool { place?.awaitedQueue != nil }
}

/// The queue of one topic's messages that are delivered in slices, and of later messages that must
/// wait for them: those on the same topic, and those of the same publishers.
///
/// ```
///   tasks:  [ current batch: same receivers, delivered together ][ waiting ... ]
///   receivers of the batch:  ######position..............
/// ```
/// A slice delivers every message of the batch to the next few receivers, so that one socket write
/// per receiver sends them all. Owned by one worker, which bounds the total bytes of all its
/// fan-out queues.
final class FanOutQueue {
    let key: UInt64
    private(set) var tasks: [FanOutTask] = []
    /// The number of messages at the front that form the current batch. It is 0 before the first
    /// slice.
    private(set) var batchMessageCount = 0
    /// The index of the batch's next receiver.
    var position = 0
    /// Publishers whose input is paused until the queue is short, or has none of their messages.
    var held: [SessionRef] = []

    init(key: UInt64) { self.key = key }

    var isEmpty: Bool { tasks.isEmpty }

    func append(_ task: FanOutTask) { tasks.append(task) }

    /// Starts a batch from the leading messages that have the same receivers, unless a batch is
    /// already in progress.
    func formBatch(messagesMax: Int, bytesMax: Int) {
        guard batchMessageCount == 0, let first = tasks.first else { return }
        position = 0
        batchMessageCount = 1
        var bytes = first.record.count
        while batchMessageCount < min(tasks.count, messagesMax) {
            let next = tasks[batchMessageCount]
            bytes += next.record.count
            guard next.receivers === first.receivers, bytes <= bytesMax, !next.isBlocked else {
                return
            }
            batchMessageCount += 1
        }
    }

    /// Removes and returns the batch after it has reached its last receiver, together with the
    /// `following` messages that have been delivered too.
    func takeCompletedBatch(following: Int) -> [FanOutTask] {
        let done = Array(tasks.prefix(batchMessageCount + following))
        tasks.removeFirst(done.count)
        batchMessageCount = 0
        position = 0
        return done
    }
}

/// All fan-out queues of a worker. They are served round-robin.
struct FanOutQueues {
    private var lanes: [FanOutQueue] = []
    private var byKey: [UInt64: FanOutQueue] = [:]
    private(set) var publishers = QueuedPublishers()
    private(set) var retained = QueuedRetained()
    /// The total size of all messages and their receiver lists. It exceeds `FanOutLimits.bytesMax`
    /// by at most one QoS 1 or 2 message.
    private(set) var byteCount = 0
    /// The most recently appended message.
    private(set) var newest: FanOutTask?
    /// The messages for persistent sessions. The other members concern only clean sessions.
    var stored: StoredFanOuts

    init(_ limits: FanOutLimits) { stored = StoredFanOuts(limits) }

    var count: Int { lanes.count }
    var isEmpty: Bool { lanes.isEmpty }
    var first: FanOutQueue? { lanes.first }

    func lane(_ key: UInt64) -> FanOutQueue? { byKey[key] }

    /// Returns `lane`, or else the queue that its first message waits for.
    func unblocked(_ lane: FanOutQueue) -> FanOutQueue {
        var lane = lane
        while let key = lane.tasks.first?.place?.awaitedQueue, let awaited = byKey[key] {
            lane = awaited
        }
        return lane
    }

    mutating func append(_ task: FanOutTask, _ key: UInt64, retainedTopic: UInt64?) -> FanOutQueue {
        let lane = byKey[key] ?? FanOutQueue(key: key)
        if lane.isEmpty {
            lanes.append(lane)
            byKey[key] = lane
        }
        lane.append(task)
        task.place = retained.add(retainedTopic, to: key)
        publishers.add(task.orderKey, to: key)
        byteCount += task.byteCount
        newest = task
        return lane
    }

    /// Returns the next queue to serve and moves it to the end of the round-robin order.
    mutating func next() -> FanOutQueue? {
        guard let lane = lanes.first else { return nil }
        lanes.removeFirst()
        lanes.append(lane)
        return lane
    }

    mutating func finished(_ tasks: [FanOutTask], of lane: FanOutQueue) {
        for task in tasks {
            byteCount -= task.byteCount
            publishers.remove(task.orderKey)
            if let place = task.place { retained.remove(place) }
            if newest === task { newest = nil }
        }
        guard lane.isEmpty else { return }
        byKey[lane.key] = nil
        lanes.removeAll { $0 === lane }
    }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedConnections: [SessionRef] { lanes.flatMap(\.held) }

    func checkInvariants(_ findings: inout Findings) {
        let tasks = lanes.flatMap(\.tasks)
        findings.expectCount(byKey.count, is: lanes.count, "fan-out queues")
        findings.expectCount(publishers.messageCount, is: tasks.count, "fan-outs")
        findings.expectCount(
            byteCount, is: tasks.reduce(0) { $0 + $1.byteCount }, "bytes of fan-outs")
        stored.checkInvariants(&findings)
    }
}
