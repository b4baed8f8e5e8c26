import Base
import Inbox
import KV
import Testing

@Suite("Purges of tenants and users")
struct PurgeTests {
    private let host = InboxHarness()
    private let will = StoredWill(delaySeconds: 60, record: Array("gone".utf8))

    @discardableResult
    private func purge(_ host: InboxHarness, user: String = "", through: UInt64 = 0)
        -> PurgeResult?
    {
        let command = PurgeCommand(
            tenant: InboxHarness.tenant, user: Array(user.utf8), firstBucket: 0, through: through)
        return PurgeResult.decode(host.apply(.purge(command)))
    }

    @Test("a tenant's purge discards every will and leaves no row, also on a rebuilt replica")
    func tenant() throws {
        var (online, away, clean) = (TestClient("online"), TestClient("away"), TestClient("clean"))
        try online.connect(host, will: will)
        try clean.connect(host, expiry: 0, will: will)
        try away.connect(host, will: will)
        away.disconnect(host)
        let found = try #require(purge(host))
        #expect(found.sessions == 2 && found.records == 3 && found.nextBucket == nil)
        #expect(host.machine.storedSessions == 2)
        for replica in [host.rebuilt(), host] {
            #expect(purge(replica, through: found.newest) == found)
            #expect(replica.store.isEmpty)
        }
        #expect(host.takeOutbox().isEmpty)
        #expect(host.takeEvictions().count == 2)
    }

    @Test("a user's purge ends only that user's sessions, and publishes their wills")
    func user() throws {
        var client = TestClient("away")
        try client.connect(host, will: will)
        client.disconnect(host)
        #expect(purge(host, user: "other", through: .max)?.sessions == 0)
        #expect(host.machine.storedSessions == 1)
        #expect(purge(host, user: "user", through: .max)?.sessions == 1)
        #expect(host.machine.storedSessions == 0)
        #expect(host.takeOutbox().count == 1)
    }

    @Test("a command that arrives late spares the session of a successor")
    func lateCommand() throws {
        var client = TestClient("backend")
        try client.connect(host)
        client.disconnect(host)
        let found = try #require(purge(host))
        purge(host, through: found.newest)
        #expect(host.machine.storedSessions == 0)
        host.pass(seconds: 1)
        try client.connect(host)
        purge(host, through: found.newest)
        #expect(host.machine.storedSessions == 1)
    }
}
