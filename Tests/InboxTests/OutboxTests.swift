import Base
import Inbox
import KV
import Testing

@Suite("Outboxes")
struct OutboxTests {
    let host = InboxHarness()

    func publish(
        _ client: TestClient, _ packetID: UInt16, _ text: String, _ host: InboxHarness? = nil
    ) -> OutboxPutResult.Item? {
        let result = (host ?? self.host).apply(
            .outboxPut(
                OutboxPutCommand(
                    tenant: InboxHarness.tenant,
                    items: [
                        .init(
                            clientID: client.clientID, ownerEpoch: client.epoch,
                            packetID: packetID, record: Array(text.utf8))
                    ])))
        return OutboxPutResult.decode(result)?.items.first
    }

    func done(_ client: TestClient, _ sequences: [UInt64], _ host: InboxHarness? = nil) {
        (host ?? self.host).apply(
            .outboxDone(
                OutboxDoneCommand(
                    tenant: InboxHarness.tenant,
                    items: [.init(clientID: client.clientID, sequences: sequences)])))
    }

    func pubrel(_ client: TestClient, _ packetIDs: [UInt16]) {
        host.apply(
            .pubrelReceived(
                PubrelReceivedCommand(
                    tenant: InboxHarness.tenant,
                    items: [
                        .init(
                            clientID: client.clientID, ownerEpoch: client.epoch,
                            packetIDs: packetIDs)
                    ])))
    }

    @Test("a resent entry tells whether a later one is done, and a survey finds its outbox")
    func resent() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        for packetID in 1...3 as ClosedRange<UInt16> { _ = publish(anna, packetID, "m") }
        let source = try #require(host.takeOutbox().first?.source)
        func isPending() -> Bool? {
            host.responses[host.ask(.pendingSources)].flatMap {
                PendingSources.decode(response: $0)
            }?.sources.mayContain(identity: source.identity, origin: source.origin)
        }
        done(anna, [2])
        host.lead()
        #expect(host.takeOutbox().map(\.isOvertaken) == [true, false] && isPending() == true)
        done(anna, [1, 3])
        #expect(isPending() == false)
    }

    @Test("a recovered range does not reuse a sequence number that it may have assigned before")
    func recovered() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        #expect(publish(anna, 1, "old")?.sequence == 1)
        host.term += 1 << 16
        #expect(publish(anna, 2, "new")?.sequence == 1 << 32)
        done(anna, [1])
        #expect(host.takeOutbox().map(\.source.sequence) == [1, 1 << 32])
    }

    @Test("the late completion of an earlier outbox does not remove the entry of a new one")
    func earlierOutbox() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = publish(anna, 1, "m")
        let origin = try #require(host.takeOutbox().first).source.origin
        let items = [OutboxDoneCommand.Item(clientID: anna.clientID, sequences: [1])]
        for (named, left) in [(origin - 1, 1), (origin, 0)] {
            host.apply(.outboxDone(.init(tenant: InboxHarness.tenant, items: items, origin: named)))
            host.pass(seconds: InboxLimits.retryMilliseconds / 1000 + 1)
            #expect(host.takeOutbox().count == left)
        }
    }

    @Test("a QoS 2 publish is recorded once until PUBREL frees its packet ID")
    func once() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        #expect(publish(anna, 5, "m") == .init(status: .ok, sequence: 1))
        #expect(publish(anna, 5, "m") == .init(status: .duplicate, sequence: 1))
        let ready = host.takeOutbox()
        #expect(ready.count == 1 && ready.first?.source.sequence == 1)
        #expect(ready.first?.isWill == false && ready.first?.record == Array("m".utf8))
        done(anna, [1])
        #expect(publish(anna, 5, "m")?.status == .duplicate)
        pubrel(anna, [5])
        #expect(publish(anna, 5, "n") == .init(status: .ok, sequence: 2))
        anna.disconnect(host)
        try anna.connect(host)
        #expect(anna.attached.inboundPacketIDs == [5])
    }

    @Test("entries are fanned out in order, a window at a time, and again after the retry timeout")
    func windowAndRetry() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let count = InboxLimits.outboxWindow + 8
        for number in 1...count { _ = publish(anna, UInt16(number), "m\(number)") }
        var ready = host.takeOutbox().map(\.source.sequence)
        #expect(ready == (1...UInt64(InboxLimits.outboxWindow)).map { $0 })
        done(anna, [1, 2, 3])
        ready = host.takeOutbox().map(\.source.sequence)
        #expect(ready == (1...3).map { UInt64(InboxLimits.outboxWindow + $0) })
        host.pass(seconds: InboxLimits.retryMilliseconds / 1000)
        ready = host.takeOutbox().map(\.source.sequence)
        #expect(ready == (0..<InboxLimits.outboxWindow).map { UInt64($0 + 4) })
        done(anna, (4...UInt64(count)).map { $0 })
        host.pass(seconds: 100)
        #expect(host.takeOutbox().isEmpty && host.machine.metrics.unfinished == 0)
    }

    @Test("outbox entries that are unsent at a split are sent by the new half")
    func cutWithUnsent() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let count = InboxLimits.outboxWindow + 3
        for number in 1...count { _ = publish(anna, UInt16(number), "m\(number)") }
        #expect(host.takeOutbox().count == InboxLimits.outboxWindow)
        let right = try host.split(before: anna.session)
        done(anna, [1, 2, 3], right)
        let next = (1...3).map { UInt64(InboxLimits.outboxWindow + $0) }
        #expect(right.takeOutbox().map(\.source.sequence) == next)
    }

    @Test("a new leader fans out accepted entries with the same source")
    func leaderChange() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = publish(anna, 1, "one")
        _ = publish(anna, 2, "two")
        let before = host.takeOutbox()
        done(anna, [1])
        let other = host.rebuilt()
        other.lead()
        let after = other.takeOutbox()
        #expect(after.map(\.source) == [before[1].source])
        #expect(publish(anna, 3, "three", other)?.sequence == 3)
    }

    @Test("an outbox outlives its session")
    func outlives() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = publish(anna, 1, "one")
        anna.disconnect(host, expiry: 0)
        #expect(!host.store.isEmpty)
        try anna.connect(host)
        #expect(!anna.attached.isSessionPresent && anna.attached.inboundPacketIDs.isEmpty)
        #expect(publish(anna, 1, "two")?.sequence == 2)
        done(anna, [1, 2])
        anna.disconnect(host, expiry: 0)
        #expect(host.store.isEmpty)
    }

    @Test("a publish with a known idempotency key adds nothing until the key expires")
    func idempotency() throws {
        let api = SessionName(
            tenant: InboxHarness.tenant, clientID: InboxKeys.publisherID(Array("key".utf8)))
        func publish(_ key: String) -> OutboxPutResult.Item? {
            let result = host.apply(
                .outboxPublish(
                    OutboxPublishCommand(
                        publisher: api, idempotencyKey: Array(key.utf8), record: [1])))
            return OutboxPutResult.decode(result)?.items.first
        }
        #expect(publish("a")?.status == .ok)
        #expect(publish("a") == .init(status: .duplicate, sequence: 1))
        #expect(publish("b")?.sequence == 2)
        #expect(host.takeOutbox().count == 2)
        host.apply(
            .outboxDone(
                OutboxDoneCommand(
                    tenant: api.tenant, items: [.init(clientID: api.clientID, sequences: [1, 2])])))
        host.pass(seconds: InboxLimits.idempotencyMilliseconds / 1000 + 1)
        #expect(host.store.isEmpty)
        #expect(publish("a")?.status == .ok)
        let forged = OutboxPublishCommand(
            publisher: TestClient("anna").session, idempotencyKey: [], record: [])
        #expect(InboxResult.status(of: host.apply(.outboxPublish(forged))) == .malformed)
    }

    @Test("a publish from a previous owner or for an unknown session is rejected")
    func fenced() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let old = anna
        anna.disconnect(host)
        try anna.connect(host)
        #expect(publish(old, 1, "x")?.status == .staleOwner)
        #expect(publish(TestClient("nobody"), 1, "x")?.status == .noSession)
    }

    @Test("an outbox is bounded and reports when it is half full")
    func bounded() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        for number in 1...InboxLimits.outboxEntriesMax {
            let status: InboxStatus = number > InboxLimits.outboxEntriesHighWater ? .crowded : .ok
            #expect(publish(anna, UInt16(number), "x")?.status == status)
        }
        #expect(publish(anna, 9999, "x")?.status == .quotaExceeded)
    }
}
