import Base
import Inbox
import NodeAPI
import Policy
import Queues
import Sinks

/// The queue of a `ReplySubscription`, with its changes and queries in flight. Like that of a
/// `LocalSubscription`, it has no record and ends with the node's epoch.
///
/// Confined to the subscription's thread. Bounded by `ReplyLimits.changesMax`. A method that throws
/// has found the queue lost.
final class ReplyQueue {
    private struct Check {
        let summaryNumber: UInt32
        let progressNumber: UInt32?
        let deadline: Instant
        var summary: AdminResponse?
    }

    private let queue: ManagedQueue
    private let epoch: OwnerEpoch
    private let reader: QueueReader
    /// Whether topics are used again, so that the queue may hold replies to earlier requests.
    private let reusesTopics: Bool
    private var changes: [UInt32: (change: ReplyTable.Change, deadline: Instant)] = [:]
    private var check: Check?
    /// No change or check starts before this time, because one was refused.
    private var retryAt = Instant.zero

    /// Blocks until the queue exists. Without `partition`, it takes every topic of its filters.
    init(_ tenant: TenantName, partition: Int?, _ channel: NodeChannel) throws(QueueError) {
        let origin = SinkQueueID.origin(
            name: "$subscription", number: channel.runtime.randomNumber())
        let count = partition == nil ? 1 : ReplyLimits.partitions
        let id = SinkQueueID.partition(partition ?? 0, of: count, origin: origin)
        let queue = ManagedQueue(AdminSessionName(tenant: tenant, clientID: id), channel)
        let limits = QueueLimits(bytes: ReplyLimits.queueBytes, .dropOldest)
        let epoch: OwnerEpoch
        do {
            epoch = try queue.attach(after: SessionSummary(), limits: limits, expirySeconds: 1)
                .epoch
        } catch {
            // A command that has timed out may still create the queue.
            channel.send(queue.removal, isExpected: false)
            throw error
        }
        self.queue = queue
        self.epoch = epoch
        reusesTopics = partition == nil
        reader = QueueReader(
            queue, epoch, window: (SinkLimits.creditMessagesMin, SinkLimits.creditBytesMin))
    }

    var name: AdminSessionName { queue.name }

    /// Deletes the queue with its routes. Does not wait.
    func remove() { queue.channel.send(queue.removal, isExpected: false) }

    /// When to call the methods again, unless the channel's wakeup is signalled first.
    var deadline: Instant {
        let now = queue.channel.now
        return min(reader.deadline, retryAt > now ? retryAt : now + SinkLimits.silenceTime)
    }

    /// Returns the messages that have arrived. The next call acknowledges them.
    func read() throws(QueueError) -> [SinkMessage] {
        var (messages, receipts) = ([SinkMessage](), [QueueReceipt]())
        try reader.read { message, receipt in
            messages.append(message)
            receipts.append(receipt)
        }
        reader.finish(receipts)
        return messages
    }

    // MARK: Filters

    var changeRoom: Int { queue.channel.now < retryAt ? 0 : ReplyLimits.changesMax - changes.count }

    func start(_ change: ReplyTable.Change) {
        // With QoS 0, a full queue drops its oldest messages and never holds a publisher.
        let wanted = StoredSubscription(filter: change.filter, options: 0)
        let action: ConnectorRequest.Action =
            change.subscribes
            ? wanted.request(as: epoch) : .unsubscribe(epoch, filter: change.filter)
        let deadline = queue.channel.now + ManagementLimits.operationTime
        changes[queue.channel.send(queue.request(action))] = (change, deadline)
    }

    func takeChanged() -> [(change: ReplyTable.Change, isDone: Bool)] {
        var changed: [(change: ReplyTable.Change, isDone: Bool)] = []
        for (number, open) in changes {
            guard let response = take(number, by: open.deadline) else { continue }
            changes[number] = nil
            var isDone = true
            if case .refused(let failure) = response {
                isDone = !open.change.subscribes && failure == .notFound
            }
            if !isDone { retryAt = queue.channel.now + ReplyLimits.retryDelay }
            changed.append((open.change, isDone))
        }
        return changed
    }

    // MARK: Checks

    var mayCheck: Bool { check == nil && queue.channel.now >= retryAt }

    func startCheck() {
        let progress = InboxQuery.progress(ProgressQuery(session: queue.session))
        check = Check(
            summaryNumber: queue.send(.show(queue.session)),
            progressNumber: reusesTopics ? queue.send(progress) : nil,
            deadline: queue.channel.now + ManagementLimits.requestTime)
    }

    /// `newestSequence` is nil unless the check has ended and succeeded.
    func takeCheck() throws(QueueError) -> (isEnded: Bool, newestSequence: UInt64?) {
        guard let open = check,
            let summary = open.summary ?? take(open.summaryNumber, by: open.deadline)
        else { return (false, nil) }
        check?.summary = summary
        var newest: UInt64? = 0
        if let number = open.progressNumber {
            guard let progress = take(number, by: open.deadline) else { return (false, nil) }
            newest = progress.bytes.flatMap(QueueProgress.decode)?.newestSequence
        }
        check = nil
        guard let bytes = summary.bytes, newest != nil else {
            retryAt = queue.channel.now + ReplyLimits.retryDelay
            return (true, nil)
        }
        guard let found = SessionSummary.decode(bytes), found.isAttached, found.ownerEpoch == epoch
        else { throw .lost }
        return (true, newest)
    }

    private func take(_ number: UInt32, by deadline: Instant) -> AdminResponse? {
        if let response = queue.channel.take(number) { return response }
        guard queue.channel.now >= deadline else { return nil }
        queue.channel.forget(number)
        return .refused(.unknown)
    }
}
