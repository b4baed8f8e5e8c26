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

    @Test(
        "a connected subscriber's queue outgrows only a default limit, until it stalls",
        arguments: [false, true])
    func growth(isDefault: Bool) throws {
        var terms = InsertTerms(limits: .init(messagesMax: 4, bytesMax: 0, policy: .backpressure))
        terms.mayOutgrowMessages = isDefault
        var anna = TestClient("anna")
        try anna.connect(host, limits: terms.limits)
        let outcomes = (0..<10).flatMap { _ in
            host.insert("m", to: [anna.receiver(qos: 1)], terms: terms)
        }
        #expect(outcomes.count { $0 == .stored } == (isDefault ? 10 : 4))
        #expect(host.takeEvictions().isEmpty)
        host.pass(seconds: 61)
        host.insert("m", to: [anna.receiver(qos: 1)], terms: terms)
        #expect(host.takeEvictions().map(\.reason) == (isDefault ? [.queueFull] : []))
    }
}
