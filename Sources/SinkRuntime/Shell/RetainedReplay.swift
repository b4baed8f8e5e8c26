import Base
import Inbox
import MQTT
import NodeAPI
import Policy
import Queues
import Sinks

/// Queues the retained messages that match a sink's filters, a page at a time. The owner of the
/// first partition does this, and starts again if the owner or the record changes.
struct RetainedReplay {
    /// A topic that has changed this often in a row is left to its next live message.
    private static let roundsMax = 8

    let revision: UInt64
    private let record: StoredConnector
    private let channel: NodeChannel
    private let filters: [[UInt8]]
    private let limits: QueueLimits
    /// Whether to include what the bridge has received. The remote broker has then lost its data.
    var includesReceived = false
    /// The index of the current filter, and the position among its topics.
    private var position = (filter: 0, cursor: [UInt8]())

    init(_ assignment: ConnectorAssignment, _ channel: NodeChannel) {
        (record, revision, self.channel) = (assignment.record, assignment.revision, channel)
        filters = assignment.definition.outline.topics.map { Array($0.utf8) }
        limits = assignment.definition.queueLimits
    }

    /// Throws if it cannot go on now. Returns whether it is done.
    mutating func advance(until deadline: Instant) throws(QueueError) -> Bool {
        // Before the routes hold, a change after the read would be missed.
        guard try ConnectorStatus.read([(record, revision)], channel)[0].isInForce else {
            throw .lost
        }
        while position.filter < filters.count {
            guard channel.now < deadline else { return false }
            var list = AdminList(tenant: record.homeTenant)
            (list.pattern, list.cursor) = (filters[position.filter], position.cursor)
            list.limit = SinkLimits.retainedPage
            let page = try channel.call { [list] in $0.retainedTopics(list, $1) }
            try queue(page.items.filter(isNew))
            position = (position.filter + (page.cursor.isEmpty ? 1 : 0), page.cursor)
        }
        guard record.awaitsRetained else { return true }
        var done = record
        done.awaitsRetained = false
        guard try channel.put(done, replacing: revision) != nil else { throw .lost }
        return true
    }

    private func isNew(_ topic: [UInt8]) -> Bool {
        !filters[..<position.filter].contains {
            TopicMatch.matches(filter: $0.span.bytes, topic: topic.span.bytes)
        }
    }

    /// A newer message may reach the queue between the read and the insert. Each topic is therefore
    /// read again until it has not changed, so that the destination ends with the newest value.
    private func queue(_ topics: [[UInt8]]) throws(QueueError) {
        var messages = try read(topics).filter { !$0.payload.isEmpty }
        for _ in 0..<Self.roundsMax {
            messages.removeAll { $0.publisher == record.origin }
            guard !messages.isEmpty else { return }
            if limits.policy == .dropOldest { try requireRoom(for: messages) }
            let isDone = try ManagedQueue.append(
                messages.map(SinkMessage.init), to: record, channel)
            guard !isDone.contains(false) else { throw QueueError(.conflict, "the sink is full") }
            messages = zip(messages, try read(messages.map(\.topic))).filter(!=).map(\.1)
        }
    }

    /// A queue that drops its oldest messages would give up acknowledged ones for the replay. The
    /// replay therefore uses at most half of it, unless the queue is empty.
    private func requireRoom(for messages: [AdminMessage]) throws(QueueError) {
        let added = messages.reduce(0) { $0 + $1.topic.count + $1.payload.count }
        for partition in try ConnectorStatus.read([(record, revision)], channel)[0].partitions
        where partition.queue.messages > 0 {
            let isFull = QueueAdmission.isFull(
                limits, messages: 2 * (Int(partition.queue.messages) + messages.count),
                bytes: 2 * Int(partition.queue.bytes), adding: 2 * added)
            if isFull { throw QueueError(.conflict, "the sink is full") }
        }
    }

    /// A deleted topic becomes a message without a payload.
    private func read(_ topics: [[UInt8]]) throws(QueueError) -> [AdminMessage] {
        let tenant = record.homeTenant
        let calls = topics.map { topic -> NodeCall<AdminRetained> in
            { $0.retained(tenant, topic: topic, $1) }
        }
        var messages: [AdminMessage] = []
        for (topic, result) in zip(topics, channel.call(each: calls)) {
            var message = AdminMessage(topic: topic)
            switch result {
            case .success(let found):
                message = found.message
                if includesReceived, message.publisher == record.origin {
                    message.publisher = []
                    LoopGuard.clear(&message.properties)
                }
            case .failure(let failure):
                if failure != .notFound { throw QueueError(.refused(failure)) }
            }
            message.retain = true
            messages.append(message)
        }
        return messages
    }
}
