import Base
import Inbox
import KV
import Testing

@Suite("Inboxes of shared groups")
struct GroupTests {
    let host: InboxHarness
    let group = SessionName(
        tenant: InboxHarness.tenant,
        clientID: InboxKeys.groupID(
            share: "$share", group: Array("g".utf8), filter: Array("a/#".utf8)))

    func join(_ member: String) -> UInt64? {
        NumberResult.decode(
            host.apply(
                .groupJoin(
                    GroupJoinCommand(
                        group: group, member: Array(member.utf8),
                        limits: .init(messagesMax: 10, bytesMax: 0, policy: .dropNewest)))))?.number
    }

    func leave(_ member: String) -> UInt64? {
        NumberResult.decode(
            host.apply(
                .groupLeave(GroupLeaveCommand(group: group, member: Array(member.utf8)))))?.number
    }

    func credit(_ member: String, token: UInt64, _ credit: UInt32, ownerEpoch: UInt64 = 0) {
        host.send(.groupCredit) {
            GroupCreditMessage(
                group: group, member: Array(member.utf8), connectionToken: token, credit: credit,
                ownerEpoch: OwnerEpoch(ownerEpoch)
            ).encode(into: &$0)
        }
    }

    func insert(
        _ text: String, _ incarnation: UInt64, qos: UInt8 = 1, expiry: UInt32? = nil
    ) -> [InsertOutcome] {
        host.insert(
            text,
            to: [
                .init(
                    clientID: group.clientID, incarnation: incarnation,
                    options: DeliveryOptions(qos: qos))
            ], expiry: expiry)
    }

    struct Lease {
        var token: UInt64
        var sequence: UInt64
        var text: String
    }

    /// The messages leased since the last call.
    func leased() -> [Lease] {
        var leases: [Lease] = []
        for message in host.take(.groupPush) {
            let push = message.body.withUnsafeBytes { GroupPushMessage.decode($0) }
            for entry in push?.entries ?? [] {
                leases.append(
                    Lease(
                        token: push?.connectionToken ?? 0, sequence: entry.sequence,
                        text: String(decoding: entry.record, as: UTF8.self)))
            }
        }
        return leases
    }

    func acknowledge(_ sequence: UInt64, _ kind: AcknowledgementKind = .acknowledged) {
        host.apply(
            .acknowledge(
                AcknowledgeCommand(
                    tenant: group.tenant,
                    items: [
                        .init(
                            clientID: group.clientID, ownerEpoch: .none,
                            entries: [.init(sequence: sequence, kind: kind)])
                    ])))
    }

    func take(_ sequence: UInt64, _ member: String) -> InboxStatus? {
        BatchResult.decode(
            host.apply(
                .groupTake(
                    GroupTakeCommand(
                        group: group, member: Array(member.utf8), sequences: [sequence])))
        )?.statuses.first
    }

    @Test("messages wait for a member with credit and are distributed by credit")
    func spread() throws {
        let incarnation = try #require(join("anna"))
        #expect(join("bert") == incarnation)
        for text in ["1", "2", "3"] { #expect(insert(text, incarnation) == [.stored]) }
        credit("anna", token: 1, 1)
        #expect(leased().map(\.text) == ["1"])
        credit("bert", token: 2, 1)
        let second = leased()
        #expect(second.map(\.text) == ["2"] && second.first?.token == 2)
        acknowledge(1)
        #expect(leased().map(\.text) == ["3"])
    }

    @Test("idle members take turns whatever their credit, and one that lags is passed over")
    func turns() throws {
        var incarnation: UInt64 = 0
        for (token, name) in [(1, "anna"), (2, "bert"), (3, "carl")] as [(UInt64, String)] {
            incarnation = try #require(join(name))
            credit(name, token: token, token == 1 ? 640 : 64)
        }
        var tokens: [UInt64] = []
        for number in 1...10 {
            _ = insert("\(number)", incarnation)
            let lease = try #require(leased().first)
            tokens.append(lease.token)
            if number != 5 { acknowledge(lease.sequence) }
        }
        #expect(tokens == [1, 2, 3, 1, 2, 3, 1, 3, 1, 3])
    }

    private func report(_ member: String, token: UInt64, _ access: GroupMemberAccess) {
        var message = GroupCreditMessage(
            group: group, member: Array(member.utf8), connectionToken: token, credit: 5)
        message.access = access
        host.send(.groupCredit) { message.encode(into: &$0) }
    }

    @Test("a refused message waits for a member with room, and later messages pass it")
    func refused() throws {
        let incarnation = try #require(join("anna"))
        _ = join("bert")
        credit("bert", token: 2, 1)
        _ = insert("1", incarnation)
        credit("anna", token: 1, 5)
        _ = insert("2", incarnation)
        #expect(leased().map(\.token) == [2, 1])
        report("anna", token: 1, .init(level: .partial, refused: [1, 2]))
        #expect(leased().isEmpty, "the first message is not Anna's to refuse")
        _ = insert("3", incarnation)
        #expect(leased().map(\.text) == ["3"])
        acknowledge(1)
        let moved = leased()
        #expect(moved.map(\.text) == ["2"] && moved.first?.token == 2)
        report("anna", token: 1, .init(level: .partial, refused: [2]))
        #expect(leased().isEmpty && host.takeDrops().isEmpty)
    }

    @Test(
        "a former leader reports the drops of its own entries, and of no others", arguments: [1, 2])
    func lateDrop(term: UInt64) throws {
        _ = insert("1", try #require(join("anna")))
        host.isLeader = false
        host.machine.leadershipChanged(nil, output: host.output)
        host.term = term
        #expect(leave("anna") == 0)
        #expect(host.takeDrops().map(\.count) == (term == 1 ? [1] : []))
    }

    @Test("a refused message waits for an offline member, and is dropped when that member leaves")
    func unreadable() throws {
        let incarnation = try #require(join("anna"))
        _ = join("bert")
        credit("anna", token: 1, 5)
        _ = insert("1", incarnation)
        #expect(leased().count == 1)
        for _ in 0..<2 { report("anna", token: 1, .init(level: .partial, refused: [1])) }
        #expect(leased().isEmpty && host.takeDrops().isEmpty)
        #expect(leave("bert") == 1)
        #expect(leased().isEmpty && host.takeDrops().map(\.reason) == [.notAuthorized])
    }

    @Test("a revoked member is offered a message once, and again after its rules have changed")
    func revoked() throws {
        let incarnation = try #require(join("anna"))
        credit("anna", token: 1, 5)
        _ = insert("1", incarnation)
        #expect(leased().count == 1)
        report("anna", token: 1, .init(level: .revoked, refused: [1]))
        report("anna", token: 1, .init(level: .revoked))
        #expect(leased().isEmpty && host.takeDrops().isEmpty)
        report("anna", token: 1, .init(level: .full, revision: 1))
        #expect(leased().map(\.text) == ["1"])
    }

    @Test("a full queue disconnects no member while all are revoked", arguments: [false, true])
    func fullWhileRevoked(isRevoked: Bool) throws {
        let incarnation = try #require(join("anna"))
        credit("anna", token: 1, 5)
        if isRevoked { report("anna", token: 1, .init(level: .revoked)) }
        let terms = InsertTerms(
            limits: .init(messagesMax: 10, bytesMax: 0, policy: .backpressure), isAwaited: true)
        let receiver = InsertCommand.Receiver(
            clientID: group.clientID, incarnation: incarnation, options: DeliveryOptions(qos: 1))
        for number in 0...10 { _ = host.insert("\(number)", to: [receiver], terms: terms) }
        #expect(host.takeEvictions().isEmpty == isRevoked)
    }

    @Test("a member's access follows the fields of its credit")
    func accessBytes() {
        var message = GroupCreditMessage(group: group, member: [7], connectionToken: 1, credit: 5)
        var plain = ByteWriter(capacity: 64)
        var extended = ByteWriter(capacity: 64)
        message.encode(into: &plain)
        message.access = .init(level: .revoked, revision: 3, refused: [9])
        message.encode(into: &extended)
        let access: [UInt8] = [2, 0, 0, 0, 3, 0, 1, 0, 0, 0, 0, 0, 0, 0, 9]
        let (before, bytes) = (plain.array, extended.array)
        #expect(bytes == before + access)
        #expect(bytes.withUnsafeBytes { GroupCreditMessage.decode($0) } == message)
    }

    @Test("late credit from a member's earlier connection does not affect its current one")
    func lateCredit() throws {
        let incarnation = try #require(join("anna"))
        _ = join("bert")
        _ = insert("1", incarnation)
        credit("anna", token: 2, 1, ownerEpoch: 8)
        credit("bert", token: 3, 1)
        #expect(leased().map(\.token) == [2])
        credit("anna", token: 1, 1, ownerEpoch: 7)
        credit("anna", token: 1, 0, ownerEpoch: 7)
        #expect(leased().isEmpty)
        credit("anna", token: 4, 2, ownerEpoch: 9)
        #expect(leased().map(\.token) == [4])
    }

    @Test("a message being read for a member during a split is sent by the new half")
    func cutWhileReading() throws {
        let incarnation = try #require(join("anna"))
        _ = insert("1", incarnation)
        host.holdsReads = true
        credit("anna", token: 1, 1)
        let right = GroupTests(host: try host.split(before: group))
        right.credit("anna", token: 1, 1)
        #expect(right.leased().map(\.text) == ["1"])
        host.respondToRead()
        host.settle()
        #expect(leased().isEmpty)
        right.acknowledge(1)
        _ = right.insert("2", incarnation)
        #expect(right.leased().map(\.text) == ["2"])
    }

    @Test("an unacknowledged QoS 1 message goes to another member [MQTT-4.8.2-4]")
    func redispatch() throws {
        let incarnation = try #require(join("anna"))
        _ = join("bert")
        _ = insert("1", incarnation)
        credit("anna", token: 1, 5)
        #expect(leased().map(\.token) == [1])
        credit("bert", token: 2, 5)
        #expect(leased().isEmpty)
        credit("anna", token: 1, 0)
        #expect(leased().map(\.token) == [2])
    }

    @Test("remaining members keep their leased messages when others leave")
    func someGo() throws {
        let names = ["anna", "bert", "carl", "dora"]
        var incarnation: UInt64 = 0
        for name in names { incarnation = try #require(join(name)) }
        for (at, name) in names.enumerated() { credit(name, token: UInt64(at + 1), 2) }
        for text in ["1", "2", "3", "4"] { _ = insert(text, incarnation) }
        #expect(leased().map(\.token) == [1, 2, 3, 4])
        #expect(leave("anna") == 3)
        let moved = leased()
        #expect(moved.map(\.text) == ["1"] && moved.first?.token == 2)
        credit("bert", token: 2, 0)
        #expect(leased().map(\.text) == ["1", "2"])
        // Carl and Dora hold two messages each. They get another only after acknowledging one.
        _ = insert("5", incarnation)
        #expect(leased().isEmpty)
        acknowledge(4)
        let last = leased()
        #expect(last.map(\.text) == ["5"] && last.first?.token == 4)
        credit("carl", token: 3, 3)
        _ = insert("6", incarnation)
        #expect(leased().map(\.token) == [3])
    }

    @Test("a taken QoS 2 message stays with its member, even under a new leader [MQTT-4.8.2-5]")
    func taken() throws {
        let incarnation = try #require(join("anna"))
        _ = join("bert")
        _ = insert("1", incarnation, qos: 2)
        _ = insert("2", incarnation, qos: 2)
        credit("anna", token: 1, 5)
        #expect(leased().count == 2)
        #expect(take(1, "anna") == .ok && take(1, "anna") == .ok)
        #expect(take(1, "bert") == .duplicate)
        credit("bert", token: 2, 5)
        credit("anna", token: 1, 0)
        #expect(leased().map(\.text) == ["2"])
        let other = GroupTests.copy(host)
        other.credit("bert", token: 2, 5)
        #expect(other.leased().map(\.text) == ["2"])
        #expect(leave("anna") == 1)
        #expect(leased().isEmpty && host.takeDrops().map(\.count) == [1])
    }

    @Test("a taken and acknowledged message is not reported as dropped when its member leaves")
    func takenAndAcknowledged() throws {
        let incarnation = try #require(join("anna"))
        _ = join("bert")
        _ = insert("1", incarnation, qos: 2)
        credit("anna", token: 1, 5)
        #expect(take(1, "anna") == .ok)
        acknowledge(1)
        #expect(host.rebuilt().machine.describe(group) == host.machine.describe(group))
        #expect(leave("anna") == 1)
        #expect(host.takeDrops().isEmpty)
    }

    @Test("a persistent member on a fenced node loses its leases to others and gets no new ones")
    func lostNode() throws {
        let node = NodeID(2)
        func grant(_ member: String, token: UInt64) {
            host.send(.groupCredit, from: WorkerAddress(node: node, worker: WorkerIndex(0))) {
                GroupCreditMessage(
                    group: group, member: Array(member.utf8), connectionToken: token, credit: 5
                ).encode(into: &$0)
            }
        }
        let incarnation = try #require(join("anna"))
        _ = join("bert")
        grant("anna", token: 1)
        _ = insert("1", incarnation)
        #expect(leased().map(\.token) == [1])
        credit("bert", token: 2, 5)
        host.index += 1
        host.machine.fence(
            node, through: LivenessEpoch(1), at: host.position, output: host.output)
        host.settle()
        #expect(leased().map(\.token) == [2])
        for text in ["2", "3", "4"] { _ = insert(text, incarnation) }
        #expect(leased().map(\.token) == [2, 2, 2])
        grant("anna", token: 3)
        _ = insert("5", incarnation)
        #expect(leased().map(\.token) == [3])
    }

    @Test("a taken message that was never sent may go to another member")
    func givenBack() throws {
        let incarnation = try #require(join("anna"))
        _ = join("bert")
        _ = insert("1", incarnation, qos: 2)
        credit("anna", token: 1, 5)
        _ = leased()
        _ = take(1, "anna")
        credit("anna", token: 1, 0)
        credit("bert", token: 2, 5)
        #expect(leased().isEmpty)
        acknowledge(1, .released)
        #expect(leased().map(\.token) == [2])
    }

    @Test("a member regains credit for a message that expired before it was taken")
    func expiredBeforeTake() throws {
        let incarnation = try #require(join("anna"))
        _ = insert("1", incarnation, qos: 2, expiry: 5)
        credit("anna", token: 1, 1)
        #expect(leased().map(\.text) == ["1"])
        host.pass(seconds: 6)
        #expect(host.takeDrops().isEmpty, "the member counts it when its take fails")
        _ = insert("2", incarnation, qos: 2)
        #expect(leased().isEmpty, "the member has no credit left")
        #expect(take(1, "anna") == .noSession)
        #expect(leased().map(\.text) == ["2"])
    }

    @Test("a member regains credit for a message that expired before it was acknowledged")
    func expiredBeforeAcknowledgement() throws {
        let incarnation = try #require(join("anna"))
        _ = insert("1", incarnation, expiry: 5)
        credit("anna", token: 1, 1)
        #expect(leased().map(\.text) == ["1"])
        host.pass(seconds: 6)
        #expect(host.takeDrops().isEmpty, "the member has delivered it")
        acknowledge(1)
        _ = insert("2", incarnation)
        #expect(leased().map(\.text) == ["2"])
    }

    @Test("in a group with keys, a former holder's late acknowledgement does not end a new lease")
    func lateAcknowledgement() throws {
        var declaration = GroupDeclaration(revision: 1)
        declaration.strategy = .topic
        host.apply(.declareGroup(group, declaration))
        let incarnation = try #require(join("anna"))
        for text in ["1", "2"] { _ = insert(text, incarnation) }
        for token in [UInt64(1), 2] {
            credit("anna", token: token, 1)
            #expect(leased().map(\.text) == ["1"])
        }
        for token in [UInt64(1), 2] {
            let item = AcknowledgeCommand.Item(
                group: group.clientID, memberToken: token,
                entries: [.init(sequence: 1, kind: .acknowledged)])
            host.apply(.acknowledge(AcknowledgeCommand(tenant: group.tenant, items: [item])))
            #expect(leased().map(\.text) == (token == 1 ? [] : ["2"]))
        }
    }

    @Test("a member at its byte limit gets no more messages until it acknowledges one")
    func heldBytes() throws {
        let incarnation = try #require(join("anna"))
        let half = String(repeating: "x", count: InboxLimits.groupLeaseBytesPerMember / 2)
        credit("anna", token: 1, 5)
        for text in [half, half, "3"] { _ = insert(text, incarnation) }
        #expect(leased().map(\.sequence) == [1, 2])
        acknowledge(2)
        #expect(leased().map(\.text) == ["3"])
    }

    @Test("a rejected message is discarded [MQTT-4.8.2-6], and a group ends with its last member")
    func endings() throws {
        let incarnation = try #require(join("anna"))
        _ = insert("1", incarnation)
        _ = insert("2", incarnation)
        credit("anna", token: 1, 5)
        #expect(leased().count == 2)
        acknowledge(1)
        #expect(leave("anna") == 0)
        #expect(host.takeDrops().map(\.reason) == [.groupEnded])
        #expect(host.store.isEmpty)
        #expect(insert("3", incarnation) == [.noSession])
        #expect(join("anna") != incarnation)
    }

    @Test("a hand-over's new leader repeats a refused message, which is then stored once")
    func repeatedHandOver() throws {
        func attempt(_ number: UInt64, on host: InboxHarness, room: UInt32) -> [InsertOutcome] {
            let limits = QueueLimits(messagesMax: room, bytesMax: 0, policy: .dropNewest)
            let source = OutboxSource(
                identity: 7, origin: HandOverCommand.sourceOrigin, sequence: number)
            let receiver = InsertCommand.Receiver(
                clientID: group.clientID, incarnation: 0, options: DeliveryOptions(qos: 2))
            return host.insert(
                "returned", to: [receiver], source: source, terms: InsertTerms(limits: limits))
        }
        let incarnation = try #require(join("anna"))
        #expect(insert("other", incarnation) == [.stored])
        // The window of a mark has 64 sequences.
        for number: UInt64 in 1...100 {
            #expect(attempt(number, on: host, room: 1) == [.droppedFullMessages])
        }
        for replica in [host.rebuilt(), host] {
            #expect(attempt(1, on: replica, room: 1) == [.droppedFullMessages])
            #expect(attempt(2, on: replica, room: 10) == [.stored])
            #expect(attempt(1, on: replica, room: 10) == [.duplicate])
            #expect(attempt(200, on: replica, room: 10) == [.duplicate])
        }
    }

    @Test("a group that is recreated in time still deduplicates an outbox message")
    func remembered() throws {
        func insert() -> [InsertOutcome] {
            let message = InsertCommand.Message(
                record: [0x31], source: OutboxSource(identity: 7, origin: 1, sequence: 3),
                receivers: [
                    .init(
                        clientID: group.clientID, incarnation: 0,
                        options: DeliveryOptions(qos: 2, retain: false, queuesQoS0: false))
                ])
            let command = InsertCommand(tenant: group.tenant, messages: [message])
            return InboxHarness.outcomes(host.apply(.insert(command)))
        }
        _ = try #require(join("anna"))
        #expect(insert() == [.stored])
        #expect(leave("anna") == 0)
        #expect(insert() == [.noSession], "the group has no members")
        host.pass(seconds: 30)
        let other = GroupTests.copy(host)
        _ = try #require(join("bert"))
        #expect(insert() == [.duplicate])
        #expect(other.host.store.count == 4, "the record, its counters, the mark and its timestamp")
        other.host.lead()
        other.host.pass(seconds: 600)
        #expect(other.host.store.count == 4, "the mark waits for a survey")
        other.host.sweepMarks(PendingSources())
        other.host.pass(seconds: 61)
        #expect(other.host.store.isEmpty)
    }

    @Test(
        "a group that ends long after a message still deduplicates it, except in a format 1 log",
        arguments: [(ClusterVersion.rollingUpgrades, InsertOutcome.duplicate), (.legacy, .stored)])
    func endsLate(version: ClusterVersion, outcome: InsertOutcome) throws {
        let message = InsertCommand.Message(
            record: [0x31], source: OutboxSource(identity: 7, origin: 1, sequence: 3),
            receivers: [
                .init(
                    clientID: group.clientID, incarnation: 0,
                    options: DeliveryOptions(qos: 2, retain: false, queuesQoS0: false))
            ])
        let insert = InboxCommand.insert(InsertCommand(tenant: group.tenant, messages: [message]))
        host.version = version
        _ = try #require(join("anna"))
        #expect(InboxHarness.outcomes(host.apply(insert)) == [.stored])
        host.pass(seconds: 200)
        #expect(leave("anna") == 0)
        host.pass(seconds: 1)
        _ = try #require(join("bert"))
        #expect(InboxHarness.outcomes(host.apply(insert)) == [outcome])
    }

    @Test("a client cannot attach under a group's ID, and non-members get no messages")
    func strangers() throws {
        let incarnation = try #require(join("anna"))
        _ = insert("1", incarnation)
        credit("eve", token: 9, 5)
        #expect(leased().isEmpty)
        #expect(take(1, "eve") == nil)
        var client = TestClient("x")
        client.name = String(decoding: group.clientID, as: UTF8.self)
        let result = host.apply(
            .attach(
                AttachCommand(
                    session: client.session, principal: [], ownerEpoch: OwnerEpoch(9),
                    address: InboxHarness.home, connectionToken: 1, cleanStart: true,
                    expirySeconds: 5,
                    limits: .init(messagesMax: 1, bytesMax: 1, policy: .reject))))
        #expect(InboxResult.status(of: result) == .malformed)
    }

    private init(host: InboxHarness) { self.host = host }
    init() { self.init(host: InboxHarness()) }

    /// Returns the same state on a new leader, rebuilt from the stored rows.
    static func copy(_ host: InboxHarness) -> GroupTests {
        let other = host.rebuilt()
        other.lead()
        return GroupTests(host: other)
    }
}
