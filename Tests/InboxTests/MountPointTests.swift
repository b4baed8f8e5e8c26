import Base
import Inbox
import KV
import Testing

@Suite("A session that moves to another mount point")
struct MountPointTests {
    private let pair = ReplicaPair()
    private let limits = QueueLimits(messagesMax: 10, bytesMax: 0, policy: .dropNewest)

    /// Attaches a new connection. Without a prefix, the session is left as an import leaves it.
    @discardableResult
    private func connect(
        _ prefix: String?, user: String = "user", after earlier: TestClient? = nil,
        cleanStart: Bool = false
    ) throws -> TestClient {
        var client = TestClient("device")
        if let earlier { pair.disconnect(earlier) }
        if prefix != nil { client.epoch = OwnerEpoch((earlier?.epoch.rawValue ?? 0) + 1) }
        var command = AttachCommand(
            session: client.session, principal: Array(user.utf8), ownerEpoch: client.epoch,
            address: client.address, connectionToken: client.token, cleanStart: cleanStart,
            expirySeconds: 3_600, limits: limits)
        if let prefix {
            command.login = StoredLogin.encode(
                [0, 1, 2], mountPoint: prefix.isEmpty ? nil : Array(prefix.utf8))
        }
        client.attached = try #require(AttachResult.decode(pair.apply(.attach(command))))
        client.incarnation = client.attached.incarnation
        return client
    }

    /// Returns the intents, which stay open unless `completes` is set.
    @discardableResult
    private func subscribe(
        _ client: TestClient, _ filters: [String], options: UInt8 = 1, completes: Bool = true
    ) throws -> [CompleteIntentsCommand.Completed] {
        let wanted = filters.map { StoredSubscription(filter: Array($0.utf8), options: options) }
        let command = SubscribeCommand(
            session: client.session, ownerEpoch: client.epoch, subscriptions: wanted,
            carrier: IntentCarrier(node: NodeID(2), epoch: LivenessEpoch(1)))
        let items = try #require(SubscriptionResult.decode(pair.apply(.subscribe(command)))).items
        let intents = zip(items, wanted).map {
            CompleteIntentsCommand.Completed(number: $0.intent, filter: $1.filter)
        }
        if completes { complete(intents, of: client) }
        return intents
    }

    private func complete(_ intents: [CompleteIntentsCommand.Completed], of client: TestClient) {
        pair.apply(.completeIntents(.init(session: client.session, intents: intents)))
    }

    /// Acts as the home worker. Returns the changes as `+FILTER` and `-FILTER`.
    @discardableResult
    private func changeRoutes(of client: TestClient) -> [String] {
        let intents = pair.leader.takeIntents().flatMap(\.intents)
        complete(
            intents.map { .init(number: $0.number, filter: $0.subscription.filter) }, of: client)
        return intents.map { ($0.isAddition ? "+" : "-") + string($0.subscription.filter) }
    }

    private func string(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

    private func filters(_ client: TestClient) -> Set<String> {
        Set(client.attached.subscriptions.map { string($0.filter) })
    }

    @discardableResult
    private func acknowledge(
        _ client: TestClient, _ sequences: some Sequence<UInt64>, as kind: AcknowledgementKind
    ) -> InboxStatus? {
        let item = AcknowledgeCommand.Item(
            clientID: client.clientID, ownerEpoch: client.epoch,
            entries: sequences.map { .init(sequence: $0, kind: kind) })
        let command = AcknowledgeCommand(tenant: InboxHarness.tenant, items: [item])
        return InboxResult.status(of: pair.apply(.acknowledge(command)))
    }

    /// Sets aside all that the queue has.
    private func setAside(_ client: TestClient) {
        var total: UInt64 = 0
        client.credit(pair.leader)
        pair.commitLeaderCommands()
        while case let pushed = pair.leader.takePushes(), !pushed.isEmpty {
            acknowledge(client, pushed.map(\.sequence), as: .setAside)
            total += UInt64(pushed.count)
            client.credit(pair.leader, messages: total + 4_000, restarts: false)
            pair.commitLeaderCommands()
        }
    }

    private func insert(qos: UInt8, expiry: UInt32? = nil, to client: TestClient) {
        let message = InsertCommand.Message(
            record: [1], expirySeconds: expiry, receivers: [client.receiver(qos: qos)])
        pair.apply(.insert(InsertCommand(tenant: InboxHarness.tenant, messages: [message])))
    }

    // MARK: Filters

    @Test(
        "each filter gets the new prefix, and the move lasts until the routes have changed",
        arguments: [("", "b/"), ("a/", "b/"), ("a/", ""), ("a/", "a/a/")])
    func filtersMove(old: String, new: String) throws {
        func all(_ prefix: String) -> [String] {
            ["\(prefix)#", "\(prefix)$SYS/x", "$share/g/\(prefix)cmd", "$oshare/g/\(prefix)+"]
        }
        var client = try connect(old)
        try subscribe(client, all(old))
        client = try connect(new, after: client)
        #expect(client.attached.isSessionPresent && client.attached.move?.awaitsRoutes == true)
        #expect(filters(client) == Set(all(new)))
        #expect(pair.leader.show(client)?.isMoving == true)
        pair.expectSame(client)
        let expected = all(new).map { "+" + $0 } + all(old).map { "-" + $0 }
        #expect(changeRoutes(of: client).sorted() == expected.sorted())
        #expect(pair.leader.show(client)?.isMoving == false)
        #expect(pair.leader.show(client)?.mountPoint == Array(new.utf8))
        #expect(try connect(new, after: client).attached.move == nil)
    }

    @Test("a new leader repeats the route changes, and the next connection waits for them")
    func interruptedMove() throws {
        var client = try connect("a/")
        try subscribe(client, ["a/cmd"])
        client = try connect("", after: client)
        let successor = pair.leader.rebuilt()
        successor.lead()
        successor.pass(seconds: 11)
        let repeated = successor.takeIntents().flatMap(\.intents).map(\.subscription.filter)
        #expect(Set(repeated.map(string)) == ["cmd", "a/cmd"])
        client = try connect("", after: client)
        #expect(client.attached.move?.awaitsRoutes == true && filters(client) == ["cmd"])
    }

    @Test("a route that an earlier connection adds after the move is removed again")
    func lateRoute() throws {
        var client = try connect("a/")
        let open = try subscribe(client, ["a/cmd"], completes: false)
        client = try connect("b/", after: client)
        _ = pair.leader.takeIntents()
        complete(open, of: client)
        #expect(changeRoutes(of: client) == ["-a/cmd"])
    }

    @Test("only an imported session keeps filters that lie below its first prefix")
    func imported() throws {
        var client = try connect(nil, user: "")
        try subscribe(client, ["a/cmd", "status"])
        client = try connect("a/", after: client)
        #expect(filters(client) == ["a/cmd", "a/status"])
        client = try connect("", after: client, cleanStart: true)
        try subscribe(client, ["a/cmd", "cmd"])
        #expect(try filters(connect("a/", after: client)) == ["a/a/cmd", "a/cmd"])
    }

    @Test("another user's filters stay, and the higher QoS wins if a filter lands on one of them")
    func otherUser() throws {
        var client = try connect("a/")
        try subscribe(client, ["a/low", "a/high"], options: 1)
        client = try connect("b/", user: "other", after: client)
        #expect(filters(client) == ["a/low", "a/high"] && client.attached.move == nil)
        try subscribe(client, ["b/low"], options: 0)
        try subscribe(client, ["b/high"], options: 2)
        client = try connect("a/", user: "other", after: client)
        let found = client.attached.subscriptions.map { "\(string($0.filter)) \($0.options)" }
        #expect(found.sorted() == ["a/high 2", "a/low 1"])
        #expect(pair.leader.show(client)?.subscriptionCount == 2)
        pair.expectSame(client)
    }

    @Test("a filter of the API loses its mark, and none becomes shared or too long")
    func specialFilters() throws {
        let long = "a/" + String(repeating: "x", count: Int(UInt16.max) - 2)
        var client = try connect("a/")
        try subscribe(client, ["a/#", "a/$share/g/x"], options: 1 | StoredSubscription.apiMark)
        client = try connect("", after: client)
        #expect(filters(client) == ["#", "a/$share/g/x"])
        #expect(client.attached.subscriptions.filter(\.isFromAPI).count == 1)
        client = try connect("a/", after: client, cleanStart: true)
        changeRoutes(of: client)
        try subscribe(client, [long])
        #expect(try connect("longer/", after: client).attached.move == nil)
    }

    @Test("a prefix that is too long for the login moves like any other")
    func longPrefix() throws {
        let prefix = String(repeating: "p", count: 300) + "/"
        var client = try connect(prefix)
        try subscribe(client, [prefix + "cmd"])
        #expect(pair.leader.rebuilt().show(client)?.mountPoint == Array(prefix.utf8))
        client = try connect("b/", after: client)
        #expect(filters(client) == ["b/cmd"])
        #expect(pair.leader.rebuilt().show(client)?.mountPoint == Array("b/".utf8))
    }

    @Test("replays of streams keep their positions, and those of retained messages start again")
    func replays() throws {
        var client = try connect("")
        try subscribe(client, ["state/#"])
        let layout = StreamLayout(name: "s", number: 1, keyLevel: nil, partitions: 1)
        let cursor = StreamCursor(layout, offsets: [7])
        for filter in ["$replay/s/earliest/+/cmd", "$stream/s"] {
            let replay = StoredReplay(.init(filter: Array(filter.utf8), options: 1), cursor)
            pair.apply(.feed(FeedCommand(client.session, client.epoch, replay, .open)))
        }
        let half = UnfinishedReplay(filter: Array("state/#".utf8), progress: Array(0..<20))
        pair.apply(.keepReplays(client.session, client.epoch, [half]))
        client = try connect("a/", after: client)
        let restarted = client.attached.unfinishedReplays.compactMap(\.unstarted?.filter)
        #expect(restarted.map(string) == ["a/state/#"])
        let ticket = pair.leader.ask(.replays(client.session))
        let replays = try #require(pair.leader.responses[ticket].flatMap(StoredReplay.decodeList))
        #expect(
            replays.map { string($0.subscription.filter) }.sorted()
                == ["$replay/s/earliest/+/a/cmd", "$stream/s/a/#"])
        #expect(replays.allSatisfy { $0.cursor == cursor })
    }

    @Test("before version 10, no filter moves and no entry is set aside")
    func version9() throws {
        for host in [pair.leader, pair.follower] { host.version = .purges }
        var client = try connect("a/")
        try subscribe(client, ["a/cmd"])
        client = try connect("b/", after: client)
        #expect(filters(client) == ["a/cmd"] && client.attached.move == nil)
        #expect(acknowledge(client, [1], as: .setAside) == .malformed)
        #expect(acknowledge(client, [1], as: .receivedEarlier) == .malformed)
    }

    // MARK: Queued messages

    @Test("entries that are set aside take no room, and are delivered under their own prefix")
    func setAsideAndReturn() throws {
        var client = try connect("a/")
        pair.insert(0..<10, to: [client], limits: limits)
        client = try connect("b/", after: client)
        setAside(client)
        pair.insert(10..<21, to: [client], limits: limits)
        #expect(pair.leader.show(client)?.queuedMessages == 20)
        #expect(text(pair.leader.takePushes()) == (10..<20).map { "\($0)" })
        pair.disconnect(client)
        pair.expectSame(client)
        client = try connect("a/", after: client)
        pair.expectSame(client)
        pair.insert(21..<22, to: [client], limits: limits)
        #expect(pair.drain(client) == Array(0..<20))
        #expect(pair.leader.machine.checkInvariants().isEmpty)
    }

    @Test("entries of several prefixes stay, although together they exceed the queue's limits")
    func severalMoves() throws {
        var client = try connect("a/")
        for (prefix, numbers) in [("b/", 0..<8), ("c/", 8..<14)] {
            pair.insert(numbers, to: [client], limits: limits)
            client = try connect(prefix, after: client)
            setAside(client)
        }
        #expect(pair.leader.show(client)?.setAsideMessages == 14)
        pair.expectSame(client)
        client = try connect("c/", after: client)
        #expect(client.attached.queuedMessages == 0 && pair.drain(client).isEmpty)
        client = try connect("", after: client)
        #expect(pair.drain(client) == Array(0..<14))
    }

    @Test("what was queued after the move is dropped instead of being set aside")
    func laterEntries() throws {
        var client = try connect("")
        pair.insert(0..<2, to: [client], limits: limits)
        client = try connect("b/", user: "other", after: client)
        pair.disconnect(client)
        pair.insert(2..<5, to: [client], limits: limits)
        client = try connect("b/", user: "other", after: client)
        setAside(client)
        let drops = pair.leader.takeDrops().filter { $0.reason == .notAuthorized }
        #expect(drops.reduce(0) { $0 + Int($1.count) } == 3)
        pair.expectSame(client)
        #expect(try pair.drain(connect("", after: client)) == [0, 1])
    }

    @Test(
        "more entries than there are packet IDs stay, and keep no new one waiting",
        arguments: [false, true])
    func packetIDs(ends: Bool) throws {
        let roomy = QueueLimits(messagesMax: 100_000, bytesMax: 0, policy: .dropNewest)
        var client = try connect("a/")
        for start in stride(from: 0, to: 66_000, by: 2_000) {
            pair.insert(start..<start + 2_000, to: [client], limits: roomy)
        }
        client = try connect("b/", after: client)
        setAside(client)
        insert(qos: 2, to: client)
        #expect(pair.leader.takePushes().map(\.sequence) == [66_001])
        acknowledge(client, [66_001], as: .pubrecReceived)
        #expect(pair.leader.show(client)?.setAsideMessages == 66_000)
        guard !ends else {
            pair.apply(.terminate(.init(session: client.session, publishesWill: false)))
            #expect(pair.leader.store.count > 60_000)
            for _ in 0..<20 { pair.pass(seconds: 1) }
            return #expect(pair.leader.store.isEmpty)
        }
        client = try connect("a/", after: client)
        #expect(client.attached.queuedMessages == 66_000)
        let reused = PushMessage.packetID(ofSequence: 66_001)
        #expect(client.attached.move?.contestedPacketIDs == [reused])
        #expect(pair.drain(client) == Array(0..<66_000))
    }

    @Test(
        "a PUBREC under another prefix finishes an entry, unless that was never sent",
        arguments: [false, true])
    func receivedEarlier(isSetAside: Bool) throws {
        var client = try connect("a/")
        for _ in 0..<2 { insert(qos: 2, to: client) }
        pair.disconnect(client, sentThrough: 1)
        client = try connect("b/", after: client)
        if isSetAside { setAside(client) }
        acknowledge(client, [1, 2], as: .receivedEarlier)
        if !isSetAside { setAside(client) }
        pair.expectSame(client)
        #expect(try pair.drainEntries(connect("a/", after: client)).map(\.sequence) == [2])
    }

    @Test("an entry that is set aside expires, also with QoS 2", arguments: [UInt8(1), 2])
    func expiry(qos: UInt8) throws {
        var client = try connect("a/")
        insert(qos: qos, expiry: 5, to: client)
        client = try connect("b/", after: client)
        setAside(client)
        pair.pass(seconds: 6)
        client = try connect("", after: client)
        #expect(client.attached.queuedMessages == 0)
        pair.expectSame(client)
    }

    @Test("a session that ends leaves no row of its mount point")
    func end() throws {
        var client = try connect("a/")
        pair.insert(0..<3, to: [client], limits: limits)
        client = try connect(String(repeating: "p", count: 300) + "/", after: client)
        setAside(client)
        pair.apply(.terminate(.init(session: client.session, publishesWill: false)))
        #expect(pair.leader.store.isEmpty)
    }
}
