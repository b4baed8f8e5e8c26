import NodeAPI
import Policy
import Testing

@Suite("The usage of a node")
struct UsagePageTests {
    private func page(startedAt: UInt64, revision: UInt64, renewedAt: UInt64) -> UsagePage {
        var traffic = Traffic()
        traffic.messagesIn = 3
        let row = UsagePage.Row(tenant: .standard, renewedAt: renewedAt, traffic: traffic)
        return UsagePage(startedAt: startedAt, deletionRevision: revision, rows: [row])
    }

    @Test(
        "the workers' counters are summed, since the last start or reset",
        arguments: [(0, 11), (20, 20)] as [(UInt64, UInt64)])
    func sum(renewedAt: UInt64, since: UInt64) throws {
        let merged = try #require(
            UsagePage(merging: [
                page(startedAt: 10, revision: 7, renewedAt: renewedAt),
                page(startedAt: 11, revision: 7, renewedAt: 0),
            ]))
        #expect(merged.rows.map(\.traffic.messagesIn) == [6])
        #expect(merged.rows.map(merged.since) == [since])
    }

    @Test("there is no sum if a purge lies between the workers' responses")
    func purgeBetweenResponses() {
        let pages = [
            page(startedAt: 10, revision: 7, renewedAt: 0),
            page(startedAt: 10, revision: 9, renewedAt: 20),
        ]
        #expect(UsagePage(merging: pages) == nil)
    }

    @Test("the first tenants are found in any order")
    func firstTenants() {
        var first = FirstTenants<Int>(from: "t120", limit: 3)
        for number in (0..<100).map({ 100 + $0 * 37 % 100 }) {
            if let name = TenantName("t\(number)"), first.mayInclude(name) {
                first.add(name, number)
            }
        }
        #expect(first.sorted.map(\.value) == [120, 121, 122])
    }
}
