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
        // The first step only leaves the groups.
        let isLeaving = host.show(member)?.isLeavingGroups == true
        for round in (isLeaving ? -1 : 0)..<steps {
            for sent in host.take(.inboxCommand) {
                guard let message = sent.body.withUnsafeBytes(LeaderCommandMessage.decode) else {
                    continue
                }
                var step = HandOverCommand(requestIn: message)
                step?.endedGroups = round < 0 ? [] : ended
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

    @Test("a connected member takes only its window of QoS 2 messages with it")
    mutating func window() throws {
        member.disconnect(host)
        try member.connect(host, sendWindow: 2)
        for number in 1...5 { host.insert("\(number)", to: [member.receiver(qos: 2, ids: [mark])]) }
        host.apply(.terminate(TerminateCommand(session: member.session, publishesWill: false)))
        #expect(handOver(host) == ["3", "4", "5"])
        #expect(dropped(host) == 2)
    }

    @Test("a member without a window takes a limited number of QoS 2 messages with it")
    func noWindow() {
        let most = InboxLimits.markedQoS2InFlightMax
        let texts = (0..<most + 50).map { "\($0)" }
        member.credit(host, messages: 5_000)
        for text in texts { host.insert(text, to: [member.receiver(qos: 2, ids: [mark])]) }
        #expect(host.takePushes().count == most)
        host.apply(.terminate(TerminateCommand(session: member.session, publishesWill: false)))
        #expect(handOver(host) == Array(texts[most...]))
    }

    @Test("a clean start that overtakes the detach drops only what was pushed")
    mutating func cleanTakeover() throws {
        for number in 1...3 { host.insert("\(number)", to: [member.receiver(qos: 2, ids: [mark])]) }
        member.credit(host, messages: 1)
        let old = member
        member.token += 1
        host.ask(member.claim())
        old.release(host)
        try member.connect(host, cleanStart: true)
        #expect(handOver(host) == ["2", "3"])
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

    @Test("the groups keep the marks of a step until it is complete")
    func pendingMarks() throws {
        func pending() -> PendingSources? {
            host.responses[host.ask(.pendingSources)].flatMap(PendingSources.decode)?.sources
        }
        member.disconnect(host)
        host.insert("once", to: [member.receiver(qos: 2, ids: [mark])])
        host.pass(seconds: 61)
        #expect(handOver(host, steps: 0).isEmpty)
        let step = try #require(
            host.take(.inboxCommand).lazy.compactMap {
                $0.body.withUnsafeBytes(LeaderCommandMessage.decode)
                    .flatMap { HandOverCommand(requestIn: $0) }
            }.first)
        let identity = try #require(step.messages.first).identity
        let origin = HandOverCommand.sourceOrigin
        #expect(pending()?.mayContain(identity: identity, origin: origin) == true)
        host.apply(bytes: step.completion.command)
        #expect(pending() == PendingSources())
    }

    @Test("a group that one step finds to have ended gets nothing from later steps")
    func endedGroup() {
        for number in 0..<3_000 { host.insert("\(number)", to: [member.receiver(ids: [mark])]) }
        member.disconnect(host, expiry: 0)
        let first = handOver(host, steps: 1, ended: [[0] + filter])
        #expect(!first.isEmpty && handOver(host).isEmpty)
        #expect(first.count + Int(dropped(host)) == 3_000)
    }

    @Test("the backlog stays in the accounts, and its rows go step by step")
    func accounts() {
        for _ in 0..<3_000 { host.insert("0123456789", to: [member.receiver(ids: [mark])]) }
        member.disconnect(host, expiry: 0)
        let left = 3_000 - handOver(host, steps: 1).count
        for replica in [host, host.rebuilt(isLeader: true)] {
            #expect(replica.show(member)?.handOver.messages == UInt32(left))
            #expect(replica.machine.holdings.map(\.amounts.otherDiskBytes) == [10 * left])
            #expect(replica.machine.holdings.map(\.amounts.storedBytes) == [0])
        }
        #expect(left > 0 && host.store.count < left + 30)
        #expect(handOver(host).count == left)
        #expect(host.machine.holdings.allSatisfy { $0.amounts.otherDiskBytes == 0 })
    }

    @Test("a connection must wait until the first step has found the groups that have ended")
    func firstStep() throws {
        host.insert("discarded", to: [member.receiver(ids: [mark])])
        member.disconnect(host, expiry: 0)
        #expect(host.show(member)?.isLeavingGroups == true)
        let sent = try #require(host.take(.inboxCommand).first)
        let message = try #require(sent.body.withUnsafeBytes(LeaderCommandMessage.decode))
        var step = try #require(HandOverCommand(requestIn: message))
        #expect(step.messages.isEmpty && step.groupsToLeave == [[0] + filter])
        step.endedGroups = step.groupsToLeave
        for _ in 0..<2 { host.apply(bytes: step.completion.command) }
        #expect(host.show(member)?.isLeavingGroups == false)
        #expect(handOver(host).isEmpty && dropped(host) == 1)
    }

    @Test("a later session leaves its groups while a step waits for room, and repeats no step")
    mutating func secondSession() throws {
        func steps() -> [HandOverCommand] {
            host.take(.inboxCommand)
                .compactMap { $0.body.withUnsafeBytes(LeaderCommandMessage.decode) }
                .compactMap { HandOverCommand(requestIn: $0) }
        }
        host.insert("first", to: [member.receiver(ids: [mark])])
        member.disconnect(host, expiry: 0)
        for step in steps() { host.apply(bytes: step.completion.command) }
        let waiting = try #require(steps().first)
        let limits = QueueLimits(messagesMax: 10_000, bytesMax: 0, policy: .dropNewest)
        try member.connect(host, expiry: 60, limits: limits)
        host.apply(
            .subscribe(
                SubscribeCommand(
                    session: member.session, ownerEpoch: member.epoch,
                    subscriptions: [.init(filter: filter, options: 2)])))
        host.insert("second", to: [member.receiver(ids: [mark])])
        member.disconnect(host, expiry: 0)
        for step in steps() { host.apply(bytes: step.completion.command) }
        #expect(host.show(member)?.isLeavingGroups == false && steps().isEmpty)
        host.apply(bytes: waiting.completion.command)
        #expect(waiting.messages.count == 1 && handOver(host) == ["second"])
    }

    @Test("a later session does not make an earlier one's QoS 2 count as sent")
    mutating func unsentOfEarlierSession() throws {
        for text in ["sent", "unsent"] {
            host.insert(text, to: [member.receiver(qos: 2, ids: [mark])])
        }
        member.disconnect(host, sentThrough: 1)
        host.apply(.terminate(TerminateCommand(session: member.session, publishesWill: false)))
        #expect(handOver(host, steps: 0).isEmpty)
        let limits = QueueLimits(messagesMax: 10_000, bytesMax: 0, policy: .dropNewest)
        try member.connect(host, expiry: 60, limits: limits)
        host.insert("later", to: [member.receiver(qos: 2, ids: [mark])])
        host.apply(.terminate(TerminateCommand(session: member.session, publishesWill: false)))
        // A new leader reads all entries again.
        let other = host.rebuilt()
        other.lead()
        other.pass(seconds: 1)
        #expect(handOver(other) == ["unsent"])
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

    @Test("a hand-over that began in cluster version 7 continues in version 8")
    func upgrade() {
        host.version = .fingerprints
        for number in 0..<3_000 { host.insert("\(number)", to: [member.receiver(ids: [mark])]) }
        member.disconnect(host, expiry: 0)
        let first = handOver(host, steps: 1)
        host.version = .backlogs
        #expect(!first.isEmpty && first + handOver(host) == (0..<3_000).map { "\($0)" })
    }

    @Test("before cluster version 7, the messages end with the session")
    func olderVersion() {
        host.version = .retention
        host.insert("lost", to: [member.receiver(ids: [mark])])
        member.disconnect(host, expiry: 0)
        #expect(handOver(host).isEmpty && dropped(host) == 1)
    }
}
