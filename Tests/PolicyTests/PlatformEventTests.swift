import Base
import Policy
import Testing

@Suite("Platform events")
struct PlatformEventTests {
    private static let start = Instant(nanoseconds: 0)

    private func event(
        _ client: String, _ detail: PlatformEvent.Detail = .sessionExpired,
        tenant: String = "default"
    ) -> PlatformEvent {
        var event = PlatformEvent(
            milliseconds: 7, tenant: TenantName(tenant) ?? .standard,
            subject: EventSubject(user: "u", clientID: client, peer: ""), detail: detail)
        event.isForTopics = true
        return event
    }

    private func drop(_ client: String, _ count: Int = 1, byClient: Bool = true) -> PlatformEvent {
        let drop = DroppedMessages(
            .session(.storedDropped(reason: .overflow)), reason: .overflow, count: count,
            isClientMessage: byClient)
        return event(client, .messageDropped(drop))
    }

    private func encoded(_ client: String, id: String = "1", tenant: String = "default")
        -> EncodedPlatformEvent
    {
        EncodedPlatformEvent(event(client, tenant: tenant), id: id, node: NodeID(1))
    }

    @Test("a client's text cannot break out of its JSON string")
    func json() {
        #expect(
            String(decoding: event("a\"b\n").json(id: "x-1", node: NodeID(3)), as: UTF8.self)
                == #"{"id":"x-1","type":"sessionExpired","time":7,"node":"3","tenant":"default","#
                + #""clientID":"a\"b\u000a","user":"u"}"#)
    }

    @Test(
        "a client ID becomes exactly one topic level",
        arguments: [("pump-7", "pump-7"), ("a/+#%", "a%2F%2B%23%25"), ("é\t", "é%09"), ("", "")])
    func topic(clientID: String, level: String) {
        #expect(
            EventTopic.name(.connected, clientID: clientID)
                == Array("$SYS/events/connected/\(level)".utf8))
    }

    @Test("long client IDs get short topics that differ")
    func longClientIDs() {
        let long = String(repeating: "x", count: 60_000)
        let topics = ["a", "b"].map { EventTopic.name(.connected, clientID: long + $0) }
        #expect(topics[0] != topics[1])
        #expect(topics[0].count < 100)
    }

    @Test("a flood of drops in one turn builds few events and keeps the total")
    func foldsDropsOfTurn() {
        var queue = PlatformEventQueue()
        for number in 0..<20_000 {
            let client = number % 5_000 + 1
            let key = PlatformEventQueue.DropKey(
                TenantSlot(0), .storedDropped, .overflow, client: UInt64(client),
                isClientMessage: true)
            if !queue.addDrops(1, to: key) { queue.append(drop("c\(client)"), for: key) }
        }
        let events = queue.take()
        #expect(events.count == PlatformEventQueue.namedDropsMax + 1)
        #expect(events.reduce(0) { $0 + ($1.drop?.count ?? 0) } == 20_000)
        #expect(events.first?.drop?.count == 4)
        #expect(events.last?.subject.clientID == "")
        #expect(queue.isEmpty)
    }

    @Test("the drops of one period name a bounded number of clients and keep the total")
    func aggregatesDrops() {
        var drops = DropAggregator()
        for number in 0..<6_000 { drops.add(drop("c\(number % 3_000)", 2)) }
        let events = drops.take()
        #expect(events.count == DropAggregator.namedMax + 1)
        #expect(events.reduce(0) { $0 + ($1.drop?.count ?? 0) } == 12_000)
        #expect(drops.take().isEmpty)
    }

    @Test("drop events that cause further drops come to an end", arguments: [1, 2, 50])
    func feedbackEnds(fullQueues: Int) {
        var feedback = DropFeedbackGuard()
        var (published, rounds) = (1, 0)
        while published > 0, rounds < 100 {
            let count = published
            published = (0..<fullQueues).count {
                feedback.admit(drop("c\($0)", count, byClient: false), now: Self.start) != nil
            }
            rounds += 1
        }
        #expect(published == 0)
    }

    @Test("drops of clients' messages are never withheld, and others again after a quiet time")
    func feedbackAdmits() {
        var feedback = DropFeedbackGuard()
        for _ in 0..<5 { #expect(feedback.admit(drop("c"), now: Self.start) != nil) }
        let counts = [10, 6, 6, 1].map {
            feedback.admit(drop("c", $0, byClient: false), now: Self.start)?.drop?.count
        }
        #expect(counts == [10, nil, 12, nil])
        feedback.forgetQuietClients(now: Self.start + DropFeedbackGuard.quietTime)
        #expect(feedback.admit(drop("c", byClient: false), now: Self.start) != nil)
    }

    @Test("a client's next event waits until the previous one is published, through retries")
    func keepsOrder() throws {
        var queue = EventTopicQueue()
        let events = [encoded("c", id: "1"), encoded("c", id: "2")]
        #expect(events.map { queue.append($0) } == [true, true])
        let taken = queue.next()
        let first = try #require(taken)
        #expect(queue.next() == nil)
        #expect(queue.retry(first.lane) == true)
        #expect(queue.next() == nil)
        queue.resume()
        #expect(queue.next()?.event == events[0])
        queue.finish(first.lane)
        #expect(queue.next()?.event == events[1])
        queue.finish(first.lane)
        #expect(queue.isEmpty)
    }

    @Test("an event that keeps failing is discarded")
    func givesUp() {
        var queue = EventTopicQueue()
        _ = queue.append(encoded("c"))
        var attempts = 0
        while let (lane, _) = queue.next(), attempts < 1_000 {
            attempts += 1
            if queue.retry(lane) { queue.resume() }
        }
        #expect(attempts == EventTopicQueue.attemptsMax)
        #expect(queue.isEmpty)
    }

    @Test("a tenant whose events are stuck leaves room for other tenants")
    func isolatesTenants() {
        var queue = EventTopicQueue()
        let large = encoded(String(repeating: "x", count: 60_000))
        for number in 0..<2_000 { _ = queue.append(encoded("c\(number)")) }
        var accepted = 0
        while queue.append(large) { accepted += 1 }
        #expect(accepted * large.byteCount <= EventTopicQueue.tenantBytesMax)
        while queue.next() != nil {}
        #expect(queue.append(encoded("c", tenant: "acme")) == true)
        #expect(queue.next()?.event.tenant.text == "acme")
    }

    @Test("the hub gives webhooks the types they want, and topics the events of enabled tenants")
    func routes() {
        let (hub, posted) = (PlatformEventHub(), Guarded<[String]>([]))
        #expect(!PlatformEventType.allCases.contains(where: hub.isWantedByWebhooks))
        hub.setWebhooks([.sessionExpired]) { events in
            posted.withLock { $0 += events.map(\.clientID) }
        }
        var disabled = event("disabled")
        disabled.isForTopics = false
        let events = [disabled, event("both"), event("topics", .subscribed([])), drop("full")]
        #expect(hub.receive(events).map(\.clientID) == ["both", "topics"])
        #expect(hub.flushDrops(now: Self.start).map(\.clientID) == ["full"])
        #expect(posted.withLock { $0 } == ["disabled", "both"])
    }
}
