import Base
import Inbox
import KV
import Testing

@Suite("The messages of an ended member of an ordered group")
struct HandOverTests {
    private let host = InboxHarness()
    private var member = TestClient("member")
    private let filter = Array("$oshare/g/t".utf8)
    private var mark: UInt32 { OrderedGroupMark.of([0] + filter) }

    init() throws {
        let limits = QueueLimits(messagesMax: 10_000, bytesMax: 0, policy: .dropNewest)
        try member.connect(host, expiry: 60, limits: limits)
        host.apply(
            .subscribe(
                SubscribeCommand(
                    session: member.session, ownerEpoch: member.epoch,
                    subscriptions: [.init(filter: filter, options: 2)])))
    }

    /// Does the home worker's part of at most `steps` steps, and returns their messages.
    private func handOver(_ host: InboxHarness, steps: Int = 100, ended: [[UInt8]] = []) -> [String]
    {
        var texts: [String] = []
        for _ in 0..<steps {
            for sent in host.take(.inboxCommand) {
                guard let message = sent.body.withUnsafeBytes(LeaderCommandMessage.decode) else {
                    continue
                }
                var step = HandOverCommand(requestIn: message)
                step?.endedGroups = ended
                texts += step?.messages.map { String(decoding: $0.record, as: UTF8.self) } ?? []
                host.apply(bytes: (step?.completion ?? message).command)
            }
        }
        return texts
    }

    private func dropped(_ host: InboxHarness) -> UInt32 {
        host.takeDrops().reduce(0) { $0 + $1.count }
    }

    @Test("QoS 2 that the member may have received is dropped", arguments: [false, true])
    func maySent(isConnected: Bool) {
        for (text, qos) in [("sent", 2), ("open", 1), ("unsent", 2)] as [(String, UInt8)] {
            host.insert(text, to: [member.receiver(qos: qos, ids: [mark])])
        }
        host.insert("own", to: [member.receiver(ids: [7])])
        if !isConnected { member.disconnect(host, sentThrough: 2) }
        host.apply(.terminate(TerminateCommand(session: member.session, publishesWill: false)))
        #expect(handOver(host) == (isConnected ? ["open"] : ["open", "unsent"]))
        #expect(dropped(host) == (isConnected ? 3 : 2))
    }

    @Test("another leader continues a hand-over, and then deletes the rows", arguments: [0, 1])
    func continues(way: Int) throws {
        member.disconnect(host)
        let texts = (0..<3_000).map { "message \($0)" }
        for text in texts { host.insert(text, to: [member.receiver(ids: [mark])]) }
        host.pass(seconds: 61)
        let first = handOver(host, steps: 1)
        let other = way == 0 ? host.rebuilt() : try host.split(before: member.session)
        if way == 0 { other.lead() }
        other.pass(seconds: 1)
        #expect(!first.isEmpty && first + handOver(other) == texts)
        other.pass(seconds: 1)
        #expect(other.store.count < 10 && dropped(host) + dropped(other) == 0)
    }

    @Test("a group that one step finds to have ended gets nothing from later steps")
    func endedGroup() {
        for number in 0..<3_000 { host.insert("\(number)", to: [member.receiver(ids: [mark])]) }
        member.disconnect(host, expiry: 0)
        let first = handOver(host, steps: 1, ended: [[0] + filter])
        #expect(!first.isEmpty && handOver(host).isEmpty)
        #expect(first.count + Int(dropped(host)) == 3_000)
    }

    @Test("a member that has unsubscribed still hands over, also after a restart")
    func unsubscribed() {
        host.insert("left", to: [member.receiver(ids: [mark])])
        host.apply(
            .unsubscribe(
                UnsubscribeCommand(
                    session: member.session, ownerEpoch: member.epoch, filters: [filter])))
        member.disconnect(host)
        let other = host.rebuilt()
        other.lead()
        other.pass(seconds: 61)
        #expect(handOver(other) == ["left"] && dropped(other) == 0)
    }

    @Test("before cluster version 7, the messages end with the session")
    func olderVersion() {
        host.version = .retention
        host.insert("lost", to: [member.receiver(ids: [mark])])
        member.disconnect(host, expiry: 0)
        #expect(handOver(host).isEmpty && dropped(host) == 1)
    }
}
