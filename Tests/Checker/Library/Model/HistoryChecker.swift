/// Checks a history against the guarantees of MQTT and of Apus, and reports each violation with the
/// events that prove it.
///
/// Pass every event to `receive` in order, then call `close`. Only certain violations are reported:
/// - An operation without a response may or may not have taken effect.
/// - A session may have been replaced by a CONNECT that got no CONNACK.
/// - A message that the broker reports as dropped for a permitted reason is not lost.
///
/// Ordering comes from the order of the events. Times are used only for intervals that are given in
/// seconds.
///
/// Memory grows by about 400 bytes for each message, delivery and connection. The checker performs
/// no I/O.
package struct HistoryChecker {
    /// The index of the current event, from 0.
    var event = -1
    var time: UInt64 = 0
    var bounds = Bounds()
    var report = Report()

    var tenants = NameTable()
    var topics = TopicTable()
    var clientNumbers = NameTable()
    var clients: [Client] = []
    var connectionNumbers: [Int: Int] = [:]
    var connections: [Connection] = []
    var sessions: [Session] = []

    var operations: [Name: Operation] = [:]
    var messages: [Message] = []
    var requests: [Request] = []

    var receipts: [Pair: Receipt] = [:]
    /// For a sending `OrderingKey`, the last message sent. For a receiving one, the newest message
    /// that has arrived.
    var lastMessages: [OrderingKey: Int] = [:]
    /// The messages that had not arrived when a later one did.
    var gaps: [Gap] = []
    /// The drops that the broker reported. The key's `session` holds a client number, or -1 for all
    /// clients.
    var drops: [Pair: (event: Int, reason: String)] = [:]
    /// The messages with the retain flag, by topic.
    var writes: [Int: [Int]] = [:]
    var reads: [Int: RetainedReads] = [:]
    /// The first session that received a message through a shared filter. The key's `session` holds
    /// the filter.
    var groupReceipts: [Pair: Int] = [:]
    var groupRepeats: [GroupRepeat] = []
    /// The event of the first SUBSCRIBE to each shared filter.
    var groupsBegun: [Int: Int] = [:]
    /// The IDs of messages that were already reported as misdelivered. Their acknowledgements are
    /// ignored.
    var strays: Set<String> = []
    /// The first delivery of each will.
    var willDeliveries: [Int: WillDelivery] = [:]

    /// The operation that an ID refers to.
    enum Operation { case message(Int), request(Int) }

    package init() {}

    /// Consumes the next event. Throws if the history contradicts itself. The check cannot continue
    /// after that.
    package mutating func receive(_ next: Event) throws(HistoryError) {
        if report.isSettled { throw HistoryError("an event follows settled") }
        if next.time < time { throw HistoryError("time goes back") }
        event += 1
        time = next.time
        switch next.action {
        case .connect(let connect): try begin(connect, as: next.connection)
        case .connected(let isResumed):
            try attach(try connection(next), isResumed: isResumed)
        case .refused: try refuse(try connection(next))
        case .abort: abort(try connection(next))
        case .closed: end(try connection(next))
        case .disconnect(let id, let keepsWill):
            try disconnect(try attached(next), id, keepsWill: keepsWill)
        case .subscribe(let subscribe): try begin(subscribe, on: try attached(next))
        case .unsubscribe(let id, let filter):
            try unsubscribe(id, filter, on: try attached(next))
        case .publish(let publish): try begin(publish, on: try attached(next))
        case .ok(let id, let qos): try complete(id, .ok, qos: qos, on: next.connection)
        case .fail(let id): try complete(id, .fail, qos: nil, on: next.connection)
        case .unknown(let id): try complete(id, .unknown, qos: nil, on: next.connection)
        case .deliver(let delivery): try deliver(delivery, on: try attached(next))
        case .acknowledge(let id): try acknowledge(id, on: try attached(next))
        case .revoke(let permission): try revoke(permission)
        case .grant(let permission): try grant(permission)
        case .drop(let drop): try note(drop)
        case .bounds(let bounds): self.bounds = bounds
        case .settled: report.isSettled = true
        }
    }

    /// Runs the checks that need the complete history, and returns the report.
    package mutating func close() -> Report {
        checkRegisters()
        checkGroupRepeats()
        checkWillsPublished()
        if report.isSettled { checkLosses() }
        checkGaps()
        return report
    }

    /// Checks a complete history.
    package static func check(
        _ events: some Sequence<Event>
    ) throws(HistoryError) -> Report {
        var checker = HistoryChecker()
        for event in events { try checker.receive(event) }
        return checker.close()
    }

    // MARK: Names

    func connection(_ event: Event) throws(HistoryError) -> Int {
        guard let number = connectionNumbers[event.connection] else {
            throw HistoryError("connection \(event.connection) was never started")
        }
        if connections[number].ended != never {
            throw HistoryError("connection \(event.connection) is already closed")
        }
        return number
    }

    func attached(_ event: Event) throws(HistoryError) -> Int {
        let number = try connection(event)
        if connections[number].attached == never {
            throw HistoryError("connection \(event.connection) has had no CONNACK")
        }
        return number
    }

    mutating func client(_ name: String, tenant: String) -> Int {
        let tenant = tenants.number(tenant)
        let client = clientNumbers.number(name, of: tenant)
        if client == clients.count { clients.append(Client(tenant: tenant, name: name)) }
        return client
    }

    mutating func add(_ operation: Operation, _ id: String) throws(HistoryError) {
        let name = Name(owner: 0, text: id)
        if operations.updateValue(operation, forKey: name) != nil {
            throw HistoryError("id \(id) is used twice")
        }
    }

    mutating func add(_ request: Request, _ id: String) throws(HistoryError) {
        try add(.request(requests.count), id)
        requests.append(request)
    }

    func message(_ id: String) -> Int? {
        guard case .message(let message) = operations[Name(owner: 0, text: id)] else { return nil }
        return message
    }

    func name(session: Int) -> String { clients[sessions[session].client].name }
}
