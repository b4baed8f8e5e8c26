import Base
import Inbox
import MQTT
import Testing

@Suite("Withdrawing queued messages")
struct WithdrawalTests {
    private let pair = ReplicaPair()
    private let limits = QueueLimits(messagesMax: 100_000, bytesMax: 0, policy: .backpressure)

    private var now: WallTime { WallTime(milliseconds: pair.leader.now) }

    private func offline(_ name: String) throws -> TestClient {
        var client = TestClient(name)
        try pair.connect(&client, limits: limits)
        pair.disconnect(client)
        return client
    }

    /// Message N has the topic t/D/N, where D is its last digit.
    private func insert(
        _ numbers: Range<Int>, to clients: [TestClient], size: Int = 0, qos: UInt8 = 1
    ) {
        let fields = MessageRecordFields(
            qos: .atLeastOnce, retain: false, expirySeconds: nil, publishedAt: now,
            publisherHash: 1)
        let (none, payload) = ([UInt8](), [UInt8](repeating: 7, count: size))
        let messages = numbers.map { number in
            let topic = Array("t/\(number % 10)/\(number)".utf8)
            var writer = ByteWriter()
            MessageRecordEncoding(
                fields, tenantSize: 0, clientIDSize: 0, topicSize: topic.count, propertiesSize: 0,
                payloadSize: size
            ).write(
                into: &writer, tenant: none.span.bytes, clientID: none.span.bytes,
                topic: topic.span.bytes, properties: none.span.bytes, payload: payload.span.bytes)
            return InsertCommand.Message(
                record: writer.array, expirySeconds: nil, terms: InsertTerms(limits: limits),
                receivers: clients.map { $0.receiver(qos: qos) })
        }
        for start in stride(from: 0, to: messages.count, by: 500) {
            let batch = Array(messages.dropFirst(start).prefix(500))
            pair.apply(.insert(InsertCommand(tenant: InboxHarness.tenant, messages: batch)))
        }
    }

    private func query(_ filter: String) -> WithdrawalQuery {
        WithdrawalQuery(
            tenant: InboxHarness.tenant, filter: Array(filter.utf8), clientID: [],
            before: now)
    }

    private func search(_ query: WithdrawalQuery) throws -> WithdrawalPage {
        let ticket = pair.leader.ask(.withdrawals(query))
        return try #require(pair.leader.responses[ticket].flatMap(WithdrawalPage.decode))
    }

    private func remove(_ page: WithdrawalPage) throws -> WithdrawResult {
        try #require(WithdrawResult.decode(pair.apply(.withdraw(page.command))))
    }

    private func purge(_ first: WithdrawalQuery) throws -> WithdrawalCounts {
        var (query, counts) = (first, WithdrawalCounts())
        while true {
            let page = try search(query)
            let result = try remove(page)
            #expect(!result.isStale)
            counts.add(page.removed(by: result))
            guard let next = page.next else { return counts }
            query.position = next
        }
    }

    private func drain(_ client: TestClient) throws -> [Int] {
        var client = client
        try pair.connect(&client, limits: limits)
        defer { pair.expectSame(client) }
        return try pair.drainEntries(client).map { entry in
            let topic = entry.record.withRawSpan { try? MessageRecordView.decode($0).topic.range }
            let text = String(decoding: entry.record[try #require(topic)], as: UTF8.self)
            return try #require(Int(text.dropFirst(4)))
        }
    }

    @Test(
        "the other messages stay in order, in short and paged queues, and on every replica",
        arguments: [(5, 1, 0), (30, 4, 0), (3_000, 1, 0), (3_000, 3, 300), (40, 3, 200_000)])
    func others(count: Int, clientCount: Int, size: Int) throws {
        let clients = try (0..<clientCount).map { try offline("device-\($0)") }
        insert(0..<count, to: clients, size: size)
        var kept = Array(0..<count)
        // Neighbours of earlier gaps, and the head of the queue, go in later rounds.
        for digit in [3, 4, 0] {
            let counts = try purge(query("t/\(digit)/#"))
            #expect(counts.sessions == clientCount)
            #expect(counts.messages == clientCount * kept.count { $0 % 10 == digit })
            kept.removeAll { $0 % 10 == digit }
            for client in clients { pair.expectSame(client) }
            pair.follower = pair.leader.rebuilt()
        }
        insert(count..<count + 70, to: clients)
        #expect(pair.leader.show(clients[0])?.queuedMessages == UInt32(kept.count + 70))
        for client in clients { #expect(try drain(client) == kept + (count..<count + 70)) }
        #expect(pair.leader.machine.queueTotals.bytes == 0)
        #expect(pair.leader.machine.metrics.bodies == 0)
    }

    @Test("a whole long queue goes with its rows, and a later message stays")
    func everything() throws {
        let clients = [try offline("anna"), try offline("ben")]
        let rowCount = pair.leader.store.count
        insert(0..<3_000, to: clients, size: 300)
        let all = query("#")
        pair.pass(seconds: 1)
        insert(3_000..<3_001, to: clients)
        #expect(try purge(all).messages == 6_000)
        for client in clients { #expect(try drain(client) == [3_000]) }
        #expect(pair.leader.store.count <= rowCount + clients.count)
    }

    @Test("a repeated command removes nothing more", arguments: [20, 1_500])
    func repeated(count: Int) throws {
        let client = try offline("anna")
        insert(0..<count, to: [client])
        let page = try search(query("t/9/#"))
        #expect(try page.removed(by: remove(page)).messages == count / 10)
        #expect(try page.removed(by: remove(page)).messages == 0)
        #expect(try drain(client) == (0..<count).filter { $0 % 10 != 9 })
    }

    @Test("a connected client keeps one window of QoS 2 messages, also if that has moved since")
    func window() throws {
        var client = TestClient("anna")
        try client.connect(pair.leader, limits: limits, sendWindow: 2)
        pair.follower = pair.leader.rebuilt()
        insert(0..<6, to: [client], qos: 2)
        let page = try search(query("#"))
        let item = AcknowledgeCommand.Item(
            clientID: client.clientID, ownerEpoch: client.epoch,
            entries: [.init(sequence: 1, kind: .acknowledged)])
        pair.apply(.acknowledge(AcknowledgeCommand(tenant: InboxHarness.tenant, items: [item])))
        let counts = page.removed(by: try remove(page))
        #expect((counts.messages, counts.inFlight) == (3, 2))
        pair.disconnect(client)
        #expect(try drain(client) == [1, 2])
    }

    @Test("a message stays if its client may have been sent it, also since the search")
    func inFlight() throws {
        var client = try offline("anna")
        insert(0..<3, to: [client])
        let page = try search(query("#"))
        try pair.connect(&client, limits: limits)
        client.credit(pair.leader, messages: 1)
        let sent = try #require(pair.leader.takePushes().last).sequence
        #expect(try remove(page).isStale)
        pair.disconnect(client, sentThrough: sent)
        let counts = try purge(query("#"))
        #expect((counts.messages, counts.inFlight) == (2, 1))
        #expect(try drain(client) == [0])
    }
}
