import Base
import EventLoops
import Inbox
import MQTT
import NodeAPI
import Policy
import Sinks

/// The operations on one queue without a client. They block the thread that uses the channel.
package struct ManagedQueue {
    /// The user of a queue whose owner lacks the connector's library or a secret.
    package static let unableUser = Array("unable".utf8)

    package let name: AdminSessionName
    package let channel: NodeChannel

    package init(_ name: AdminSessionName, _ channel: NodeChannel) {
        self.name = name
        self.channel = channel
    }

    package var session: SessionName { name.inboxName }

    package func request(_ action: ConnectorRequest.Action) -> NodeRequest {
        .connector(ConnectorRequest(name, action))
    }

    /// Sends a query, and returns the number of its response.
    package func send(_ query: InboxQuery) -> UInt32 {
        channel.send(request(.query(query.encoded)))
    }

    package func query(_ query: InboxQuery) throws(QueueError) -> [UInt8] {
        let response = channel.ask(request(.query(query.encoded)))
        guard let bytes = response.bytes else { throw QueueError(response) }
        return bytes
    }

    /// Throws `lost` unless the range accepts the command.
    @discardableResult
    package func propose(_ command: InboxCommand) throws(QueueError) -> [UInt8] {
        let response = channel.ask(
            request(.command(command.encoded)), within: ManagementLimits.operationTime)
        guard let bytes = response.bytes else { throw QueueError(response) }
        guard InboxResult.status(of: bytes) == .ok else { throw .lost }
        return bytes
    }

    /// `isStored` is false if the queue does not exist.
    package func summary() throws(QueueError) -> SessionSummary {
        SessionSummary.decode(try query(.show(session))) ?? SessionSummary()
    }

    package func progress() throws(QueueError) -> QueueProgress? {
        QueueProgress.decode(try query(.progress(ProgressQuery(session: session))))
    }

    // MARK: Ownership

    /// Makes the channel the queue's reader, unless another has attached since `seen`. Creates the
    /// queue with `limits` if it does not exist.
    package func attach(
        after seen: SessionSummary, limits: QueueLimits, isAble: Bool = true,
        expirySeconds: UInt32 = .max
    ) throws(QueueError) -> (epoch: OwnerEpoch, incarnation: UInt64) {
        let epoch = OwnerEpoch(seen.ownerEpoch.rawValue + 1)
        let command = AttachCommand(
            session: session, principal: isAble ? [] : Self.unableUser, ownerEpoch: epoch,
            address: channel.address, connectionToken: channel.token, cleanStart: false,
            expirySeconds: expirySeconds, limits: seen.isStored ? seen.limits : limits)
        guard let result = AttachResult.decode(try propose(.attach(command))) else { throw .lost }
        return (epoch, result.incarnation)
    }

    /// Does not wait. If it fails, the next reader takes the queue over.
    package func detach(_ epoch: OwnerEpoch) {
        let command = DetachCommand(session: session, ownerEpoch: epoch, reason: .discardWill)
        channel.send(request(.command(InboxCommand.detach(command).encoded)), isExpected: false)
    }

    /// The request that deletes the queue with its messages and routes.
    package var removal: NodeRequest {
        request(.command(InboxCommand.removal(of: session).encoded))
    }

    // MARK: Messages

    /// One page of whole messages, and the position of the next; 0 after the last.
    package func read(from first: UInt64, limit: Int) throws(QueueError) -> (
        entries: [(sequence: UInt64, message: SinkMessage)], next: UInt64
    ) {
        let bytes = try query(.records(session, from: first, limit: UInt32(limit)))
        if InboxResult.status(of: bytes) == .noSession { return ([], 0) }
        guard let page = RecordsResponse.decode(bytes) else { throw QueueError(.refused(.busy)) }
        let entries = page.entries.compactMap { sequence, record in
            record.withRawSpan { SinkMessage(record: $0) }.map { (sequence, $0) }
        }
        return (entries, page.next)
    }

    /// Returns nil if the message has left the queue.
    package func message(_ sequence: UInt64) throws(QueueError) -> SinkMessage? {
        try read(from: sequence, limit: 1).entries.first { $0.sequence == sequence }?.message
    }

    /// Like `read`, with only the start of each payload.
    package func peek(from first: UInt64, limit: Int) throws(QueueError) -> (
        previews: [MessagePreview], next: UInt64
    ) {
        let bytes = try query(.peek(session, from: first, limit: UInt32(limit)))
        if InboxResult.status(of: bytes) == .noSession { return ([], 0) }
        guard let page = PeekResponse.decode(bytes) else { throw QueueError(.refused(.busy)) }
        return (page.messages, page.next)
    }

    /// Appends messages. Returns for each whether it is done with: stored, or dropped and counted
    /// by a queue that is set to drop. With `limits`, a queue that does not exist is created.
    package func append(_ messages: [SinkMessage], creatingWith limits: QueueLimits? = nil)
        throws(QueueError) -> [Bool]
    {
        // Only a tenant's queue is created by the insert, and takes its limits from the terms.
        // Without terms, no queue would page its entries out.
        let incarnation = try QueueRole(name.clientID).livesWithTenant ? 0 : prepare(limits)
        let terms = InsertTerms(limits: limits ?? .unbounded)
        let (outcomes, displaced) = try insert(messages, incarnation, terms) { _ in
            DeliveryOptions(qos: 1)
        }
        let dropped = displaced + outcomes.count { !$0.isStored && $0 != .rejected }
        countDropped(dropped, .overflow, "the queue is full, and whenFull is dropOldest")
        return outcomes.map { $0 != .rejected }
    }

    /// Appends messages to a group's queue, and drops none. Returns for each whether it fitted.
    package func returnToGroup(_ messages: [SinkMessage]) throws(QueueError) -> [Bool] {
        let seen = try summary()
        return try insert(messages, seen.incarnation, InsertTerms(limits: seen.limits)) {
            DeliveryOptions(qos: max($0.qos.rawValue, 1), retain: $0.retain, sparesOthers: true)
        }.outcomes.map(\.isStored)
    }

    /// Like `append`, but only the tenant's space can refuse a message. Another writer may restore
    /// the queue's limits at any moment, and what they refuse is appended again.
    package func appendBeyondLimits(_ messages: [SinkMessage], until deadline: Instant)
        throws(QueueError) -> [Bool]
    {
        var isDone = messages.map { _ in false }
        repeat {
            let open = messages.indices.filter { !isDone[$0] }
            let results = try append(open.map { messages[$0] }, creatingWith: .unbounded)
            for (index, result) in zip(open, results) { isDone[index] = result }
            guard isDone.contains(false), try summary().limits != .unbounded else { break }
        } while channel.now < deadline
        return isDone
    }

    /// Returns the queue's incarnation.
    private func prepare(_ limits: QueueLimits?) throws(QueueError) -> UInt64 {
        let seen = try summary()
        guard let limits else { return seen.incarnation }
        guard seen.isStored else {
            let (epoch, incarnation) = try attach(after: seen, limits: limits)
            detach(epoch)
            return incarnation
        }
        if seen.limits != limits {
            try propose(.limits(LimitsCommand(session: session, ownerEpoch: .none, limits: limits)))
        }
        return seen.incarnation
    }

    private typealias Insertion = (outcomes: [InsertOutcome], displaced: Int)

    private func insert(
        _ messages: [SinkMessage], _ incarnation: UInt64, _ terms: InsertTerms,
        options: (SinkMessage) -> DeliveryOptions
    ) throws(QueueError) -> Insertion {
        guard messages.allSatisfy({ $0.byteCount < LoopHandle.outsideMax }) else {
            throw QueueError(.refused(.tooLarge))
        }
        var all: Insertion = ([], 0)
        while all.outcomes.count < messages.count {
            var part: [InsertCommand.Message] = []
            var bytes = 0
            for message in messages[all.outcomes.count...].prefix(ManagementLimits.writeMessages) {
                bytes += message.byteCount
                guard part.isEmpty || bytes <= ManagementLimits.writeBytes else { break }
                let receiver = InsertCommand.Receiver(
                    clientID: name.clientID, incarnation: incarnation, options: options(message))
                let record = message.record(of: name.tenant)
                part.append(.init(record: record, terms: terms, receivers: [receiver]))
            }
            let result = try insert(part)
            all.outcomes += result.outcomes
            all.displaced += result.displaced
        }
        return all
    }

    private func insert(_ messages: [InsertCommand.Message]) throws(QueueError) -> Insertion {
        let bytes = try propose(.insert(InsertCommand(tenant: session.tenant, messages: messages)))
        // The result points into the bytes.
        let (outcomes, displaced) = bytes.withRawSpan { bytes -> ([InsertOutcome], Int) in
            guard let result = InsertResult(bytes) else { return ([], 0) }
            let displaced = result.droppedOldest.reduce(0) { $0 + Int($1.count) }
            return ((0..<result.count).map { result[$0] }, displaced)
        }
        guard outcomes.count == messages.count, !outcomes.contains(.noSession) else { throw .lost }
        return (outcomes, displaced)
    }

    /// Adds to the tenant's count of dropped messages, and to the log.
    package func countDropped(_ count: Int, _ reason: DropReason, _ cause: String) {
        guard count > 0 else { return }
        channel.send(request(.dropped(reason, count: count, cause: cause)), isExpected: false)
    }

    /// Appends a tenant's messages to the queues of a sink. The result is that of `append`.
    package static func append(
        _ messages: [SinkMessage], to sink: StoredConnector, of tenant: TenantName,
        _ channel: NodeChannel
    ) throws(QueueError) -> [Bool] {
        guard let limits = sink.tenantQueueLimits else {
            return try append(messages, to: sink, channel)
        }
        let queue = ManagedQueue(sink.queue(of: tenant), channel)
        return try queue.append(messages, creatingWith: limits)
    }

    /// Appends each message to its partition of a sink. The result is that of `append`.
    package static func append(
        _ messages: [SinkMessage], to sink: StoredConnector, _ channel: NodeChannel
    )
        throws(QueueError) -> [Bool]
    {
        var isDone = messages.map { _ in false }
        let parts = Dictionary(grouping: messages.indices) {
            sink.partition(of: messages[$0].topic)
        }
        for (partition, name) in sink.queues.enumerated() {
            guard let indices = parts[partition] else { continue }
            let results = try ManagedQueue(name, channel).append(indices.map { messages[$0] })
            for (index, result) in zip(indices, results) { isDone[index] = result }
        }
        return isDone
    }
}
