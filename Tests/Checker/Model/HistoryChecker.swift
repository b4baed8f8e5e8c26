/// Compares a history with what MQTT and the promises of Apus allow, and proves what is not.
///
/// Feed it every event in order, then close it. It judges only what is certain: an operation
/// without an answer may have happened or not, a session may have been replaced by a CONNECT that
/// nobody answered, and what the broker says it dropped for a permitted reason is not lost. Order
/// is that of the events; times only decide about intervals that are given in seconds.
///
/// Memory grows with messages, deliveries and connections: some 400 bytes for each. Pure.
package struct HistoryChecker {
    /// Number of the current event, from 0.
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
    /// By lane of sending: the last message. By lane of arrival: the latest message that arrived.
    var lastMessages: [Lane: Int] = [:]
    /// Messages that were overtaken before they arrived.
    var gaps: [Gap] = []
    /// Entries of the drop ledger; the session is the number of a client, or -1 for all.
    var drops: [Pair: (event: Int, reason: String)] = [:]
    /// By topic, the messages with the retain flag.
    var writes: [Int: [Int]] = [:]
    var reads: [Int: RetainedReads] = [:]
    /// By shared filter (as session) and message: the first session that got it.
    var groupReceipts: [Pair: Int] = [:]
    var groupRepeats: [GroupRepeat] = []
    /// By shared filter: its first SUBSCRIBE.
    var groupsBegun: [Int: Int] = [:]
    /// Messages that came where they never should have, and are acknowledged there all the same.
    var strays: Set<String> = []
    /// By will: the event of its first delivery.
    var willDeliveries: [Int: WillDelivery] = [:]

    /// What an id stands for.
    enum Operation { case message(Int), request(Int) }

    package init() {}

    /// Takes the next event. An error says that the history contradicts itself; then it ends.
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

    /// Judges what only the end of a history can show.
    package mutating func close() -> Report {
        judgeRegisters()
        judgeGroupRepeats()
        judgeWillsPublished()
        if report.isSettled { judgeLosses() }
        judgeGaps()
        return report
    }

    /// All at once.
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
