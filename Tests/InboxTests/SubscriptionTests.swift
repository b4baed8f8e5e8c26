import Base
import Inbox
import KV
import Testing

@Suite("Subscriptions and their intents")
struct SubscriptionTests {
    let host = InboxHarness()

    func subscribe(
        _ client: TestClient, _ filters: [String], options: UInt8 = 1, max: UInt32 = 0
    ) -> SubscriptionResult? {
        SubscriptionResult.decode(
            host.apply(
                .subscribe(
                    SubscribeCommand(
                        session: client.session, ownerEpoch: client.epoch, filtersMax: max,
                        subscriptions: filters.map {
                            .init(filter: Array($0.utf8), options: options)
                        }))))
    }

    @Test("a discarded machine withdraws its usage, and its replacement counts it again")
    func usage() throws {
        let ledger = UsageLedger()
        let options = InboxMachine.Options(home: InboxHarness.home, hashSeed: 7, usage: ledger)
        let host = InboxHarness(machine: InboxMachine(options: options))
        host.lead()
        var anna = TestClient("anna")
        try anna.connect(host)
        host.apply(
            .subscribe(
                SubscribeCommand(
                    session: anna.session, ownerEpoch: anna.epoch,
                    subscriptions: ["a", "$share/g/a"].map {
                        .init(filter: Array($0.utf8), options: 1)
                    })))
        host.insert("kept", to: [anna.receiver()])
        var sum = UsageLedger.Amounts.zero
        func counted() -> UsageLedger.Amounts {
            ledger.drain { sum += $1 }
            return sum
        }
        let held = counted()
        #expect(held.storedSessions == 1 && held.storedBytes > InboxLimits.sessionBytes)
        #expect(held.subscriptions == 2 && held.sharedSubscriptions == 1)
        let upper = try host.split(before: anna.session).machine
        #expect(host.machine.holdings == [] && upper.holdings.map(\.amounts) == [held])
        upper.releaseUsage()
        #expect(counted() == .zero)
        let next = InboxMachine(options: options)
        for key in host.store.keys.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            if let value = host.store[key] {
                next.load(key: key.span.bytes, value: value.span.bytes)
            }
        }
        #expect(counted() == held)
    }

    func unsubscribe(_ client: TestClient, _ filters: [String]) -> SubscriptionResult? {
        SubscriptionResult.decode(
            host.apply(
                .unsubscribe(
                    UnsubscribeCommand(
                        session: client.session, ownerEpoch: client.epoch,
                        filters: filters.map { Array($0.utf8) }))))
    }

    func complete(
        _ client: TestClient, _ intents: [(UInt64, String)], isLate: Bool = false
    ) -> CompleteIntentsResult? {
        CompleteIntentsResult.decode(
            host.apply(
                .completeIntents(
                    CompleteIntentsCommand(
                        session: client.session,
                        intents: intents.map { .init(number: $0.0, filter: Array($0.1.utf8)) },
                        isLate: isLate))))
    }

    @Test("subscription changes from a superseded owner are rejected")
    func staleOwner() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        var old = anna
        old.epoch = OwnerEpoch(anna.epoch.rawValue - 1)
        #expect(subscribe(old, ["a"]) == nil)
        #expect(subscribe(anna, ["a"])?.items == [.init(outcome: .changed, intent: 1)])
        _ = complete(anna, [(1, "a")])
        #expect(unsubscribe(old, ["a"]) == nil)
        #expect(unsubscribe(anna, ["a"])?.items.map(\.outcome) == [.changed])
    }

    @Test("each filter is added, replaced or over the limit, and a resumed session has its filters")
    func outcomes() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let first = try #require(subscribe(anna, ["b", "a"], max: 2))
        #expect(
            first.items == [
                .init(outcome: .changed, intent: 1), .init(outcome: .changed, intent: 2),
            ])
        #expect(first.incarnation == anna.incarnation)
        #expect(complete(anna, [(1, "b"), (2, "a")])?.items.allSatisfy { $0.wasOpen } == true)
        let again = try #require(subscribe(anna, ["a", "c"], max: 2))
        #expect(
            again.items == [
                .init(outcome: .replaced, intent: 0), .init(outcome: .quotaExceeded, intent: 0),
            ])
        #expect(subscribe(anna, ["a"], options: 2)?.items == [.init(outcome: .replaced, intent: 3)])
        anna.disconnect(host)
        try anna.connect(host)
        #expect(
            anna.attached.subscriptions.map { String(decoding: $0.filter, as: UTF8.self) } == [
                "a", "b",
            ])
        #expect(anna.attached.subscriptions.map(\.options) == [2, 1])
    }

    @Test("unsubscribing from an unknown filter changes nothing")
    func absent() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = subscribe(anna, ["a"])
        _ = complete(anna, [(1, "a")])
        #expect(
            unsubscribe(anna, ["x", "a"])?.items == [
                .init(outcome: .absent, intent: 0), .init(outcome: .changed, intent: 2),
            ])
        #expect(host.show(anna)?.subscriptionCount == 0)
    }

    @Test("open intents are sent to the home worker in order when leadership changes")
    func leaderChange() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = subscribe(anna, ["a", "b"])
        _ = complete(anna, [(1, "a")])
        _ = unsubscribe(anna, ["a"])
        #expect(host.takeIntents().isEmpty)
        let other = host.rebuilt()
        other.lead()
        let intents = other.takeIntents().flatMap(\.intents)
        #expect(intents.map(\.number) == [2, 3])
        #expect(intents.map(\.isAddition) == [true, false])
        #expect(intents.allSatisfy { $0.incarnation == anna.incarnation })
    }

    @Test("an uncompleted intent is sent to the home worker after a timeout")
    func retry() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = subscribe(anna, ["a"])
        host.pass(seconds: 9)
        #expect(host.takeIntents().isEmpty)
        host.pass(seconds: 1)
        #expect(host.takeIntents().flatMap(\.intents).map(\.number) == [1])
        _ = complete(anna, [(1, "a")])
        host.pass(seconds: 60)
        #expect(host.takeIntents().isEmpty)
    }

    @Test("changes to one filter are serialized: the next is busy until the first completes")
    func busy() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = subscribe(anna, ["a"])
        let busy = SubscriptionResult.Item(outcome: .busy, intent: 0)
        #expect(unsubscribe(anna, ["a"])?.items == [busy])
        let both = subscribe(anna, ["a", "b"], options: 2)
        #expect(both?.items.map(\.outcome) == [.busy, .changed])
        #expect(host.show(anna)?.subscriptionCount == 2)
        host.pass(seconds: 1)
        #expect(subscribe(anna, ["a"], options: 2)?.items == [busy])
        #expect(host.takeIntents().flatMap(\.intents).map(\.number) == [1])
        _ = complete(anna, [(1, "a")])
        #expect(unsubscribe(anna, ["a"])?.items == [.init(outcome: .changed, intent: 3)])
    }

    @Test("an intent is left to its carrier node, and goes to the home worker once that is fenced")
    func carrier() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let carrier = IntentCarrier(node: NodeID(7), epoch: LivenessEpoch(3))
        host.apply(
            .subscribe(
                SubscribeCommand(
                    session: anna.session, ownerEpoch: anna.epoch,
                    subscriptions: [.init(filter: [0x61], options: 1)], carrier: carrier)))
        host.pass(seconds: 30)
        #expect(host.takeIntents().isEmpty)
        let other = host.rebuilt()
        other.lead()
        #expect(other.takeIntents().isEmpty)
        for epoch in [2, 3] as [UInt64] {
            other.index += 1
            other.machine.fence(
                NodeID(7), through: LivenessEpoch(epoch), at: other.position, output: other.output)
            other.settle()
            other.pass(seconds: 0)
            let intents = other.takeIntents().flatMap(\.intents)
            #expect(intents.map(\.number) == (epoch == 3 ? [1] : []))
        }
    }

    @Test("an intent that was carried out twice is followed by a repair to the current state")
    func repeated() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = subscribe(anna, ["a"], options: 2)
        _ = complete(anna, [(1, "a")])
        _ = subscribe(anna, ["a"], options: 1)
        #expect(complete(anna, [(2, "a")])?.items == [.init(wasOpen: true, isWanted: true)])
        #expect(host.takeIntents().isEmpty)
        let late = complete(anna, [(1, "a")], isLate: true)
        #expect(late?.items == [.init(wasOpen: false, isWanted: true)])
        let repair = try #require(host.takeIntents().flatMap(\.intents).first)
        #expect(repair.isAddition && repair.subscription.options == 1)
        let last = complete(anna, [(repair.number, "a")], isLate: true)
        #expect(last?.items.first?.wasOpen == true)
        #expect(host.takeIntents().isEmpty, "no further repair is needed")
    }

    @Test("completing an intent too late returns the current state of the subscription")
    func lateWorker() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = subscribe(anna, ["a"])
        _ = complete(anna, [(1, "a")])
        _ = unsubscribe(anna, ["a"])
        #expect(complete(anna, [(1, "a")])?.items == [.init(wasOpen: false, isWanted: false)])
        #expect(complete(TestClient("nobody"), [(1, "a")])?.items.first?.isWanted == false)
    }

    @Test("a clean start creates intents that remove the previous incarnation's routes")
    func cleanStart() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = subscribe(anna, ["a", "b"])
        let old = anna
        anna.disconnect(host)
        try anna.connect(host, cleanStart: true)
        #expect(!anna.attached.isSessionPresent && anna.attached.discardedSubscriptions == 2)
        #expect(anna.attached.subscriptions.isEmpty && anna.incarnation > old.incarnation)
        let intents = host.takeIntents().flatMap(\.intents)
        #expect(intents.map(\.isAddition) == [false, false])
        #expect(intents.allSatisfy { $0.incarnation == old.incarnation })
    }

    @Test("an ending session leaves the shared groups that it has unsubscribed from")
    func formerGroups() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        _ = subscribe(anna, ["a", "$share/g/a"])
        _ = complete(anna, [(1, "a"), (2, "$share/g/a")])
        _ = unsubscribe(anna, ["a", "$share/g/a"])
        _ = complete(anna, [(3, "a"), (4, "$share/g/a")])
        anna.disconnect(host)
        try anna.connect(host, cleanStart: true)
        let intents = host.takeIntents().flatMap(\.intents)
        #expect(intents.map(\.subscription.filter) == [Array("$share/g/a".utf8)])
        #expect(intents.map(\.isAddition) == [false])
    }

    @Test("subscriptions that do not fit in one result are queried in pages")
    func pages() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let filters = (0..<200).map { "\($0)/" + String(repeating: "x", count: 500) }
        _ = subscribe(anna, filters)
        anna.disconnect(host)
        try anna.connect(host)
        #expect(anna.attached.hasMoreSubscriptions)
        var all = anna.attached.subscriptions
        while true {
            let ticket = host.ask(.subscriptions(anna.session, skip: UInt32(all.count)))
            let page = try #require(
                host.responses[ticket].flatMap { SubscriptionsResponse.decode($0) })
            all += page.subscriptions
            if !page.hasMore { break }
        }
        #expect(Set(all.map(\.filter)).count == 200)
    }

    @Test("a long subscription list with additions and removals is the same after a restart")
    func longList() throws {
        var anna = TestClient("anna")
        try anna.connect(host)
        let filters = (0..<300).map { "\($0 * 7 % 300)/" + String(repeating: "x", count: $0 % 50) }
        _ = subscribe(anna, filters)
        _ = complete(anna, filters.enumerated().map { (UInt64($0 + 1), $1) })
        _ = unsubscribe(anna, stride(from: 0, to: 300, by: 3).map { filters[$0] })
        _ = subscribe(anna, stride(from: 1, to: 300, by: 3).map { filters[$0] }, options: 2)
        #expect(host.show(anna)?.subscriptionCount == 200)
        let description = try #require(host.machine.describe(anna.session))
        #expect(host.rebuilt().machine.describe(anna.session) == description)
    }

    @Test("a tenant's sessions are counted, limited, listed, terminated and expired")
    func administration() throws {
        var clients = (0..<5).map { TestClient("client-\($0)") }
        for at in clients.indices { try clients[at].connect(host) }
        let refused = host.apply(
            .attach(
                AttachCommand(
                    session: TestClient("one-more").session, principal: [],
                    ownerEpoch: OwnerEpoch(1 << 40), address: InboxHarness.home, connectionToken: 1,
                    cleanStart: false, expirySeconds: 60,
                    limits: .init(messagesMax: 1, bytesMax: 1, policy: .reject),
                    tenantSessionsMax: 5)))
        #expect(InboxResult.status(of: refused) == .quotaExceeded)
        _ = host.takeEvictions()
        let gone = host.apply(
            .terminate(TerminateCommand(session: clients[0].session, publishesWill: false)))
        #expect(InboxResult.status(of: gone) == .ok)
        #expect(host.takeEvictions().map(\.reason) == [.terminated])
        clients[1].disconnect(host)
        let changed = host.apply(
            .expireTenant(
                ExpireTenantCommand(tenant: InboxHarness.tenant, idleSeconds: 0, firstBucket: 0)))
        #expect(ExpiryResult.decode(changed)?.count == 1)
        var names: [String] = []
        var cursor: [UInt8] = []
        repeat {
            let ticket = host.ask(
                .search(
                    ListQuery(tenant: InboxHarness.tenant, cursor: cursor, limit: 1),
                    SessionCriteria()))
            let response = try #require(
                host.responses[ticket].flatMap { SearchResponse.decode($0) })
            names += response.matches.map { String(decoding: $0.summary.clientID, as: UTF8.self) }
            cursor = response.cursor
        } while !cursor.isEmpty
        #expect(names.sorted() == ["client-2", "client-3", "client-4"])
        #expect(host.machine.storedSessions == 3)
    }
}
