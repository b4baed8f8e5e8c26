import Base
import Inbox
import KV
import Testing

@Suite("Searches, tenant expiry and idempotency keys")
struct SearchTests {
    private let host = InboxHarness()

    private func addOffline(_ name: String, expiry: UInt32 = 3600) throws {
        var client = TestClient(name)
        try client.connect(host, expiry: expiry)
        client.disconnect(host)
    }

    /// Returns the number of sessions that each command has ended.
    private func expire(_ host: InboxHarness, idleSeconds: UInt32) throws -> [UInt32] {
        var counts: [UInt32] = []
        var next: UInt16? = 0
        while let bucket = next {
            let command = ExpireTenantCommand(
                tenant: InboxHarness.tenant, idleSeconds: idleSeconds, firstBucket: bucket)
            let result = try #require(ExpiryResult.decode(host.apply(.expireTenant(command))))
            counts.append(result.count)
            next = result.nextBucket
        }
        return counts
    }

    @Test("a search for a rare session scans a bounded number of records for each page")
    func boundedScan() throws {
        for number in 0..<InboxLimits.listScanMax + 100 { try addOffline("client-\(number)") }
        var criteria = SessionCriteria()
        criteria.clientID = Array("client-8200".utf8)
        var pages: [SearchResponse] = []
        repeat {
            let list = ListQuery(
                tenant: InboxHarness.tenant, cursor: pages.last?.cursor ?? [], limit: 10)
            let response = host.responses[host.ask(.search(list, criteria))]
            pages.append(try #require(response.flatMap { SearchResponse.decode($0) }))
        } while pages.last?.cursor.isEmpty == false
        #expect(pages.count == 2)
        #expect(pages.flatMap(\.matches).map(\.summary.clientID) == [criteria.clientID])
    }

    @Test("expiry ends idle sessions in bounded steps, and a rebuilt replica takes the same steps")
    func expiry() throws {
        for number in 0..<600 { try addOffline("old-\(number)") }
        try addOffline("forever", expiry: .max)
        host.pass(seconds: 100)
        try addOffline("recent", expiry: .max)
        var online = TestClient("online")
        try online.connect(host)
        let replica = host.rebuilt()
        let counts = try expire(host, idleSeconds: 100)
        #expect(counts.count == 3 && counts.reduce(0, +) == 601)
        #expect(try expire(replica, idleSeconds: 100) == counts)
        #expect(host.machine.storedSessions == 2)
        #expect(host.show(TestClient("recent"))?.expiresAt == .zero)
        #expect(try expire(host, idleSeconds: 0) == [1])
        #expect(host.show(online)?.isAttached == true)
    }

    @Test("a session that never expires has no timer")
    func neverExpires() throws {
        try addOffline("forever", expiry: .max)
        #expect(host.machine.nextDue.milliseconds == .max)
    }

    @Test("a key keeps its message's fingerprint and outcome when the range is rebuilt")
    func keyedOutcome() throws {
        let api = SessionName(tenant: InboxHarness.tenant, clientID: InboxKeys.publisherID([1]))
        func publish(_ host: InboxHarness, key: UInt8, fingerprint: UInt64) -> InboxStatus? {
            var command = OutboxPublishCommand(publisher: api, idempotencyKey: [key], record: [1])
            command.fingerprint = fingerprint
            return OutboxPutResult.decode(host.apply(.outboxPublish(command)))?.items.first?.status
        }
        func state(_ host: InboxHarness, key: UInt8) -> KeyedPublishState? {
            host.responses[host.ask(.keyedPublish(api, key: [key]))].flatMap {
                KeyedPublishState.decode($0)
            }
        }
        for key in 1...4 as ClosedRange<UInt8> {
            #expect(publish(host, key: key, fingerprint: 7) == .ok)
        }
        for sequence in 1...2 as ClosedRange<UInt64> {
            let item = OutboxDoneCommand.Item(clientID: api.clientID, sequences: [sequence])
            host.apply(
                .outboxDone(
                    OutboxDoneCommand(tenant: api.tenant, items: [item], isQueueFull: sequence == 2)
                ))
        }
        var done = OutboxDoneCommand(
            tenant: api.tenant, items: [.init(clientID: api.clientID, sequences: [4])])
        done.outcome = .dropped
        host.apply(.outboxDone(done))
        for replica in [host, host.rebuilt(isLeader: true)] {
            let states = (1...5).map { state(replica, key: $0) }
            #expect(states == [.complete, .queueFull, .pending, .dropped, nil])
            #expect(publish(replica, key: 1, fingerprint: 7) == .duplicate)
            #expect(publish(replica, key: 1, fingerprint: 8) == .keyReused)
        }
    }
}
