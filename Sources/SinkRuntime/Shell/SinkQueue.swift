import Base
import EventLoops
import Inbox
import MQTT
import NodeAPI
import Policy
import Sinks

/// The operations on one stored queue of a sink. They block the thread that uses the channel.
struct SinkQueue {
    /// The user of a queue whose owner lacks the connector's library or a secret.
    static let unableUser = Array("unable".utf8)

    let name: AdminSessionName
    let channel: NodeChannel

    init(_ name: AdminSessionName, _ channel: NodeChannel) {
        self.name = name
        self.channel = channel
    }

    var session: SessionName { SessionName(tenant: name.tenant.bytes, clientID: name.clientID) }

    func request(_ action: ConnectorRequest.Action) -> NodeRequest {
        .connector(ConnectorRequest(name, action))
    }

    /// Sends a query, and returns the number of its response.
    func send(_ query: InboxQuery) -> UInt32 { channel.send(request(.query(query.encoded))) }

    func query(_ query: InboxQuery) throws(SinkError) -> [UInt8] {
        let response = channel.ask(request(.query(query.encoded)))
        guard let bytes = response.bytes else { throw SinkError(response) }
        return bytes
    }

    /// Throws `lost` unless the range accepts the command.
    @discardableResult
    func propose(_ command: InboxCommand) throws(SinkError) -> [UInt8] {
        let response = channel.ask(
            request(.command(command.encoded)), within: SinkLimits.operationTime)
        guard let bytes = response.bytes else { throw SinkError(response) }
        guard InboxResult.status(of: bytes) == .ok else { throw .lost }
        return bytes
    }

    /// `isStored` is false if the queue does not exist.
    func summary() throws(SinkError) -> SessionSummary {
        SessionSummary.decode(try query(.show(session))) ?? SessionSummary()
    }

    func progress() throws(SinkError) -> QueueProgress? {
        QueueProgress.decode(try query(.progress(ProgressQuery(session: session))))
    }

    // MARK: Ownership

    /// Makes the channel the queue's reader, unless another has attached since `seen`. Creates the
    /// queue with `limits` if it does not exist.
    func attach(
        after seen: SessionSummary, limits: QueueLimits, isAble: Bool = true,
        expirySeconds: UInt32 = .max
    ) throws(SinkError) -> (epoch: OwnerEpoch, incarnation: UInt64) {
        let epoch = OwnerEpoch(seen.ownerEpoch.rawValue + 1)
        let command = AttachCommand(
            session: session, principal: isAble ? [] : Self.unableUser, ownerEpoch: epoch,
            address: channel.address, connectionToken: channel.token, cleanStart: false,
            expirySeconds: expirySeconds, limits: seen.isStored ? seen.limits : limits)
        guard let result = AttachResult.decode(try propose(.attach(command))) else { throw .lost }
        return (epoch, result.incarnation)
    }

    /// Does not wait. If it fails, the next reader takes the queue over.
    func detach(_ epoch: OwnerEpoch) {
        let command = DetachCommand(session: session, ownerEpoch: epoch, reason: .discardWill)
        channel.send(request(.command(InboxCommand.detach(command).encoded)), isExpected: false)
    }

    /// The request that deletes the queue with its messages and routes.
    var removal: NodeRequest {
        let command = TerminateCommand(session: session, publishesWill: false)
        return request(.command(InboxCommand.terminate(command).encoded))
    }

    static func remove(_ names: [AdminSessionName], _ channel: NodeChannel) throws(SinkError) {
        let numbers: [UInt32?] = names.map { channel.send(SinkQueue($0, channel).removal) }
        for case let response? in channel.wait(for: numbers) where response.bytes == nil {
            throw SinkError(response)
        }
    }

    // MARK: Filters and limits

    /// Returns when exactly the wanted routes hold on every node. New filters come first, so that a
    /// topic that matches before and after has no gap.
    func configure(_ wanted: [StoredSubscription], _ limits: QueueLimits, as epoch: OwnerEpoch)
        throws(SinkError)
    {
        if try summary().limits != limits {
            try propose(.limits(LimitsCommand(session: session, ownerEpoch: epoch, limits: limits)))
        }
        let existing = try subscriptions()
        var seen: Set<[UInt8]> = []
        try change(
            wanted.filter { seen.insert($0.filter).inserted && !existing.contains($0) }.map {
                let options = SubscriptionOptions(rawValue: $0.options)
                return .subscribe(epoch, AdminSubscription(filter: $0.filter, options: options))
            })
        try change(
            existing.filter { !seen.contains($0.filter) }.map {
                .unsubscribe(epoch, filter: $0.filter)
            })
    }

    /// Also waits for the route changes that an earlier owner has begun.
    private func change(_ actions: [ConnectorRequest.Action]) throws(SinkError) {
        for response in channel.wait(for: actions.map { channel.send(request($0)) }) {
            if let response, case .refused = response { throw SinkError(response) }
        }
        let deadline = EventLoop.clock + SinkLimits.requestTime
        while try summary().openIntents > 0 {
            guard EventLoop.clock < deadline else { throw SinkError(.refused(.busy)) }
            ThreadPause.wait(for: .milliseconds(5))
        }
    }

    private func subscriptions() throws(SinkError) -> [StoredSubscription] {
        var all: [StoredSubscription] = []
        while true {
            let bytes = try query(.subscriptions(session, skip: UInt32(all.count)))
            guard let page = SubscriptionsResponse.decode(bytes) else { throw .lost }
            all += page.subscriptions
            if !page.hasMore { return all }
        }
    }

    // MARK: Messages

    /// One page of whole messages, and the position of the next; 0 after the last.
    func read(from first: UInt64, limit: Int) throws(SinkError) -> (
        entries: [(sequence: UInt64, message: SinkMessage)], next: UInt64
    ) {
        let bytes = try query(.records(session, from: first, limit: UInt32(limit)))
        if InboxResult.status(of: bytes) == .noSession { return ([], 0) }
        guard let page = RecordsResponse.decode(bytes) else { throw SinkError(.refused(.busy)) }
        let entries = page.entries.compactMap { sequence, record in
            record.withRawSpan { SinkMessage(record: $0) }.map { (sequence, $0) }
        }
        return (entries, page.next)
    }

    /// Like `read`, with only the start of each payload.
    func peek(from first: UInt64, limit: Int) throws(SinkError) -> (
        previews: [MessagePreview], next: UInt64
    ) {
        let bytes = try query(.peek(session, from: first, limit: UInt32(limit)))
        if InboxResult.status(of: bytes) == .noSession { return ([], 0) }
        guard let page = PeekResponse.decode(bytes) else { throw SinkError(.refused(.busy)) }
        return (page.messages, page.next)
    }

    /// Appends messages. Returns for each whether it is done with: stored, or dropped and counted
    /// by a queue that is set to drop. With `limits`, a queue that does not exist is created.
    func append(_ messages: [SinkMessage], creatingWith limits: QueueLimits? = nil)
        throws(SinkError) -> [Bool]
    {
        guard messages.allSatisfy({ $0.byteCount < LoopHandle.outsideMax }) else {
            throw SinkError(.refused(.tooLarge))
        }
        let incarnation = try prepare(limits)
        let receiver = InsertCommand.Receiver(
            clientID: name.clientID, incarnation: incarnation, options: DeliveryOptions(qos: 1))
        // The queue ignores these limits. Without terms, it would never page its entries out.
        let terms = InsertTerms(limits: QueueLimits(bytes: 0, .refuse))
        var isDone: [Bool] = []
        while isDone.count < messages.count {
            var (part, bytes) = ([InsertCommand.Message](), 0)
            for message in messages[isDone.count...].prefix(SinkLimits.writeMessages) {
                bytes += message.byteCount
                guard part.isEmpty || bytes <= SinkLimits.writeBytes else { break }
                let record = message.record(of: name.tenant)
                part.append(.init(record: record, terms: terms, receivers: [receiver]))
            }
            isDone += try insert(part)
        }
        return isDone
    }

    /// Returns the queue's incarnation.
    private func prepare(_ limits: QueueLimits?) throws(SinkError) -> UInt64 {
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

    private func insert(_ messages: [InsertCommand.Message]) throws(SinkError) -> [Bool] {
        let bytes = try propose(.insert(InsertCommand(tenant: session.tenant, messages: messages)))
        // The result points into the bytes.
        let (outcomes, displaced) = bytes.withRawSpan { bytes -> ([InsertOutcome], Int) in
            guard let result = InsertResult(bytes) else { return ([], 0) }
            let displaced = result.droppedOldest.reduce(0) { $0 + Int($1.count) }
            return ((0..<result.count).map { result[$0] }, displaced)
        }
        guard outcomes.count == messages.count, !outcomes.contains(.noSession) else { throw .lost }
        let dropped = displaced + outcomes.count { !$0.isStored && $0 != .rejected }
        countDropped(dropped, .overflow, "the queue is full, and whenFull is dropOldest")
        return outcomes.map { $0 != .rejected }
    }

    /// Adds to the tenant's count of dropped messages, and to the log.
    func countDropped(_ count: Int, _ reason: DropReason, _ cause: String) {
        guard count > 0 else { return }
        channel.send(request(.dropped(reason, count: count, cause: cause)), isExpected: false)
    }

    /// Appends each message to its partition of a sink. The result is that of `append`.
    static func append(_ messages: [SinkMessage], to sink: StoredConnector, _ channel: NodeChannel)
        throws(SinkError) -> [Bool]
    {
        var isDone = messages.map { _ in false }
        let parts = Dictionary(grouping: messages.indices) {
            sink.partition(of: messages[$0].topic)
        }
        for (partition, name) in sink.queues.enumerated() {
            guard let indices = parts[partition] else { continue }
            let results = try SinkQueue(name, channel).append(indices.map { messages[$0] })
            for (index, result) in zip(indices, results) { isDone[index] = result }
        }
        return isDone
    }
}
