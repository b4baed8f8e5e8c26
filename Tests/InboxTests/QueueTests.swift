import Base
import Inbox
import KV
import Testing

@Suite("Queues of persistent sessions")
struct QueueTests {
    let host = InboxHarness()

    @Test("messages queued while a client is offline are pushed in order when it reconnects")
    func offlineThenOnline() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        #expect(!anna.attached.isSessionPresent && anna.attached.isStored)
        anna.disconnect(host)
        for text in ["one", "two", "three"] {
            #expect(host.insert(text, to: [anna.receiver()]) == [.stored])
        }
        try anna.connect(host)
        #expect(anna.attached.isSessionPresent && anna.attached.queuedMessages == 3)
        anna.credit(host)
        let pushes = host.takePushes()
        #expect(text(pushes) == ["one", "two", "three"])
        #expect(pushes.map(\.sequence) == [1, 2, 3])
        #expect(pushes.map(\.packetID) == [1, 2, 3])
        #expect(!pushes.contains { $0.flags.isRedelivery })
    }

    @Test("an owner that is caught up gets a message when it is applied, without a read")
    func straightPush() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        anna.credit(host)
        host.holdsReads = true
        host.insert("now", to: [anna.receiver(qos: 2, ids: [7, 9])])
        let pushes = host.takePushes()
        #expect(text(pushes) == ["now"] && host.reads.isEmpty)
        #expect(pushes.first?.subscriptionIDs == [7, 9])
        #expect(pushes.first?.flags.qos == 2)
    }

    @Test("pushes stop at the credit limit and resume with new credit")
    func creditBounds() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        anna.credit(host, messages: 2)
        for text in ["one", "two", "three", "four"] { host.insert(text, to: [anna.receiver()]) }
        #expect(text(host.takePushes()) == ["one", "two"])
        anna.credit(host, messages: 3, restarts: false)
        #expect(text(host.takePushes()) == ["three"])
        anna.credit(host, messages: 100, restarts: false)
        #expect(text(host.takePushes()) == ["four"])
        host.insert("five", to: [anna.receiver()])
        #expect(text(host.takePushes()) == ["five"])
    }

    @Test("messages acknowledged after an older, unacknowledged one do not hold memory")
    func gaps() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        host.insert("first", to: [anna.receiver()])
        for sequence in UInt64(2)...5_000 {
            host.insert("next", to: [anna.receiver()])
            anna.acknowledge(host, [sequence])
        }
        host.insert("last", to: [anna.receiver()])
        #expect(host.machine.metrics.queueBytes < 16 << 10)
        anna.credit(host)
        #expect(host.takePushes().map(\.sequence) == [1, 5_001])
    }

    @Test("a shared body is stored once and deleted when its last session no longer needs it")
    func sharedBody() throws {
        var clients = ["anna", "bert", "carl"].map { TestClient($0) }
        for at in clients.indices { try clients[at].connect(host) }
        let bodies = { host.store.keys.filter { $0[2] == 2 }.count }
        host.insert("shared", to: clients.map { $0.receiver() })
        #expect(bodies() == 1)
        clients[0].acknowledge(host, [1])
        clients[1].credit(host)
        #expect(text(host.takePushes()) == ["shared"])
        clients[1].acknowledge(host, [1])
        #expect(bodies() == 1)
        clients[2].disconnect(host, expiry: 0)
        #expect(bodies() == 0)
    }

    @Test("a message for many online sessions is sent once to each of their workers")
    func sharedPush() throws {
        var clients = (0..<20).map { TestClient("client-\($0)", token: UInt64($0 + 1)) }
        for at in clients.indices {
            clients[at].address.worker = WorkerIndex(UInt16(at % 2))
            try clients[at].connect(host)
            clients[at].credit(host, messages: at == 0 ? 1 : 1000)
        }
        host.insert("one", to: clients.map { $0.receiver() })
        host.insert("own", to: [clients[1].receiver()])
        host.insert("two", to: clients.map { $0.receiver() })
        #expect(host.sent.count(where: { $0.kind == .inboxPushShared }) == 4)
        clients[0].credit(host, restarts: false)
        let pushes = host.takePushMessages()
        for (at, client) in clients.enumerated() {
            let own = pushes.filter { $0.connectionToken == client.token }.flatMap(\.entries)
            #expect(text(own) == (at == 1 ? ["one", "own", "two"] : ["one", "two"]))
        }
    }

    @Test("at the limit of open reads, only sessions that need a read wait, and all are served")
    func manyReads() throws {
        let most = RangeLimits.openReadsMax
        var clients = (0..<most + 3).map { TestClient("client-\($0)", token: UInt64($0 + 1)) }
        for at in clients.indices {
            try clients[at].connect(
                host, limits: .init(messagesMax: 0, bytesMax: 0, policy: .dropNewest))
            host.insert("old", to: [clients[at].receiver()])
        }
        // The first session needs two pages.
        for _ in 0..<InboxLimits.backlogPageEntries {
            host.insert("old", to: [clients[0].receiver()])
        }
        host.holdsReads = true
        for client in clients {
            client.credit(host, messages: UInt64(InboxLimits.backlogPageEntries) + 1)
        }
        #expect(host.reads.count == most)
        // One of the waiting sessions ends, and a new session reuses its record slot.
        clients.remove(at: most).disconnect(host, expiry: 0)
        var anna = TestClient("anna", token: 1 << 20)
        try anna.connect(host)
        anna.credit(host)
        host.insert("now", to: [anna.receiver()])
        #expect(text(host.takePushes()) == ["now"])
        host.holdsReads = false
        host.settle()
        #expect(host.takePushMessages().map(\.connectionToken) == clients.map(\.token) + [1])
    }

    @Test("a backlog is read in small pages, which grow while publishers add to it")
    func pageSizes() throws {
        let page = InboxLimits.backlogPageEntries
        var anna = TestClient("anna")
        try anna.connect(host, limits: .init(messagesMax: 0, bytesMax: 0, policy: .dropNewest))
        for _ in 0..<6 * page { host.insert("old", to: [anna.receiver()]) }
        host.holdsReads = true
        anna.credit(host, messages: UInt64(8 * page))
        for _ in 0..<page { host.insert("new", to: [anna.receiver()]) }
        host.holdsReads = false
        host.settle()
        let pushes = host.takePushMessages()
        #expect(pushes.map(\.entries.count) == [page, 3 * page, page, page, page])
        #expect(pushes.flatMap(\.entries).map(\.sequence) == Array(1...UInt64(7 * page)))
    }

    @Test("a large message is read for only a few of its sessions at a time")
    func largeReads() throws {
        var clients = (0..<20).map { TestClient("client-\($0)", token: UInt64($0 + 1)) }
        for at in clients.indices {
            try clients[at].connect(
                host, limits: .init(messagesMax: 0, bytesMax: 0, policy: .dropNewest))
        }
        let large = String(repeating: "x", count: InboxLimits.openReadBytesMax / 16)
        host.insert(large, to: clients.map { $0.receiver() })
        host.holdsReads = true
        for client in clients { client.credit(host) }
        #expect(host.reads.count == 16)
        host.holdsReads = false
        host.settle()
        #expect(host.takePushMessages().map(\.connectionToken) == clients.map(\.token))
    }

    @Test("a resumed session gets DUP for sent messages and PUBREL for those with a PUBREC")
    func resume() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        anna.credit(host)
        for text in ["one", "two", "three"] { host.insert(text, to: [anna.receiver(qos: 2)]) }
        #expect(host.takePushes().count == 3)
        anna.acknowledge(host, [1], .pubrecReceived)
        anna.disconnect(host, sentThrough: 2)
        try anna.connect(host)
        #expect(anna.attached.sentThrough == 2)
        anna.credit(host)
        let pushes = host.takePushes()
        #expect(text(pushes) == ["pubrel", "two", "three"])
        #expect(pushes.map(\.flags.isRedelivery) == [true, true, false])
        #expect(anna.acknowledge(host, [1, 2, 3]) == [.ok])
        #expect(host.show(anna)?.queuedMessages == 0)
    }

    @Test("after the owner crashes, all pushed messages count as possibly sent")
    func crashOfOwner() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        anna.credit(host, messages: 2)
        for text in ["one", "two", "three"] { host.insert(text, to: [anna.receiver()]) }
        _ = host.takePushes()
        // The worker has lost track of the connection and releases it without a detach.
        anna.release(host)
        anna.token = 2
        let ticket = host.ask(anna.claim())
        #expect(host.responses[ticket] == nil)
        let evicted = try #require(host.takeEvictions().first)
        #expect(evicted.connectionToken == 1)
        anna.release(host)
        let response = try #require(host.responses[ticket].flatMap { ClaimResponse.decode($0) })
        #expect(response.sentThrough == 2)
    }

    @Test(
        "a full queue drops messages according to its policy",
        arguments: [
            (QueuePolicy.dropOldest, InsertOutcome.storedDroppingOldest, ["two", "three"]),
            (.dropNewest, .droppedFullMessages, ["one", "two"]),
            (.reject, .rejected, ["one", "two"]),
        ])
    func policies(policy: QueuePolicy, outcome: InsertOutcome, left: [String]) throws {
        var anna = TestClient("anna")
        try anna.connect(host, limits: .init(messagesMax: 2, bytesMax: 0, policy: policy))
        host.insert("one", to: [anna.receiver()])
        host.insert("two", to: [anna.receiver()])
        #expect(host.insert("three", to: [anna.receiver()]) == [outcome])
        anna.credit(host)
        #expect(text(host.takePushes()) == left)
    }

    @Test(
        "under any policy, a full queue drops a new message that must not displace others",
        arguments: QueuePolicy.allCases)
    func sparesOthers(policy: QueuePolicy) throws {
        var anna = TestClient("anna")
        try anna.connect(host, limits: .init(messagesMax: 1, bytesMax: 0, policy: policy))
        var receiver = anna.receiver(qos: 2)
        receiver.options = DeliveryOptions(qos: 2, sparesOthers: true)
        #expect(host.insert("one", to: [receiver]) == [.stored])
        #expect(host.insert("two", to: [receiver]) == [.droppedFullMessages])
        anna.credit(host)
        #expect(text(host.takePushes()) == ["one"])
    }

    @Test("the byte limit is enforced, and a message that can never fit displaces nothing")
    func bytesLimit() throws {
        var anna = TestClient("anna")
        try anna.connect(host, limits: .init(messagesMax: 0, bytesMax: 10, policy: .dropOldest))
        #expect(host.insert("12345", to: [anna.receiver()]) == [.stored])
        #expect(host.insert("123456", to: [anna.receiver()]) == [.storedDroppingOldest])
        #expect(host.insert("12345678901", to: [anna.receiver()]) == [.droppedFullBytes])
        #expect(host.show(anna)?.queuedBytes == 6)
    }

    @Test("a route for another incarnation or an unknown session is stale")
    func staleRoutes() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        var old = anna.receiver()
        old.incarnation -= 1
        let nobody = TestClient("nobody").receiver()
        #expect(
            host.insert("x", to: [old, nobody, anna.receiver()]) == [
                .noSession, .noSession, .stored,
            ])
    }

    @Test("a queue fills exactly to its byte limit")
    func lastByte() throws {
        var anna = TestClient("anna")
        try anna.connect(host, limits: .init(messagesMax: 0, bytesMax: 10, policy: .dropNewest))
        #expect(host.insert("123456", to: [anna.receiver()]) == [.stored])
        #expect(host.insert("12345", to: [anna.receiver()]) == [.droppedFullBytes])
        #expect(host.insert("1234", to: [anna.receiver()]) == [.stored])
        #expect(host.insert("1", to: [anna.receiver()]) == [.droppedFullBytes])
    }

    @Test("acknowledgements from a superseded owner are rejected")
    func staleAcknowledgement() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        host.insert("one", to: [anna.receiver()])
        let old = anna
        anna.disconnect(host)
        try anna.connect(host)
        #expect(old.acknowledge(host, [1]) == [.staleOwner])
        #expect(host.show(anna)?.queuedMessages == 1)
        #expect(anna.acknowledge(host, [1]) == [.ok])
    }

    @Test("QoS 0 is pushed only to an owner with credit, and is stored only on request")
    func qos0() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        anna.disconnect(host)
        #expect(host.insert("lost", to: [anna.receiver(qos: 0)]) == [.qos0Offline])
        #expect(host.takeDrops().map(\.reason) == [.qos0Offline])
        try anna.connect(host)
        #expect(host.insert("early", to: [anna.receiver(qos: 0)]) == [.qos0NotQueued])
        #expect(host.takeDrops().isEmpty && host.takePushes().isEmpty)
        #expect(host.insert("kept", to: [anna.receiver(qos: 0, queuesQoS0: true)]) == [.stored])
        anna.credit(host)
        #expect(text(host.takePushes()) == ["early", "kept"])
        let command = InboxCommand.insert(
            InsertCommand(
                tenant: InboxHarness.tenant,
                messages: [.init(record: Array("live".utf8), receivers: [anna.receiver(qos: 0)])]))
        host.send(.inboxUnlogged) { command.encode(into: &$0) }
        let pushes = host.takePushes()
        #expect(text(pushes) == ["live"] && pushes.first?.sequence == 0)
    }

    @Test("QoS 0 pushes beyond a worker's mail limit for the turn are dropped and counted")
    func unloggedFlood() throws {
        let room = InboxLimits.unloggedMailMax >> 20
        var receivers: [InsertCommand.Receiver] = []
        for number in 0..<room + 4 {
            var client = TestClient("client-\(number)", token: UInt64(number + 1))
            try client.connect(host)
            client.credit(host)
            receivers.append(client.receiver(qos: 0))
        }
        let record = [UInt8](repeating: 7, count: 1 << 20)
        let command = InboxCommand.insert(
            InsertCommand(
                tenant: InboxHarness.tenant,
                messages: receivers.map { .init(record: record, receivers: [$0]) }))
        let shared = InsertCommand(
            tenant: InboxHarness.tenant, messages: [.init(record: record, receivers: receivers)])
        host.send(.inboxUnlogged) { InboxCommand.insert(shared).encode(into: &$0) }
        #expect(host.takePushes().count == room + 4, "one copy serves all receivers")
        for _ in 0..<2 {
            host.send(.inboxUnlogged) { command.encode(into: &$0) }
            #expect(host.takePushes().count == room)
            let drops = host.takeDrops()
            #expect(drops.count == 4 && drops.allSatisfy { $0.reason == .mailboxFull })
        }
    }

    @Test("a QoS 0 message from an outbox is delivered once, however often it is retried")
    func repeatedQoS0() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        anna.credit(host)
        let source = OutboxSource(identity: 5, origin: 1, sequence: 1)
        let receiver = anna.receiver(qos: 0)
        #expect(host.insert("will", to: [receiver], source: source) == [.qos0NotQueued])
        #expect(host.insert("will", to: [receiver], source: source) == [.duplicate])
        #expect(text(host.takePushes()) == ["will"])
    }

    @Test("an offline session's messages expire by range time and are counted as dropped")
    func messageExpiry() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        anna.disconnect(host)
        anna.release(host)
        host.insert("brief", to: [anna.receiver()], expiry: 10)
        host.insert("long", to: [anna.receiver()], expiry: 1000)
        host.insert("always", to: [anna.receiver()])
        #expect(host.insert("late", to: [anna.receiver()], expiry: 0) == [.expired])
        host.pass(seconds: 12)
        #expect(host.show(anna)?.queuedMessages == 2)
        let drops = host.takeDrops()
        #expect(drops.map(\.reason) == [.messageExpired] && drops.first?.count == 1)
        try anna.connect(host)
        anna.credit(host)
        #expect(text(host.takePushes()) == ["long", "always"])
    }

    @Test("a QoS 2 message that was sent does not expire, before or after a reconnect")
    func sentMessageStays() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        anna.credit(host)
        host.insert("sent", to: [anna.receiver(qos: 2)], expiry: 10)
        #expect(text(host.takePushes()) == ["sent"])
        host.pass(seconds: 12)
        #expect(host.show(anna)?.queuedMessages == 1)
        anna.disconnect(host, sentThrough: 1)
        anna.release(host)
        host.insert("not sent", to: [anna.receiver(qos: 2)], expiry: 10)
        host.pass(seconds: 12)
        #expect(host.show(anna)?.queuedMessages == 1)
        try anna.connect(host)
        anna.credit(host)
        #expect(text(host.takePushes()) == ["sent"])
    }

    @Test("entries of one outbox are accepted in any order, each exactly once")
    func sourcesOutOfOrder() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let order: [UInt64] = [3, 1, 2, 30, 5, 29, 4, 61, 31, 60, 200, 199, 201]
        for sequence in order {
            let source = OutboxSource(identity: 9, origin: 1, sequence: sequence)
            #expect(host.insert("m", to: [anna.receiver(qos: 2)], source: source) == [.stored])
            for again in order.prefix(while: { $0 != sequence }) + [sequence] {
                let source = OutboxSource(identity: 9, origin: 1, sequence: again)
                let outcome = host.insert("m", to: [anna.receiver(qos: 2)], source: source)
                #expect(outcome == [.duplicate], "\(again) after \(sequence)")
            }
        }
    }

    @Test("duplicates from one outbox are dropped, whatever happens in between")
    func sources() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        func source(_ sequence: UInt64, origin: UInt64 = 1) -> OutboxSource {
            OutboxSource(identity: 5, origin: origin, sequence: sequence)
        }
        #expect(host.insert("a", to: [anna.receiver(qos: 2)], source: source(1)) == [.stored])
        #expect(host.insert("a", to: [anna.receiver(qos: 2)], source: source(1)) == [.duplicate])
        #expect(host.insert("b", to: [anna.receiver(qos: 2)], source: source(2)) == [.stored])
        #expect(host.insert("a", to: [anna.receiver(qos: 2)], source: source(1)) == [.duplicate])
        anna.acknowledge(host, [1, 2])
        #expect(host.insert("b", to: [anna.receiver(qos: 2)], source: source(2)) == [.duplicate])
        #expect(
            host.insert("c", to: [anna.receiver(qos: 2)], source: source(1, origin: 2))
                == [.stored])
    }

    @Test("a repeated fan-out cannot store a dropped message behind later ones")
    func droppedStaysDropped() throws {
        var anna = TestClient("anna")
        let limits = QueueLimits(messagesMax: 1, bytesMax: 0, policy: .dropNewest)
        try anna.connect(host, limits: limits)
        let (receiver, terms) = (anna.receiver(qos: 2), InsertTerms(limits: limits))
        func publish(_ sequence: UInt64, to replica: InboxHarness) -> [InsertOutcome] {
            let source = OutboxSource(identity: 5, origin: 1, sequence: sequence)
            return replica.insert("m", to: [receiver], source: source, terms: terms)
        }
        #expect(publish(1, to: host) == [.stored])
        #expect(publish(2, to: host) == [.droppedFullMessages])
        anna.acknowledge(host, [1])
        #expect(publish(3, to: host) == [.stored])
        anna.acknowledge(host, [2])
        for replica in [host, host.rebuilt()] {
            #expect(publish(2, to: replica) == [.droppedFullMessages])
            #expect(publish(3, to: replica) == [.duplicate])
            #expect(publish(4, to: replica) == [.stored])
        }
    }

    @Test("a log of format 1 still stores the repeat of a dropped message")
    func droppedInFormat1() throws {
        var anna = TestClient("anna")
        try anna.connect(host, limits: .init(messagesMax: 1, bytesMax: 0, policy: .dropNewest))
        let receiver = anna.receiver(qos: 2)
        func publish(_ sequence: UInt64) -> [InsertOutcome] {
            let source = OutboxSource(identity: 5, origin: 1, sequence: sequence)
            return host.insert("m", to: [receiver], source: source)
        }
        #expect(publish(1) == [.stored])
        #expect(publish(2) == [.droppedFullMessages])
        anna.acknowledge(host, [1])
        #expect(publish(2) == [.stored])
    }

    @Test("in version 3, a source is evicted after a minute")
    func manySources() throws {
        host.version = .isolation
        var anna = TestClient("anna")
        try anna.connect(host, limits: .init(messagesMax: 0, bytesMax: 0, policy: .dropNewest))
        let receiver = anna.receiver(qos: 2)
        func publish(_ identity: UInt64) -> [InsertOutcome] {
            let source = OutboxSource(identity: identity, origin: 1, sequence: 1)
            return host.insert("m", to: [receiver], source: source)
        }
        let last = UInt64(2 * InboxLimits.sourceMarksKept)
        #expect((1...last).allSatisfy { publish($0) == [.stored] })
        #expect((1...last).allSatisfy { publish($0) == [.duplicate] })
        // Once no duplicate can arrive any more, the next new source evicts the excess sources.
        host.pass(seconds: 120)
        #expect(publish(last + 1) == [.stored])
        #expect(publish(last) == [.duplicate])
        #expect(publish(1) == [.stored])
    }

    @Test("in version 3, a full source list evicts the same sources on every replica")
    func fullSources() throws {
        host.version = .isolation
        var anna = TestClient("anna")
        try anna.connect(host, limits: .init(messagesMax: 0, bytesMax: 0, policy: .dropNewest))
        let receiver = anna.receiver(qos: 2)
        func publish(_ identity: UInt64, to replica: InboxHarness) -> [InsertOutcome] {
            let source = OutboxSource(identity: identity, origin: 1, sequence: 1)
            return replica.insert("m", to: [receiver], source: source)
        }
        let last = UInt64(InboxLimits.sourceMarksMax)
        #expect((1..<last).allSatisfy { publish($0, to: host) == [.stored] })
        let restarted = host.rebuilt()
        restarted.version = .isolation
        let forgotten = UInt64(InboxLimits.sourceMarksKept / 2 + 1)
        for replica in [host, restarted] {
            // The first source fills the list. The second exceeds its limit.
            #expect(publish(last, to: replica) == [.stored])
            #expect(publish(last + 1, to: replica) == [.stored])
            #expect(publish(forgotten + 1, to: replica) == [.duplicate])
            #expect(publish(forgotten, to: replica) == [.stored])
        }
        #expect(restarted.store == host.store)
    }

    @Test("the window of unacknowledged entries never repeats a packet ID")
    func packetIDWindow() throws {
        var anna = TestClient("anna")
        try anna.connect(host, limits: .init(messagesMax: 0, bytesMax: 0, policy: .dropNewest))
        anna.credit(host, messages: 1 << 40)
        for _ in 0..<66 {
            var encoder = InsertEncoder(tenant: InboxHarness.tenant)
            for _ in 0..<1000 {
                [1].withUnsafeBytes { encoder.beginMessage(record: $0) }
                anna.clientID.withUnsafeBytes {
                    encoder.addReceiver(
                        clientID: $0, incarnation: anna.incarnation,
                        options: DeliveryOptions(qos: 1))
                }
            }
            encoder.finish()
            host.apply(bytes: encoder.array)
        }
        var pushed = host.takePushes()
        #expect(pushed.count == Int(InboxLimits.packetIDWindow))
        #expect(Set(pushed.map(\.packetID)).count == pushed.count)
        anna.acknowledge(host, [1])
        pushed = host.takePushes()
        #expect(pushed.map(\.sequence) == [InboxLimits.packetIDWindow + 1])
    }
}
