import Policy
import Queues
import Testing

@Suite("The quota of streams")
struct StreamQuotaTests {
    @Test("[setting TotalStreamBytes] a tenant's definitions count together, and may always shrink")
    func tenant() throws {
        let quota = StreamQuota(clusterBytes: 8 << 30, tenantBytes: 1 << 30)
        let streams = ["a", "b"].map { StoredStream($0, in: .standard, number: 1, topics: ["#"]) }
        try quota.check(streams[0], replacing: nil, among: [])
        #expect(throws: QueueError.self) {
            try quota.check(streams[1], replacing: nil, among: [streams[0]])
        }
        var smaller = streams[1]
        smaller.bytes /= 2
        try quota.check(smaller, replacing: streams[1], among: streams)
    }

    @Test("a tenant's own key leaves a fifth of the budget")
    func share() throws {
        let quota = StreamQuota(clusterBytes: 100 << 20, tenantBytes: 0, isTenantsRequest: true)
        var stream = StoredStream("a", in: .standard, number: 1, topics: ["#"])
        stream.bytes = 80 << 20
        try quota.check(stream, replacing: nil, among: [])
        stream.bytes += 1
        #expect(throws: QueueError.self) { try quota.check(stream, replacing: nil, among: []) }
    }
}
