import Base
import Inbox
import KV
import Testing

extension InboxHarness {
    /// Completes the leader's requests as its home worker would, and applies them.
    func sweepMarks(_ pending: PendingSources) {
        for _ in 0..<10 {
            for (_, body) in take(.inboxCommand) {
                guard let message = body.withUnsafeBytes({ LeaderCommandMessage.decode($0) }) else {
                    continue
                }
                apply(
                    bytes: (ForgetSourcesCommand(requestIn: message)?.message(with: pending)
                        ?? message).command)
            }
        }
    }
}

@Suite("Marks of QoS 2")
struct MarkTests {
    private let host = InboxHarness()

    @Test("a mark lasts while its outbox is pending, however many publishers there are")
    func lastsUntilDone() throws {
        var anna = TestClient("anna")
        try anna.connect(host, limits: .init(messagesMax: 0, bytesMax: 0, policy: .dropNewest))
        let receiver = anna.receiver(qos: 2)
        func publish(_ number: UInt64, to replica: InboxHarness) -> [InsertOutcome] {
            let source = OutboxSource(
                identity: number &* 0x9E37_79B9_7F4A_7C15, origin: number, sequence: 1)
            return replica.insert("m", to: [receiver], source: source)
        }
        #expect((1...9_000).allSatisfy { publish($0, to: host) == [.stored] })
        host.pass(seconds: 3_600)
        let restarted = host.rebuilt()
        #expect((1...9_000).allSatisfy { publish($0, to: restarted) == [.duplicate] })

        var pending = PendingSources()
        pending.insert(1)
        let rows = host.store.count
        host.sweepMarks(pending)
        #expect(rows - host.store.count > 8_990)
        #expect(
            publish(1, to: host) == [.duplicate] && publish(1, to: host.rebuilt()) == [.duplicate])
    }

    @Test(
        "after a recovery, only a member of a group accepts a group's entry number again",
        arguments: ["$share/g/a", "$oshare/g/a", "a"])
    func recovery(filter: String) throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        host.apply(
            .subscribe(
                SubscribeCommand(
                    session: anna.session, ownerEpoch: anna.epoch,
                    subscriptions: [.init(filter: Array(filter.utf8), options: 2)])))
        func insert(_ replica: InboxHarness) -> [InsertOutcome] {
            [UInt64(1), 2].flatMap { number in
                let source = OutboxSource(identity: number, origin: 9, sequence: number)
                return replica.insert("m", to: [anna.receiver(qos: 2)], source: source)
            }
        }
        #expect(insert(host) == [.stored, .stored])
        host.apply(.audit(AuditCommand(.afterRestore)))
        #expect(insert(host) == [.duplicate, .duplicate])
        host.apply(.audit(AuditCommand(.afterRecovery)))
        #expect(insert(host.rebuilt()) == [filter == "a" ? .duplicate : .stored, .duplicate])
    }
}
