import Base
import Inbox
import KV
import MQTT
import Testing

@Suite("A stream's partition")
final class StreamTests {
    private static let layout = StreamLayout(name: "s", number: 1, keyLevel: 1, partitions: 1)
    private let name = layout.partition(0, of: InboxHarness.tenant)
    private var host = InboxHarness()

    private func define(generation: UInt64 = 1, seconds: UInt64 = 1_600, bytes: UInt64 = 64 << 10) {
        var command = DefineStreamCommand(name, generation: generation)
        (command.ageMilliseconds, command.bytes) = (seconds * 1_000, bytes)
        host.apply(.defineStream(command))
    }

    /// Message n has the topic `d/(n mod 10)`.
    private func append(_ numbers: ClosedRange<Int>, source: OutboxSource? = nil) {
        let incarnation = host.responses[host.ask(.show(name))].flatMap {
            SessionSummary.decode($0)
        }?.incarnation
        let receiver = InsertCommand.Receiver(
            clientID: name.clientID, incarnation: incarnation ?? 0,
            options: DeliveryOptions(qos: 1, queuesQoS0: true),
            subscriptionIDs: [])
        for number in numbers { host.apply(insert(number, to: receiver, source: source)) }
    }

    private func insert(
        _ number: Int, to receiver: InsertCommand.Receiver, source: OutboxSource? = nil
    ) -> InboxCommand {
        let fields = MessageRecordFields(
            qos: .atLeastOnce, retain: false, expirySeconds: nil, publishedAt: now, publisherHash: 1
        )
        let topic = Array("d/\(number % 10)".utf8)
        let none = [UInt8]()
        var writer = ByteWriter()
        MessageRecordEncoding(
            fields, tenantSize: 0, clientIDSize: 0, topicSize: topic.count, propertiesSize: 0,
            payloadSize: 0
        ).write(
            into: &writer, tenant: none.span.bytes, clientID: none.span.bytes,
            topic: topic.span.bytes,
            properties: none.span.bytes, payload: none.span.bytes)
        return .insert(
            InsertCommand(
                tenant: InboxHarness.tenant,
                messages: [
                    .init(
                        record: writer.array, expirySeconds: nil, source: source, terms: nil,
                        receivers: [receiver])
                ]))
    }

    private var now: WallTime { WallTime(milliseconds: host.now) }
    private var state: PartitionState? {
        host.responses[host.ask(.streamState(name))].flatMap(PartitionState.decode)
    }

    private func cursor(_ start: StreamStart) throws -> StreamCursor {
        try #require(StreamCursor(Self.layout, at: start, ends: [state?.end ?? 0]))
    }

    /// The offsets from `start` to the end. One that follows a gap is negative.
    private func read(_ start: StreamStart, _ filter: String = "#") throws -> [Int] {
        var reader = StreamReader(
            try cursor(start), tenant: InboxHarness.tenant, filter: Array(filter.utf8))
        var offsets: [Int] = []
        for _ in 0..<1_000 {
            guard let query = reader.nextRead(messagesMax: 7, now: now) else { return offsets }
            let page = try #require(
                host.responses[host.ask(.streamRead(query))].flatMap(StreamPage.decode))
            reader.receive(page) {
                offsets.append(Int($0.offset) * ($0.followsGap ? -1 : 1))
                return .taken
            }
        }
        Issue.record("the reader does not reach the end")
        return offsets
    }

    @Test("every start finds its messages, with and without the index", arguments: [false, true])
    func starts(isRebuilt: Bool) throws {
        define()
        append(1...250)
        host.pass(seconds: 10)
        append(251...500)
        if isRebuilt {
            host = host.rebuilt()
            host.lead()
            #expect(host.loadedRows < 100)
        }
        for (filter, all) in [
            ("#", Array(1...500)), ("d/3", Array(stride(from: 3, to: 500, by: 10))), ("+/x", []),
        ] {
            #expect(try read(.earliest, filter) == all)
            #expect(try read(.latest, filter) == [])
            #expect(try read(.since(now), filter) == all.filter { $0 > 250 })
            #expect(try read(.last(20), filter) == Array(all.suffix(20)))
            #expect(try read(.after([0: 123]), filter) == all.filter { $0 > 123 })
        }
    }

    private func erase(_ offsets: [Int]) -> UInt64? {
        let items = offsets.map {
            EraseStreamCommand.Item(
                offset: UInt64($0), topic: ErasedTopic(Array("d/\($0 % 10)".utf8)))
        }
        return NumberResult.decode(host.apply(.eraseStream(EraseStreamCommand(name, items))))?
            .number
    }

    private var storedRecords: Int {
        host.store.values.count { $0.firstRange(of: Array("d/".utf8)) != nil }
    }

    @Test(
        "an erased message is in no row, and is a gap only for readers that match it",
        arguments: [false, true])
    func erasing(isRebuilt: Bool) throws {
        define()
        append(1...200)
        let erased = Array(stride(from: 3, to: 200, by: 10))
        #expect(erase(erased + [999]) == 20)
        #expect(erase(erased) == 0)
        append(201...202)
        if isRebuilt {
            host = host.rebuilt()
            host.lead()
        }
        #expect(state?.messages == 182 && storedRecords == 182 && state?.erasedEnd == 194)
        let all = try read(.after([0: 1]))
        #expect(all.map(abs) == (2...202).filter { !erased.contains($0) })
        #expect(all.contains { $0 < 0 })
        #expect(try read(.after([0: 1]), "+/4") == Array(stride(from: 4, to: 200, by: 10)))
    }

    @Test("a purge deletes its rows, also those in a segment that stays")
    func purgeDeletesRows() {
        define(bytes: 1 << 20)
        append(1...100)
        host.apply(.purgeStream(PurgeStreamCommand(name, before: 41, wall: 0)))
        host = host.rebuilt()
        host.lead()
        #expect(state?.messages == 60 && storedRecords == 60)
    }

    @Test("trimming by size keeps the limit, frees the rows and reports a gap")
    func size() throws {
        define()
        append(1...5_000)
        host.pass(seconds: 1)
        let state = try #require(state)
        let first = Int(state.first)
        #expect((64 << 10...74 << 10).contains(state.bytes))
        #expect(host.store.count < 2 * state.messages)
        #expect(try read(.earliest) == Array(first...5_000))
        #expect(try read(.after([0: state.first - 1])).first == first)
        #expect(try read(.after([0: state.first - 2])) == [-first] + (first + 1...5_000))
        #expect(try read(.since(now)) == [])
        #expect(try read(.since(WallTime(milliseconds: 1))).first == -first)
    }

    @Test("a message is hidden at its age, and an idle partition deletes it")
    func age() throws {
        define()
        let rows = host.store.count
        append(1...3)
        host.pass(seconds: 10)
        append(4...5)
        host.pass(seconds: 1_589)
        #expect(try read(.earliest) == [1, 2, 3, 4, 5])
        host.pass(seconds: 1)
        #expect(try read(.earliest) == [4, 5])
        #expect(try read(.after([0: 1])) == [-4, 5])
        host.pass(seconds: 10)
        #expect(host.store.count == rows)
    }

    @Test("a purge and a recovery leave reported gaps")
    func holes() throws {
        define()
        append(1...5)
        host.apply(.purgeStream(PurgeStreamCommand(name, before: 4, wall: host.now)))
        host.term += RecoveryLimits.termLeap
        host.lead()
        append(6...6)
        #expect(try read(.after([0: 1])) == [-4, 5, -(1 << 48)])
    }

    @Test("a repeated QoS 2 message is appended once")
    func duplicates() throws {
        define()
        append(1...2, source: OutboxSource(identity: 1, origin: 1, sequence: 1))
        #expect(try read(.earliest) == [1])
    }

    @Test("a partition continues in the new half of a split")
    func split() throws {
        define()
        append(1...200)
        host = try host.split(before: name)
        host.lead()
        append(201...300)
        #expect(try read(.earliest, "d/0") == Array(stride(from: 10, through: 300, by: 10)))
    }

    @Test("a tail waits for the next message, and names its key")
    func tail() {
        define()
        let ticket = host.ask(
            .streamTail(StreamTail(name, offset: 1, worker: InboxHarness.home, serial: 1)))
        #expect(host.responses[ticket] == nil)
        append(7...7)
        let news = host.responses[ticket].flatMap(StreamUpdate.decode)
        #expect(news?.end == 2)
        #expect(news?.tags == [Self.layout.onlyKey(of: Array("d/7/#".utf8))?.tag ?? 0])
    }

    @Test("a deleted partition refuses a late definition, and leaves no row")
    func deletion() {
        define()
        append(1...200)
        define(generation: .max, seconds: 0, bytes: 0)
        host.pass(seconds: 1)
        define(generation: 3)
        #expect(state == nil)
        host.pass(seconds: 2 * 86_400)
        #expect(host.store.isEmpty)
    }

    @Test(
        "dropOldest keeps fed messages, and as many others as without them",
        arguments: [
            QueueLimits(messagesMax: 4, bytesMax: 0, policy: .dropOldest),
            QueueLimits(messagesMax: 0, bytesMax: 12, policy: .dropOldest),
        ])
    func fedMessagesStay(limits: QueueLimits) throws {
        define()
        var client = TestClient("reader")
        try client.connect(host, limits: limits)
        let replay = StoredReplay(StoredSubscription(filter: [1], options: 1), try cursor(.latest))
        let page = FeedCommand.Action.advance(
            from: replay.cursor, insert: insert(1, to: client.receiver()).encoded)
        for action in [.open, page] {
            host.apply(.feed(FeedCommand(client.session, client.epoch, replay, action)))
        }
        for replica in [host.rebuilt(isLeader: true), host] {
            for number in 100..<300 { replica.insert("\(number)", to: [client.receiver()]) }
            #expect(replica.show(client)?.queuedMessages == 5)
            client.acknowledge(replica, [1, 198, 199, 200, 201])
            #expect(replica.show(client)?.queuedMessages == 0)
        }
    }

    @Test("a repeated feed queues nothing, and a repeated subscription keeps the cursor")
    func feed() throws {
        define()
        append(1...1)
        var client = TestClient("reader")
        try client.connect(host)
        let (old, new) = (try cursor(.earliest), try cursor(.latest))
        let page = FeedCommand.Action.advance(
            from: old, insert: insert(1, to: client.receiver()).encoded)
        let results = [(old, .open), (new, page), (new, page), (old, .open)].map { cursor, action in
            let replay = StoredReplay(StoredSubscription(filter: [1], options: 1), cursor)
            return FeedResult.decode(
                host.apply(.feed(FeedCommand(client.session, client.epoch, replay, action))))?
                .cursor
        }
        #expect(results == [old, new, new, new])
        #expect(host.show(client)?.queuedMessages == 1)
    }
}
