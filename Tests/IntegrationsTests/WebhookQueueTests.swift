import Base
import Integrations
import Policy
import Testing

@Suite("The queue of a webhook")
struct WebhookQueueTests {
    private func events(
        _ tenant: String, _ ids: Range<Int>, filters: [String] = ["a"]
    ) throws -> [EncodedPlatformEvent] {
        let name = try #require(TenantName(tenant))
        let (hub, received) = (PlatformEventHub(), Guarded<[EncodedPlatformEvent]>([]))
        hub.setWebhooks([.subscribed]) { events in received.withLock { $0 += events } }
        _ = hub.receive(
            ids.map {
                PlatformEvent(
                    milliseconds: 0, tenant: name,
                    subject: EventSubject(user: "", clientID: "\($0)", peer: ""),
                    detail: .subscribed(filters.map { .init($0, qos: 0) }))
            })
        return received.withLock { $0 }
    }

    @Test("a full queue discards the oldest events of the tenant with the most bytes")
    func discards() throws {
        var queue = WebhookQueue()
        let (quiet, flood) = (try events("z", 0..<5), try events("a", 0..<200))
        let discarded = (quiet + flood).reduce(0) { $0 + queue.append([$1], bytesMax: 8_192) }
        let batch = queue.takeBatch(size: 1_000)
        #expect(discarded > 0 && queue.count == 0)
        #expect(batch == quiet + flood.dropFirst(discarded))
    }

    @Test("tenants take turns in filling a batch")
    func turns() throws {
        var queue = WebhookQueue()
        let (flood, quiet) = (try events("a", 0..<50), try events("z", 0..<1))
        _ = queue.append(flood + quiet, bytesMax: 1 << 20)
        let batch = queue.takeBatch(size: 3)
        #expect(batch == flood.prefix(2) + quiet)
    }

    @Test("a large SUBSCRIBE becomes several events, and no batch exceeds the limit")
    func sizes() throws {
        var queue = WebhookQueue()
        let filters = Array(repeating: String(repeating: "\"", count: 1_000), count: 600)
        let parts = try events("a", 0..<1, filters: filters)
        let discarded = queue.append(parts, bytesMax: 64 << 20)
        #expect(discarded == 0 && parts.count == 10)
        while queue.count > 0 {
            let bytes = queue.takeBatch(size: 1_000).reduce(13) { $0 + $1.json.count + 1 }
            #expect(bytes <= WebhookQueue.batchBytesMax)
        }
    }
}
