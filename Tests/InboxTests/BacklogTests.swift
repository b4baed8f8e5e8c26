import Base
import Inbox
import KV
import Testing

@Suite("The search for the longest queues")
struct BacklogTests {
    private let host = InboxHarness()

    private func addOffline(_ name: String, messages: Int) throws {
        var client = TestClient(name)
        try client.connect(host)
        client.disconnect(host)
        for _ in 0..<messages { host.insert("message", to: [client.receiver()]) }
    }

    private func pages(tenant: [UInt8] = [], ofGroups: Bool = false, limit: UInt16) throws
        -> [BacklogPage]
    {
        var query = BacklogQuery(tenant: tenant, isOfGroups: ofGroups, limit: limit)
        var pages: [BacklogPage] = []
        while true {
            let response = host.responses[host.ask(.backlogs(query))]
            let page = try #require(response.flatMap { BacklogPage.decode($0) })
            pages.append(page)
            guard let next = page.nextBucket else { return pages }
            query.firstBucket = next
        }
    }

    @Test("a page has the longest queues of the tenant, and says that it has left some out")
    func longest() throws {
        for count in [3, 0, 50, 7] { try addOffline("has-\(count)", messages: count) }
        let all = try pages(limit: 10)[0]
        #expect(all.entries.map(\.messages) == [50, 7, 3] && !all.isTruncated)
        let two = try pages(tenant: InboxHarness.tenant, limit: 2)[0]
        #expect(two.entries.map(\.name) == ["has-50", "has-7"].map { TestClient($0).session })
        #expect(two.isTruncated)
        #expect(try pages(tenant: Array("other".utf8), limit: 10)[0].entries.isEmpty)
    }

    @Test("a page examines a bounded number of sessions")
    func bounded() throws {
        for number in 0..<InboxLimits.listScanMax + 100 {
            try addOffline("client-\(number)", messages: number % 100 == 0 ? 1 : 0)
        }
        let found = try pages(limit: 1_000)
        #expect(found.count == 2)
        #expect(Set(found.flatMap(\.entries).map(\.name)).count == 83)
    }

    @Test("groups are listed apart from sessions, even if they are empty")
    func groups() throws {
        try addOffline("session", messages: 1)
        let group = SessionName(
            tenant: InboxHarness.tenant,
            clientID: InboxKeys.groupID(share: "$share", group: [0x67], filter: [0x61]))
        let limits = QueueLimits(messagesMax: 10, bytesMax: 0, policy: .dropNewest)
        host.apply(.groupJoin(GroupJoinCommand(group: group, member: [0x6D], limits: limits)))
        #expect(try pages(ofGroups: true, limit: 10)[0].entries.map(\.name) == [group])
        #expect(try pages(limit: 10)[0].entries.map(\.name) == [TestClient("session").session])
    }
}
