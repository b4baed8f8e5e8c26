import Base
import Inbox
import KV
import Testing

@Suite("Paged queues")
struct PagingTests {
    private let pair = ReplicaPair()
    private let limits = QueueLimits(messagesMax: 100_000, bytesMax: 0, policy: .backpressure)

    private func offline(_ name: String, _ limits: QueueLimits) throws -> TestClient {
        var client = TestClient(name)
        try pair.connect(&client, limits: limits)
        pair.disconnect(client)
        return client
    }

    @Test("memory does not grow with the backlog of sessions that share their messages")
    func constantMemory() throws {
        var clients = [try offline("anna", limits), try offline("ben", limits)]
        pair.insert(0..<1_000, to: clients, limits: limits)
        let before = pair.leader.machine.metrics
        for start in stride(from: 1_000, to: 4_000, by: 1_000) {
            pair.insert(start..<start + 1_000, to: clients, limits: limits)
        }
        let after = pair.leader.machine.metrics
        #expect(after.queueBytes == before.queueBytes && after.bodies == before.bodies)
        #expect(pair.leader.rebuilt().machine.metrics.queueBytes <= before.queueBytes * 2)
        #expect(pair.leader.show(clients[0])?.queuedMessages == 4_000)
        for index in clients.indices {
            pair.expectSame(clients[index])
            try pair.connect(&clients[index], limits: limits)
            #expect(pair.drain(clients[index]) == Array(0..<4_000))
            pair.expectSame(clients[index])
        }
        #expect(pair.leader.store.count == 4)
    }

    @Test("offline queues keep no index, and packing them changes no row", arguments: 0..<6)
    func parked(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var clients = try (0..<4).map { try offline("device-\($0)", limits) }
        var sent = 0
        func insert(_ count: Int, size: Int = 0, expiry: UInt32? = nil) {
            pair.insert(
                sent..<sent + count, to: clients, limits: limits, size: size, expiry: expiry)
            sent += count
            for client in clients { pair.expectSame(client) }
            pair.follower = pair.leader.rebuilt()
        }
        for _ in 0..<4 { insert(10 + random.below(150), size: random.below(500)) }
        // Only the largest queue has an object.
        #expect(pair.leader.machine.metrics.queues == 1)
        #expect(pair.leader.machine.metrics.queueBytes == 0)
        #expect(pair.leader.show(clients[2])?.queuedMessages == UInt32(sent))
        if seed % 3 == 1 { insert(3, size: 200_000) }
        if seed % 3 == 2 { insert(1, expiry: 3_600) }
        insert(300)
        for index in clients.indices {
            try pair.connect(&clients[index], limits: limits)
            #expect(pair.drain(clients[index]) == Array(0..<sent))
        }
        #expect(pair.leader.machine.queueTotals.bytes == 0)
        #expect(pair.leader.machine.holdings.allSatisfy { $0.amounts.indexBytes == 0 })
    }

    @Test("a message expires behind the messages of a parked queue")
    func expiryWhileParked() throws {
        let clients = [try offline("anna", limits), try offline("ben", limits)]
        pair.insert(0..<20, to: clients, limits: limits)
        pair.insert(20..<25, to: clients, limits: limits, expiry: 5)
        pair.pass(seconds: 7)
        #expect(clients.map { pair.leader.show($0)?.queuedMessages } == [20, 20])
    }

    private func fleet(_ count: Int) throws -> [TestClient] {
        try (0..<count).map { try offline("device-\($0)", limits) }
    }

    private var indexBytes: Int {
        pair.leader.machine.holdings.reduce(0) { $0 + $1.amounts.indexBytes }
    }

    @Test(
        "expiring messages take constant memory, and leave no row", arguments: [0, 600, 3_000],
        [false, true])
    func expiringMemory(size: Int, isShared: Bool) throws {
        let clients = try fleet(6)
        func insert(_ numbers: Range<Int>) {
            for receivers in isShared ? [clients] : clients.map({ [$0] }) {
                pair.insert(numbers, to: receivers, limits: limits, size: size, expiry: 60)
            }
        }
        insert(0..<20)
        insert(20..<150)
        #expect(indexBytes < 3_000)
        #expect(pair.leader.machine.metrics.queueBytes == 0)
        pair.follower = pair.leader.rebuilt()
        insert(150..<600)
        for client in clients { pair.expectSame(client) }
        pair.pass(seconds: 61)
        #expect(pair.leader.takeDrops().reduce(0) { $0 + $1.count } == 6 * 600)
        #expect(pair.leader.store.count == 6 * 2 && indexBytes == 0)
        #expect(pair.leader.store == pair.follower.store)
    }

    @Test("messages that expire among lasting ones leave no index", arguments: [0, 600])
    func gaps(size: Int) throws {
        var clients = try fleet(6)
        var lasting: [Int] = []
        for start in stride(from: 0, to: 900, by: 30) {
            pair.insert(start..<start + 7, to: clients, limits: limits, size: size)
            pair.insert(start + 7..<start + 30, to: clients, limits: limits, size: size, expiry: 2)
            lasting += start..<start + 7
            pair.pass(seconds: 3)
            #expect(pair.leader.machine.metrics.queueBytes == 0)
            pair.expectSame(clients[0])
            if start % 90 == 0 { pair.follower = pair.leader.rebuilt() }
        }
        #expect(pair.leader.show(clients[1])?.queuedMessages ?? .max < 512)
        pair.insert(900..<901, to: clients, limits: limits, size: size)
        try pair.connect(&clients[0], limits: limits)
        #expect(pair.drain(clients[0]).filter { $0 % 30 < 7 } == lasting + [900])
        pair.expectSame(clients[0])
    }

    @Test(
        "expired messages displace no new one",
        arguments: [QueuePolicy.backpressure, .dropNewest, .reject], [0, 40_000])
    func sweep(policy: QueuePolicy, size: Int) throws {
        let limits = QueueLimits(messagesMax: 1_000, bytesMax: 0, policy: policy)
        var client = try offline("vehicle", limits)
        pair.insert(0..<300, to: [client], limits: limits, size: size)
        pair.insert(300..<1_000, to: [client], limits: limits, size: size, expiry: 2)
        pair.pass(seconds: 15)
        // One command, so no message can wait for the sweep.
        pair.insert(1_000..<1_700, to: [client], limits: limits)
        #expect(pair.leader.show(client)?.queuedMessages == 1_000)
        #expect(pair.leader.machine.metrics.queueBytes <= (size == 0 ? 0 : 300 * 32))
        pair.expectSame(client)
        pair.insert(1_700..<1_710, to: [client], limits: limits)
        try pair.connect(&client, limits: limits)
        #expect(pair.drain(client) == Array(0..<300) + Array(1_000..<1_700))
        #expect(pair.leader.store.count == 2)
    }

    @Test("an expiring broadcast reads no queue that has room", arguments: [511, 800, 990])
    func noSweepWithRoom(lasting: Int) throws {
        let limits = QueueLimits(messagesMax: 1_000, bytesMax: 0, policy: .backpressure)
        let client = try offline("vehicle", limits)
        pair.insert(0..<lasting, to: [client], limits: limits)
        for number in lasting..<lasting + 8 {
            pair.insert(number..<number + 1, to: [client], limits: limits, expiry: 2)
            pair.pass(seconds: 3)
        }
        // A sweep would have removed the expired messages.
        #expect(pair.leader.show(client)?.queuedMessages == UInt32(lasting + 8))
        pair.expectSame(client)
    }

    @Test("messages that wait for the pause between two sweeps displace no new one")
    func pauseOfSweeps() throws {
        let limits = QueueLimits(messagesMax: 21_000, bytesMax: 0, policy: .backpressure)
        var client = try offline("vehicle", limits)
        for start in stride(from: 0, to: 21_000, by: 1_000) {
            let expiry: UInt32? = start == 20_000 ? 1 : nil
            pair.insert(start..<start + 1_000, to: [client], limits: limits, expiry: expiry)
        }
        pair.pass(seconds: 1)
        pair.insert(21_000..<22_000, to: [client], limits: limits)
        try pair.connect(&client, limits: limits)
        #expect(pair.drain(client).suffix(1_000) == Array(21_000..<22_000)[...])
    }

    @Test("a repeated pageIn brings no expired message back")
    func stalePageIn() throws {
        let client = try offline("anna", limits)
        pair.insert(0..<20, to: [client], limits: limits)
        pair.insert(20..<25, to: [client], limits: limits, expiry: 5)
        pair.insert(25..<30, to: [client], limits: limits)
        pair.leader.pass(seconds: 7)
        let sent = try #require(pair.leader.take(.inboxCommand).first)
        let message = try #require(sent.body.withUnsafeBytes { LeaderCommandMessage.decode($0) })
        pair.leader.apply(bytes: message.command)
        let rows = pair.leader.store
        pair.leader.apply(bytes: message.command)
        #expect(pair.leader.store == rows && pair.leader.show(client)?.queuedMessages == 25)
    }

    @Test("a queue is parked again while its messages expire one after the other")
    func expiresInTurn() throws {
        let clients = try fleet(3)
        for number in 0..<100 {
            pair.insert(number..<number + 1, to: clients, limits: limits, expiry: 40)
            pair.pass(seconds: 1)
            guard number > 40 else { continue }
            #expect(pair.leader.machine.metrics.queueBytes == 0)
            #expect((39...45).contains(pair.leader.show(clients[1])?.queuedMessages ?? 0))
        }
        for client in clients { pair.expectSame(client) }
    }

    @Test("a short queue whose messages expire within seconds is never scanned")
    func expiresSoon() throws {
        let clients = try fleet(3)
        pair.leader.holdsReads = true
        for number in 0..<40 {
            pair.insert(number..<number + 1, to: clients, limits: limits, expiry: 12)
            pair.pass(seconds: 1)
        }
        // Only the topics of expired messages are read, for the log.
        #expect(pair.leader.reads.allSatisfy { $0.deletedValues != nil })
        #expect((11...12).contains(pair.leader.show(clients[1])?.queuedMessages ?? 0))
    }

    @Test("few queues are scanned at a time, and a new leader scans the rest")
    func scansResume() throws {
        let clients = try fleet(20)
        pair.insert(0..<40, to: clients, limits: limits, expiry: 5)
        pair.leader.holdsReads = true
        pair.pass(seconds: 6)
        #expect(pair.leader.reads.count == 4)
        let next = ReplicaPair(leader: pair.leader.rebuilt())
        next.follower = pair.follower
        next.leader.lead()
        next.commitLeaderCommands()
        #expect(next.leader.machine.queueTotals.messages == 0)
    }

    @Test("queues that share different messages each deliver their own", arguments: 0..<4)
    func mixedAudiences(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var clients = try fleet(4)
        var expected = clients.map { _ in [Int]() }
        for number in 0..<400 {
            let chosen = clients.indices.filter { $0 == number % 4 || random.chance(percent: 70) }
            let expires = number < 100 && random.chance(percent: 30)
            pair.insert(
                number..<number + 1, to: chosen.map { clients[$0] }, limits: limits,
                size: random.below(5_000), expiry: expires ? 5 : nil)
            for index in chosen where !expires { expected[index].append(number) }
            if number % 70 == 0 { pair.follower = pair.leader.rebuilt() }
        }
        pair.pass(seconds: 6)
        for index in clients.indices {
            pair.expectSame(clients[index])
            try pair.connect(&clients[index], limits: limits)
            #expect(pair.drain(clients[index]) == expected[index])
        }
        #expect(pair.leader.machine.metrics.bodies == 0 && indexBytes == 0)
    }

    @Test("in version 5, a message that expires keeps its queue's index in memory")
    func expiryInVersionFive() throws {
        let anna = try offline("anna", limits)
        for host in [pair.leader, pair.follower] { host.version = .definitions }
        pair.insert(0..<20, to: [anna], limits: limits)
        pair.insert(20..<21, to: [anna], limits: limits, expiry: 5)
        #expect(pair.leader.machine.describe(anna.session)?.contains("paged") == false)
    }

    @Test("a large message stays one shared body while its entries are paged")
    func sharedBodies() throws {
        let limits = QueueLimits(messagesMax: 16, bytesMax: 0, policy: .backpressure)
        var clients = [try offline("anna", limits), try offline("ben", limits)]
        pair.insert(0..<12, to: clients, limits: limits, size: 150_000)
        #expect(pair.leader.store.values.count { $0.count > 150_000 } == 12)
        for index in clients.indices {
            try pair.connect(&clients[index], limits: limits)
            #expect(pair.drain(clients[index]) == Array(0..<12))
        }
        #expect(pair.leader.machine.metrics.bodies == 0 && pair.leader.store.count == 4)
    }

    @Test("a queue stops paging while messages keep arriving")
    func catchesUp() throws {
        let limits = QueueLimits(messagesMax: 2_000, bytesMax: 0, policy: .backpressure)
        var anna = try offline("anna", limits)
        pair.insert(0..<1_500, to: [anna], limits: limits)
        try pair.connect(&anna, limits: limits)
        var sent = 1_500
        let received = pair.drain(anna) { [anna] in
            guard sent < 2_000 else { return }
            pair.insert(sent..<sent + 10, to: [anna], limits: limits)
            sent += 10
            pair.expectSame(anna)
        }
        #expect(received == Array(0..<2_000))
    }

    @Test("a session that goes offline releases the memory of its backlog")
    func pagesOut() throws {
        var anna = TestClient("anna")
        try pair.connect(&anna, limits: limits)
        pair.insert(0..<3_000, to: [anna], limits: limits)
        let before = pair.leader.machine.metrics.queueBytes
        pair.disconnect(anna, sentThrough: 10)
        #expect(pair.leader.machine.metrics.queueBytes < before / 8)
        pair.expectSame(anna)
        try pair.connect(&anna, limits: limits)
        #expect(pair.drain(anna) == Array(0..<3_000))
    }

    @Test("a start skips most rows of a long queue, and then delivers all", arguments: [0, 3_000])
    func skipsRows(size: Int) throws {
        var anna = try offline("anna", limits)
        pair.insert(0..<1_300, to: [anna], limits: limits, size: size)
        let restarted = ReplicaPair(leader: pair.leader.rebuilt(isLeader: true))
        #expect(restarted.leader.loadedRows < 550)
        #expect(
            restarted.leader.machine.holdings.map(\.amounts)
                == pair.leader.machine.holdings.map(\.amounts))
        restarted.leader.lead()
        try restarted.connect(&anna, limits: limits)
        #expect(restarted.drain(anna) == Array(0..<1_300))
        #expect(restarted.leader.store.count == 2)
    }

    @Test("a replica that restarts within a block writes the same summaries as the others")
    func sameSummaries() throws {
        var anna = TestClient("anna")
        try pair.connect(&anna, limits: limits)
        pair.insert(0..<900, to: [anna], limits: limits)
        pair.disconnect(anna)
        pair.follower = pair.leader.rebuilt()
        pair.insert(900..<1_100, to: [anna], limits: limits)
        pair.expectSame(anna)
        // The meta and counters rows, and the blocks from 256, 512 and 768.
        #expect(pair.leader.store.count == 1_100 + 5)
    }

    @Test("no summary is written before the cluster version allows it")
    func noSummaries() throws {
        let anna = try offline("anna", limits)
        for host in [pair.leader, pair.follower] { host.version = .legacy }
        pair.insert(0..<900, to: [anna], limits: limits)
        #expect(pair.leader.store.count == 900 + 2)
        pair.follower = pair.leader.rebuilt()
        pair.leader.version = pair.follower.version
        pair.insert(900..<1_100, to: [anna], limits: limits)
        pair.expectSame(anna)
    }

    @Test("paged messages expire")
    func expire() throws {
        let anna = try offline("anna", limits)
        pair.insert(0..<2_500, to: [anna], limits: limits, expiry: 5)
        pair.insert(2_500..<2_501, to: [anna], limits: limits)
        pair.pass(seconds: 10)
        #expect(pair.leader.show(anna)?.queuedMessages == 1)
        #expect(pair.leader.takeDrops().reduce(0) { $0 + $1.count } == 2_500)
        pair.expectSame(anna)
    }

    @Test("dropOldest keeps the newest messages of a paged queue")
    func dropsOldest() throws {
        let limits = QueueLimits(messagesMax: 100_000, bytesMax: 4_000, policy: .dropOldest)
        var anna = try offline("anna", limits)
        pair.insert(1_000..<4_000, to: [anna], limits: limits)
        pair.expectSame(anna)
        try pair.connect(&anna, limits: limits)
        #expect(pair.drain(anna) == Array(3_000..<4_000))
    }

    @Test(
        "denied messages fill only spare room, and leave the whole limit to the others",
        arguments: [QueuePolicy.backpressure, .dropOldest], [6, 600])
    func denied(policy: QueuePolicy, limit: Int) throws {
        let limits = QueueLimits(messagesMax: UInt32(limit), bytesMax: 0, policy: policy)
        let terms = InsertTerms(limits: limits, isAwaited: true)
        var anna = try offline("anna", limits)
        // The range's largest queue is never packed.
        let unlimited = QueueLimits(messagesMax: 0, bytesMax: 0, policy: .dropNewest)
        pair.insert(0..<100, to: [try offline("ben", unlimited)], limits: unlimited, size: 2_000)
        func insert(_ numbers: Range<Int>, isDenied: Bool) -> [InsertOutcome] {
            var receiver = anna.receiver()
            if isDenied { receiver.options.rawValue |= 0xA0 }
            let messages = numbers.map {
                InsertCommand.Message(
                    record: Array("\($0)".utf8), terms: terms, receivers: [receiver])
            }
            let command = InsertCommand(tenant: InboxHarness.tenant, messages: messages)
            return InboxHarness.outcomes(pair.apply(.insert(command)))
        }
        let stored = Array(repeating: InsertOutcome.stored, count: limit)
        #expect(insert(0..<limit + 1, isDenied: true) == stored + [.denied])
        pair.follower = pair.leader.rebuilt()
        #expect(insert(limit..<2 * limit, isDenied: false) == stored)
        #expect(insert(0..<1, isDenied: true) == [.denied])
        let isDisplacing = policy == .dropOldest
        let last = insert(2 * limit..<2 * limit + 1, isDenied: false)
        #expect(last == [isDisplacing ? .storedDroppingOldest : .droppedFullMessages])
        pair.expectSame(anna)
        try pair.connect(&anna, limits: limits)
        let kept = isDisplacing ? limit + 1..<2 * limit + 1 : 0..<2 * limit
        #expect(pair.drain(anna) == Array(kept))
        #expect(pair.leader.machine.checkInvariants() == [])
    }

    @Test("the rows of an ended queue are deleted in steps, and its successor does not see them")
    func ends() throws {
        var anna = try offline("anna", limits)
        for start in stride(from: 0, to: 9_000, by: 3_000) {
            pair.insert(start..<start + 3_000, to: [anna], limits: limits)
        }
        try pair.connect(&anna, limits: limits, cleanStart: true)
        #expect(pair.leader.store.count > 8_000)
        pair.insert(0..<3, to: [anna], limits: limits)
        pair.expectSame(anna)
        for _ in 0..<3 { pair.pass(seconds: 1) }
        #expect(pair.drain(anna) == [0, 1, 2])
        #expect(pair.leader.store.count == 2)
    }

    @Test("an insert of format 1 pages nothing, so that an old log replays as it was applied")
    func formatOne() throws {
        let limits = QueueLimits(messagesMax: 1_000, bytesMax: 0, policy: .dropNewest)
        let anna = try offline("anna", limits)
        for number in 0..<600 { pair.leader.insert("\(number)", to: [anna.receiver()]) }
        #expect(pair.leader.machine.describe(anna.session)?.contains("paged") == false)
    }

    @Test("byte limits above 4 GiB survive a restart")
    func largeLimits() throws {
        let limits = QueueLimits(
            messagesMax: 100_000_000, bytesMax: 50 << 30, policy: .backpressure)
        let anna = try offline("anna", limits)
        #expect(pair.leader.rebuilt().show(anna)?.limits.bytesMax == 50 << 30)
    }
}
