import Base
import Inbox
import KV
import Testing

/// The rows of a backup, rewritten for other ranges and loaded into new machines.
@Suite("Restoring the inbox")
struct RestoreTests {
    private let host = InboxHarness()
    private let group = SessionName(
        tenant: InboxHarness.tenant,
        clientID: InboxKeys.groupID(share: "$share", group: [0x67], filter: [0x61]))
    private let limits = QueueLimits(messagesMax: 10, bytesMax: 0, policy: .dropNewest)

    /// Returns one leader for each new range. The sessions in `members` subscribe to the group.
    private func restore(ranges count: Int, members: [TestClient] = []) throws -> [InboxHarness] {
        let ranges = RangeMap.initialRanges(
            store: .inbox, count: count, node: NodeID(9), workers: 1)
        let pairs = host.store.sorted { $0.key.lexicographicallyPrecedes($1.key) }
        var restore = InboxRestore(ranges: ranges.map(\.bounds))
        var reader = InboxRowReader()
        for (key, value) in pairs {
            let row = reader.read(key: key, value: value)
            restore.survey(try #require(row), of: reader.record)
            if row == .meta, let record = reader.record,
                members.contains(where: { $0.session == record.name })
            {
                restore.addMember(record, to: group)
            }
        }
        var rows: [InboxRestore.Pair] = []
        reader = InboxRowReader()
        for (key, value) in pairs {
            let row = reader.read(key: key, value: value)
            rows += restore.rewrite(try #require(row), of: reader.record, (key, value))
        }
        rows += restore.remainingRows(at: WallTime(milliseconds: host.now))
        return ranges.map { range in
            let stored = InboxHarness(now: host.now + 1)
            for (key, value) in rows where range.bounds.contains(key) {
                stored.engine.pairs[key] = value
            }
            let restored = stored.rebuilt()
            restored.machine.rangeChanged(range)
            restored.lead()
            restored.pass(seconds: 0)
            return restored
        }
    }

    private func offline(_ name: String) throws -> TestClient {
        var client = TestClient(name)
        try client.connect(host)
        client.disconnect(host)
        return client
    }

    private func name(of member: TestClient) -> [UInt8] {
        GroupMemberName.stored(member.clientID, incarnation: member.incarnation)
    }

    private func join(_ member: [UInt8]) {
        host.apply(.groupJoin(GroupJoinCommand(group: group, member: member, limits: limits)))
    }

    private func insertIntoGroup(_ text: String, _ host: InboxHarness) -> [InsertOutcome] {
        let options = DeliveryOptions(qos: 1)
        return host.insert(
            text, to: [.init(clientID: group.clientID, incarnation: 0, options: options)])
    }

    private func lease(to member: TestClient, _ host: InboxHarness) -> [String] {
        host.send(.groupCredit) {
            GroupCreditMessage(
                group: group, member: name(of: member), connectionToken: 1, credit: 10,
                ownerEpoch: OwnerEpoch(0)
            ).encode(into: &$0)
        }
        return host.take(.groupPush).flatMap { message in
            text(message.body.withUnsafeBytes { GroupPushMessage.decode($0) }?.entries ?? [])
        }
    }

    @Test("every queue gets a shared body, and its copies are deleted", arguments: [1, 3, 64])
    func sharedBodies(ranges: Int) throws {
        let clients = try (0..<12).map { try offline("client-\($0)") }
        let payload = String(repeating: "x", count: 64 << 10)
        host.insert(payload, to: clients.map { $0.receiver() })
        _ = try host.split(before: clients[5].session)
        func bodies(_ host: InboxHarness) -> Int {
            host.store.keys.count { $0[2] == InboxKeys.bodyArea }
        }
        try #require(bodies(host) == 2)
        var delivered = 0
        for restored in try restore(ranges: ranges) {
            for var client in clients where restored.show(client) != nil {
                try client.connect(restored)
                client.credit(restored)
                let pushes = restored.takePushes()
                if text(pushes) == [payload] { delivered += 1 }
                client.acknowledge(restored, pushes.map(\.sequence))
            }
            #expect(bodies(restored) == 0)
        }
        #expect(delivered == clients.count)
    }

    @Test("a connected session is detached, and its will is published")
    func connections() throws {
        var client = TestClient("client")
        try client.connect(host, will: StoredWill(delaySeconds: 0, record: Array("gone".utf8)))
        let restored = try restore(ranges: 1)[0]
        #expect(restored.show(client)?.isAttached == false)
        #expect(restored.takeOutbox().map(\.record) == [Array("gone".utf8)])
    }

    @Test("a subscriber becomes a member of its group, which keeps its queue or is created")
    func missingMember() throws {
        let (former, late) = (try offline("former"), try offline("late"))
        let created = try restore(ranges: 1, members: [late])[0]
        #expect(insertIntoGroup("new", created) == [.stored])
        #expect(lease(to: late, created) == ["new"])

        join(name(of: former))
        #expect(insertIntoGroup("old", host) == [.stored])
        let kept = try restore(ranges: 1, members: [late])[0]
        #expect(lease(to: former, kept) == [])
        #expect(lease(to: late, kept) == ["old"])
    }

    @Test("a group ends if it has only clean members and members without a subscription")
    func formerMembers() throws {
        join(name(of: try offline("former")))
        join(GroupMemberName.transient(InboxHarness.home, LivenessEpoch(1), connectionToken: 1))
        #expect(insertIntoGroup("old", host) == [.stored])
        let restored = try restore(ranges: 1)[0]
        #expect(insertIntoGroup("new", restored) == [.noSession])
        #expect(restored.takeDrops().map(\.count) == [1])
    }

    /// Moves an entry of the group into a member's queue, as the member's worker does with QoS 2.
    private func transfer(
        _ sequence: UInt64, to member: TestClient, _ replica: InboxHarness
    ) throws -> [InsertOutcome] {
        var reader = InboxRowReader()
        let key = InboxKeys.sessionPrefix(group) + [1]
        _ = reader.read(key: key, value: try #require(replica.store[key]))
        let source = OutboxSource(
            identity: PendingSources.identity(ofEntry: sequence, inGroup: group.clientID),
            origin: try #require(reader.record).incarnation, sequence: 1)
        return replica.insert("m", to: [member.receiver(qos: 2)], source: source)
    }

    @Test("a member that was copied after its group accepts the entry numbers that are used again")
    func reusedNumbers() throws {
        let member = try offline("member")
        join(name(of: member))
        #expect(insertIntoGroup("taken", host) == [.stored])
        host.apply(
            .groupTake(GroupTakeCommand(group: group, member: name(of: member), sequences: [1])))
        let outbox = OutboxSource(identity: 7, origin: 7, sequence: 1)
        #expect(host.insert("m", to: [member.receiver(qos: 2)], source: outbox) == [.stored])
        #expect(try [1, 2].flatMap { try transfer($0, to: member, host) } == [.stored, .stored])

        let restored = try restore(ranges: 1, members: [member])[0]
        #expect(try transfer(1, to: member, restored) == [.duplicate])
        #expect(try transfer(2, to: member, restored) == [.stored])
        #expect(restored.insert("m", to: [member.receiver(qos: 2)], source: outbox) == [.duplicate])
    }

    @Test("a truncated row and a row of an unknown kind are malformed")
    func malformed() throws {
        let prefix = InboxKeys.sessionPrefix(try offline("client").session)
        let meta = try #require(host.store[prefix + [1]])
        var reader = InboxRowReader()
        #expect(reader.read(key: prefix + [1], value: meta.dropLast()) == nil)
        #expect(reader.read(key: prefix + [1], value: meta) == .meta)
        #expect(reader.read(key: prefix + [200], value: [1]) == nil)
    }
}
