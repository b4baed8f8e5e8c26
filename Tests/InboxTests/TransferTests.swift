import Base
import Inbox
import KV
import Testing

@Suite("QoS 2 messages that move from a group into the queue of a persistent member")
struct TransferTests {
    private let host = InboxHarness()
    private var anna = TestClient("anna")
    private let bert = Array("bert".utf8)
    private let filter = Array("$share/g/t".utf8)
    private var group: SessionName { .init(tenant: InboxHarness.tenant, clientID: [0] + filter) }
    private var annaName: [UInt8] = []
    private var receiver: InsertCommand.Receiver = .init(
        clientID: [], incarnation: 0, options: DeliveryOptions(qos: 2))

    /// The group has the entries 1 and 2.
    init() throws {
        try anna.connect(host, sendWindow: 1)
        host.apply(
            .subscribe(
                SubscribeCommand(
                    session: anna.session, ownerEpoch: anna.epoch,
                    subscriptions: [.init(filter: filter, options: 2)])))
        annaName = GroupMemberName.stored(anna.clientID, incarnation: anna.incarnation)
        receiver = anna.receiver(ids: [OrderedGroupMark.of(group.clientID)])
        receiver.options = DeliveryOptions(qos: 2, sparesOthers: true)
        let limits = QueueLimits(messagesMax: 10, bytesMax: 0, policy: .dropNewest)
        for member in [annaName, bert] {
            host.apply(.groupJoin(.init(group: group, member: member, limits: limits)))
        }
        for text in ["1", "2"] {
            let options = DeliveryOptions(qos: 2)
            host.insert(
                text, to: [.init(clientID: group.clientID, incarnation: 0, options: options)])
        }
    }

    private func take(
        _ sequence: UInt64, by member: [UInt8], isTransfer: Bool = true, from former: [UInt8] = []
    ) -> InboxStatus? {
        var command = GroupTakeCommand(group: group, member: member, sequences: [sequence])
        command.isTransfer = isTransfer
        command.formerTaker = former
        return BatchResult.decode(host.apply(.groupTake(command)))?.statuses.first
    }

    private func transfer(_ sequence: UInt64, on host: InboxHarness) -> [InsertOutcome] {
        let identity = PendingSources.identity(ofEntry: sequence, inGroup: group.clientID)
        return host.insert(
            "\(sequence)", to: [receiver],
            source: OutboxSource(identity: identity, origin: 7, sequence: 1))
    }

    private func endSession() {
        host.apply(.terminate(TerminateCommand(session: anna.session, publishesWill: false)))
    }

    /// Brings bert online, and returns what he is sent.
    private func leases(on host: InboxHarness) -> [GroupPushMessage] {
        host.send(.groupCredit) {
            GroupCreditMessage(group: group, member: bert, connectionToken: 2, credit: 5)
                .encode(into: &$0)
        }
        return host.take(.groupPush).compactMap { $0.body.withUnsafeBytes(GroupPushMessage.decode) }
    }

    @Test("what a member that has left was fetching is leased with that member's name")
    func leasedAgain() {
        #expect(take(1, by: annaName) == .ok)
        #expect(leases(on: host).flatMap(\.entries).map(\.sequence) == [2])
        host.apply(.groupLeave(.init(group: group, member: annaName)))
        #expect(host.takeDrops().isEmpty)
        #expect(leases(on: host).map(\.formerTaker) == [annaName])
        let loaded = host.rebuilt()
        #expect(loaded.machine.describe(group) == host.machine.describe(group))
    }

    @Test("only a take that names the former taker replaces its take, and only once")
    func replacedOnce() {
        #expect(take(1, by: annaName) == .ok)
        let carl = Array("carl".utf8)
        let limits = QueueLimits(messagesMax: 10, bytesMax: 0, policy: .dropNewest)
        host.apply(.groupJoin(.init(group: group, member: carl, limits: limits)))
        host.apply(.groupLeave(.init(group: group, member: annaName)))
        #expect(take(1, by: bert) == .duplicate)
        #expect(take(1, by: bert, from: annaName) == .ok)
        #expect(take(1, by: bert, from: annaName) == .ok)
        #expect(take(1, by: carl, from: annaName) == .duplicate)
    }

    @Test("a message that may have bypassed the member's queue ends with the member")
    func bypassed() {
        #expect(take(1, by: annaName) == .ok && take(1, by: annaName, isTransfer: false) == .ok)
        #expect(take(1, by: annaName) == .ok)
        host.apply(.groupLeave(.init(group: group, member: annaName)))
        #expect(host.takeDrops().map(\.count) == [1])
        #expect(leases(on: host).flatMap(\.entries).map(\.sequence) == [2])
    }

    @Test("an ended session tells which transfers it has had, also after a further session")
    mutating func remembered() throws {
        #expect(transfer(1, on: host) == [.stored])
        endSession()
        try anna.connect(host, cleanStart: true)
        endSession()
        for host in [host.rebuilt(), host] {
            #expect(transfer(1, on: host) == [.duplicate])
            #expect(transfer(2, on: host) == [.noSession])
        }
    }

    @Test("an ended session forgets a transfer once no group has its entry")
    func forgotten() throws {
        #expect(transfer(1, on: host) == [.stored])
        anna.disconnect(host, sentThrough: 1)
        endSession()
        host.pass(seconds: InboxLimits.endedGroupMilliseconds / 1_000 + 1)
        let requests = host.take(.inboxCommand).compactMap {
            $0.body.withUnsafeBytes(LeaderCommandMessage.decode)
                .flatMap(ForgetSourcesCommand.init(requestIn:))
        }
        host.apply(bytes: try #require(requests.first).message(with: PendingSources()).command)
        #expect(transfer(1, on: host) == [.noSession])
    }

    @Test("an ended member of an unordered group returns the messages beyond its window")
    func handedOver() {
        #expect(transfer(1, on: host) == [.stored] && transfer(2, on: host) == [.stored])
        endSession()
        var returned: [HandOverCommand.Message] = []
        for _ in 0..<3 {
            for sent in host.take(.inboxCommand) {
                guard let message = sent.body.withUnsafeBytes(LeaderCommandMessage.decode),
                    let step = HandOverCommand(requestIn: message)
                else { continue }
                returned += step.messages
                host.apply(bytes: step.completion.command)
            }
        }
        #expect(returned.map(\.record) == [Array("2".utf8)])
        #expect(returned.map(\.group) == [group.clientID])
    }

    @Test("a log of version 9 is applied as before")
    func earlierVersion() {
        host.version = .purges
        #expect(take(1, by: annaName) == nil)
        #expect(transfer(1, on: host) == [.stored])
        endSession()
        #expect(transfer(1, on: host) == [.noSession])
    }
}
