import Base
import Inbox
import KV
import Testing

@Suite("The queues of a sink for all tenants")
struct TenantQueueTests {
    private let pair = ReplicaPair()
    private let id = SinkQueueID.tenantQueue(origin: SinkQueueID.origin(name: "all", number: 1))
    private let unlimited = QueueLimits(messagesMax: .max / 2, bytesMax: 0, policy: .backpressure)

    private func name(_ tenant: String) -> SessionName {
        SessionName(tenant: Array(tenant.utf8), clientID: id)
    }

    @discardableResult
    private func insert(_ numbers: Range<Int>, in tenant: String, limits: QueueLimits? = nil)
        -> [InsertOutcome]
    {
        let receiver = InsertCommand.Receiver(
            clientID: id, incarnation: 0, options: DeliveryOptions(qos: 1))
        let terms = InsertTerms(limits: limits ?? unlimited)
        let messages = numbers.map {
            InsertCommand.Message(record: Array("\($0)".utf8), terms: terms, receivers: [receiver])
        }
        let command = InsertCommand(tenant: Array(tenant.utf8), messages: messages)
        return InboxHarness.outcomes(pair.apply(.insert(command)))
    }

    private func list(_ query: TenantBacklogQuery? = nil, on host: InboxHarness? = nil) throws
        -> TenantBacklogPage
    {
        let host = host ?? pair.leader
        let ticket = host.ask(.tenantBacklogs(query ?? TenantBacklogQuery(queueID: id)))
        return try #require(host.responses[ticket].flatMap(TenantBacklogPage.decode))
    }

    private func tenants(_ page: TenantBacklogPage) -> [String] {
        page.entries.map { String(decoding: $0.tenant, as: UTF8.self) }.sorted()
    }

    private func fetch(_ backlog: TenantBacklog, bytesMax: Int = .max) -> RecordsResponse? {
        let query = TenantFetchQuery(
            queue: SessionName(tenant: backlog.tenant, clientID: id),
            incarnation: backlog.incarnation, from: 0, limit: 300, bytesMax: bytesMax)
        let ticket = pair.leader.ask(.fetch(query))
        pair.commitLeaderCommands()
        return pair.leader.responses[ticket].flatMap(RecordsResponse.decode)
    }

    @discardableResult
    private func finish(_ sequences: [UInt64], of backlog: TenantBacklog) -> InboxStatus? {
        let command = FinishCommand(
            queue: SessionName(tenant: backlog.tenant, clientID: id),
            incarnation: backlog.incarnation, sequences: sequences)
        return InboxResult.status(of: pair.apply(.finish(command)))
    }

    private func drain(_ backlog: TenantBacklog) throws -> [Int?] {
        var numbers: [Int?] = []
        while true {
            let entries = try #require(fetch(backlog)).entries
            if entries.isEmpty { return numbers }
            numbers += entries.map { Int(String(decoding: $0.record, as: UTF8.self)) }
            try #require(finish(entries.map(\.sequence), of: backlog) == .ok)
        }
    }

    private func purge(_ tenant: String, through: UInt64) throws -> PurgeResult {
        let command = PurgeCommand(
            tenant: Array(tenant.utf8), user: [], firstBucket: 0, through: through)
        return try #require(PurgeResult.decode(pair.apply(.purge(command))))
    }

    @Test("an audit lists more queues than fit into one result")
    func longAudit() throws {
        let count = 800
        for number in 0..<count {
            insert(0..<1, in: String(repeating: "t", count: 60) + "\(number)")
        }
        var command = AuditCommand(.routine)
        var found: [[UInt8]] = []
        for _ in 0..<10 where !command.isAtEnd {
            let result = pair.apply(.audit(command))
            #expect(result.count <= RangeLimits.resultBytesMax)
            let page = try #require(AuditPage.decode(result))
            found += page.queues.map(\.name.tenant)
            command = page.next
        }
        #expect(found.count == count && Set(found).count == count)
    }

    @Test("the first insert creates a queue, which counts as no session")
    func creation() throws {
        #expect(insert(0..<3, in: "acme") == [.stored, .stored, .stored])
        let backlog = try #require(try list().entries.first)
        #expect(backlog.oldestSequence == 1 && backlog.newestSequence == 3)
        #expect(backlog.messages == 3 && backlog.bytes == 3)
        #expect(pair.leader.machine.holdings.map(\.amounts.storedSessions) == [0])
        #expect(pair.leader.store == pair.follower.store)
        #expect(try list(on: pair.leader.rebuilt(isLeader: true)).entries == [backlog])
    }

    @Test("a range that has not heard of the upgrade yet loses no message")
    func version() {
        for host in [pair.leader, pair.follower] { host.version = VersionRange.supported.oldest }
        #expect(insert(0..<1, in: "acme") == [.stored])
    }

    @Test("a long queue is fetched in order, with a bounded index")
    func longQueue() throws {
        for start in stride(from: 0, to: 3_000, by: 500) { insert(start..<start + 500, in: "acme") }
        let backlog = try #require(try list().entries.first)
        #expect(backlog.messages == 3_000)
        #expect(fetch(backlog, bytesMax: 1)?.entries.count == 1)
        // A paged entry cannot be finished, so it must not be fetched.
        let paged = TenantFetchQuery(
            queue: name("acme"), incarnation: backlog.incarnation,
            from: UInt64(InboxLimits.residentEntriesFetched) + 1, limit: 1, bytesMax: 1)
        let response = pair.leader.responses[pair.leader.ask(.fetch(paged))]
        #expect(response.flatMap(RecordsResponse.decode)?.entries.isEmpty == true)
        #expect(try drain(backlog) == Array(0..<3_000))
        #expect(try list().entries.isEmpty)
        #expect(pair.leader.store == pair.follower.store)
        insert(0..<1, in: "acme")
        #expect(try list().entries.map(\.oldestSequence) == [3_001])
    }

    @Test("each tenant's queue has the limits of its last insert to itself")
    func limits() throws {
        let small = QueueLimits(messagesMax: .max / 2, bytesMax: 2, policy: .backpressure)
        #expect(insert(0..<3, in: "acme", limits: small) == [.stored, .stored, .rejected])
        #expect(insert(0..<1, in: "other", limits: small) == [.stored])
        #expect(insert(3..<4, in: "acme") == [.stored])
    }

    @Test("the pages of all partitions list each tenant once")
    func pages() throws {
        let all = (0..<InboxLimits.listPageMax + 50).map { "t\($0)" }
        for tenant in all { insert(0..<1, in: tenant) }
        let first = try list()
        let next = try #require(first.nextBucket)
        let second = try list(TenantBacklogQuery(queueID: id, firstBucket: next))
        #expect(second.nextBucket == nil)
        #expect((tenants(first) + tenants(second)).sorted() == all.sorted())
        let parts = try (0..<3).map {
            tenants(try list(TenantBacklogQuery(queueID: id, partition: $0, of: 3)))
        }
        #expect(parts.joined().sorted() == all.sorted())
        #expect(try list(TenantBacklogQuery(queueID: id + [0x2A])).entries.isEmpty)
    }

    @Test("a listing asks for one wake-up")
    func wakeUp() throws {
        let waker = TenantBacklogQuery.Waker(address: InboxHarness.home, token: 7)
        for _ in 0..<2 { _ = try list(TenantBacklogQuery(queueID: id, waker: waker)) }
        insert(0..<2, in: "acme")
        insert(0..<1, in: "other")
        #expect(pair.leader.takePushMessages().map(\.connectionToken) == [7])
    }

    @Test("a purge drops the queue, and a late acknowledgement spares the successor")
    func successor() throws {
        insert(0..<2, in: "acme")
        let old = try #require(try list().entries.first)
        insert(0..<1, in: "other")
        let found = try purge("acme", through: 0)
        #expect(found.records == 1 && found.backlogs == 1 && found.sessions == 0)
        _ = try purge("acme", through: found.newest)
        let drops = pair.leader.takeDrops()
        #expect(drops.map(\.reason) == [.purged] && drops.map(\.count) == [2])
        #expect(tenants(try list()) == ["other"])
        insert(5..<7, in: "acme")
        #expect(finish([1, 2], of: old) == .noSession)
        #expect(fetch(old) == nil)
        let new = try #require(try list().entries.first { $0.tenant == old.tenant })
        #expect(try drain(new) == [5, 6])
    }

    @Test("after a split, each half lists its own queues")
    func split() throws {
        let all = (0..<20).map { "t\($0)" }
        for tenant in all { insert(0..<1, in: tenant) }
        let middle = try list().entries[10].tenant
        let right = try pair.leader.split(before: SessionName(tenant: middle, clientID: id))
        let lower = try list()
        let cut = try #require(lower.nextBucket)
        let upper = try list(TenantBacklogQuery(queueID: id, firstBucket: cut), on: right)
        #expect(lower.entries.count == 10)
        #expect((tenants(lower) + tenants(upper)).sorted() == all.sorted())
    }
}
