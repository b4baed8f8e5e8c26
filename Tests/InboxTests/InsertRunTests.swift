import Base
import Inbox
import Testing

@Suite("Runs of messages for one session")
struct InsertRunTests {
    @Test(
        "one command has the same outcomes, rows and pushes as a command for each message",
        arguments: QueuePolicy.allCases, [(40, 0), (1_000, 0), (1_000, 300)] as [(UInt32, UInt64)])
    func sameAsSingle(policy: QueuePolicy, most: (messages: UInt32, bytes: UInt64)) throws {
        let limits = QueueLimits(messagesMax: most.messages, bytesMax: most.bytes, policy: policy)
        var results: [[String]] = []
        let hosts = [InboxHarness(), InboxHarness()]
        for (host, size) in zip(hosts, [1, 60]) {
            var (anna, ben) = (TestClient("anna"), TestClient("ben", token: 2))
            try anna.connect(host, limits: limits)
            try ben.connect(host, limits: limits)
            anna.credit(host, messages: 25)
            let messages = (0..<60).map {
                InsertCommand.Message(
                    record: Array("message \($0 * $0)".utf8), expirySeconds: $0 < 8 ? 9 : nil,
                    terms: InsertTerms(limits: limits, isAwaited: true),
                    receivers: [$0 == 20 ? ben.receiver() : anna.receiver(ids: [7])])
            }
            let outcomes = stride(from: 0, to: 60, by: size).flatMap {
                let command = InsertCommand(
                    tenant: InboxHarness.tenant, messages: Array(messages[$0..<$0 + size]))
                return InboxHarness.outcomes(host.apply(.insert(command)))
            }
            #expect(outcomes.count == 60)
            let sequences: [UInt64] = [1, 2, 3, 5, 4, 4, 6, 9]
            for part in size == 1 ? sequences.map({ [$0] }) : [sequences] {
                anna.acknowledge(host, part)
            }
            results.append([
                "\(outcomes)", "\(host.takePushes())", "\(host.takeDrops())",
                host.machine.describe(anna.session) ?? "", "\(host.machine.holdings)",
            ])
        }
        #expect(results[0] == results[1])
        #expect(hosts[0].store == hosts[1].store)
    }

    @Test("a run shares a frame, and its session keeps no queue once it is acknowledged")
    func oneFrame() throws {
        let host = InboxHarness()
        let limits = QueueLimits(messagesMax: 1_000, bytesMax: 0, policy: .backpressure)
        var anna = TestClient("anna")
        try anna.connect(host, limits: limits)
        anna.credit(host)
        let message = InsertCommand.Message(
            record: [1], terms: InsertTerms(limits: limits), receivers: [anna.receiver()])
        let messages = Array(repeating: message, count: 20)
        host.apply(.insert(InsertCommand(tenant: InboxHarness.tenant, messages: messages)))
        #expect(host.takePushMessages().map(\.entries.count) == [1, 19])
        anna.acknowledge(host, Array(1...20))
        #expect(host.machine.metrics.queues == 0)
        #expect(
            host.rebuilt().machine.describe(anna.session) == host.machine.describe(anna.session))
    }

    @Test("pushing continues if the queue is emptied while its entries are being read")
    func emptiedDuringRead() throws {
        let host = InboxHarness()
        var anna = TestClient("anna")
        try anna.connect(host)
        host.insert("old", to: [anna.receiver()])
        host.holdsReads = true
        anna.credit(host)
        anna.acknowledge(host, [1])
        host.holdsReads = false
        host.insert("new", to: [anna.receiver()])
        #expect(text(host.takePushes()) == ["new"])
    }
}
