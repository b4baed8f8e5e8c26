import Base
import Inbox
import KV
import Testing

@Suite("The disk space of queues")
struct QueueSpaceTests {
    private let host = InboxHarness()

    private func used(_ replica: InboxHarness) -> Int {
        replica.machine.holdings.reduce(0) { $0 + $1.amounts.storedBytes }
    }

    @Test("a shared body counts once for each stored copy, through a restart and a split")
    func sharedBody() throws {
        var clients = (0..<40).map { TestClient("device-\($0)") }
        for index in clients.indices { try clients[index].connect(host) }
        let before = used(host)
        host.insert(String(repeating: "x", count: 50_000), to: clients.map { $0.receiver(qos: 1) })
        let once = before + 50_000 + 40 * InboxLimits.sharedEntryBytes
        #expect(used(host) == once && used(host.rebuilt()) == once)
        #expect(host.machine.size.bytes < 100_000)
        let sorted = clients.map(\.session).sorted {
            InboxKeys.sessionPrefix($0).lexicographicallyPrecedes(InboxKeys.sessionPrefix($1))
        }
        let right = try host.split(before: sorted[20])
        #expect(used(host) + used(right) == once + 50_000)
    }

    /// Limits of 8 messages and 8 bytes.
    private func terms(isDefault: Bool = true) -> InsertTerms {
        var terms = InsertTerms(limits: .init(messagesMax: 8, bytesMax: 8, policy: .backpressure))
        terms.mayOutgrowMessages = isDefault
        terms.mayOutgrowBytes = isDefault
        return terms
    }

    private func insert(_ count: Int, to receiver: InsertCommand.Receiver, _ terms: InsertTerms)
        -> [InsertOutcome]
    {
        (0..<count).flatMap { _ in host.insert("m", to: [receiver], terms: terms) }
    }

    @Test(
        "a queue outgrows only default limits, and its idle subscriber stays connected",
        arguments: [false, true], [false, true])
    func growth(isDefault: Bool, isConnected: Bool) throws {
        let terms = terms(isDefault: isDefault)
        var anna = TestClient("anna")
        try anna.connect(host, limits: terms.limits)
        if !isConnected { anna.disconnect(host) }
        let outcomes = insert(30, to: anna.receiver(qos: 1), terms)
        #expect(outcomes.count { $0 == .stored } == (isDefault ? 30 : 8))
        host.pass(seconds: 61)
        _ = insert(1, to: anna.receiver(qos: 1), terms)
        #expect(host.takeEvictions().isEmpty)
    }

    @Test("an entry of version 8 is refused at the default limits of an offline queue")
    func earlierVersion() throws {
        host.version = .backlogs
        var anna = TestClient("anna")
        try anna.connect(host, limits: terms().limits)
        anna.disconnect(host)
        #expect(insert(30, to: anna.receiver(qos: 1), terms()).count { $0 == .stored } == 8)
    }

    @Test("a queue that has outgrown its default length keeps a size that was set")
    func explicitSize() throws {
        var terms = InsertTerms(limits: .init(messagesMax: 8, bytesMax: 20, policy: .backpressure))
        terms.mayOutgrowMessages = true
        var anna = TestClient("anna")
        try anna.connect(host, limits: terms.limits)
        anna.disconnect(host)
        #expect(insert(30, to: anna.receiver(qos: 1), terms).count { $0 == .stored } == 20)
    }

    @Test("a group without a connected member outgrows the defaults, up to its share of the disk")
    func groupShare() {
        var terms = terms()
        terms.backlogBytesMax = 100_500
        let id = InboxKeys.groupID(share: "$share", group: [0x67], filter: [0x61])
        let group = SessionName(tenant: InboxHarness.tenant, clientID: id)
        host.apply(.groupJoin(GroupJoinCommand(group: group, member: [0x6D], limits: terms.limits)))
        let receiver = InsertCommand.Receiver(
            clientID: id, incarnation: 0, options: DeliveryOptions(qos: 1))
        #expect(insert(1, to: receiver, terms) == [.stored])
        let outcomes = (0..<110).flatMap { _ in
            host.insert(String(repeating: "x", count: 1_000), to: [receiver], terms: terms)
        }
        #expect(outcomes.count { $0 == .stored } == 101 && outcomes.last == .droppedOverBudget)
    }

    @Test("default limits slow the publishers of a connected subscriber, but not beyond them")
    func slowing() throws {
        var terms = terms()
        terms.isAwaited = true
        var anna = TestClient("anna")
        try anna.connect(host, limits: terms.limits)
        let outcomes = insert(10, to: anna.receiver(qos: 1), terms)
        #expect(
            outcomes.suffix(5) == [.stored, .storedCongested, .storedCongested, .stored, .stored])
    }

    @Test("an essential offline queue holds no publisher, and its backlog slows none on its return")
    func essential() throws {
        var terms = terms()
        (terms.isAwaited, terms.holdsWhenFull) = (true, true)
        var anna = TestClient("anna")
        try anna.connect(host, limits: terms.limits)
        anna.disconnect(host)
        #expect(Set(insert(30, to: anna.receiver(qos: 1), terms)) == [.stored])
        try anna.connect(host, limits: terms.limits)
        #expect(Set(insert(3, to: anna.receiver(qos: 1), terms)) == [.stored])
    }

    @Test("a subscriber that returns to a backlog beyond its share stays connected")
    func returnBeyondShare() throws {
        var terms = terms()
        terms.isAwaited = true
        var anna = TestClient("anna")
        try anna.connect(host, limits: terms.limits)
        anna.disconnect(host)
        _ = insert(30, to: anna.receiver(qos: 1), terms)
        try anna.connect(host, limits: terms.limits)
        terms.tenantLevel = .beyondLimit
        #expect(insert(1, to: anna.receiver(qos: 1), terms) == [.droppedOverBudget])
        #expect(host.takeEvictions().isEmpty)
    }
}
