import Base
import Integrations
import Policy
import Testing

@Suite("The queue, circuit breakers and cache of a callback")
struct CallbackStateTests {
    private func at(_ seconds: Int) -> Instant { Instant(nanoseconds: 0) + .seconds(seconds) }

    private func client(_ tenant: String, _ id: Int = 0) throws -> CallbackClient {
        CallbackClient(tenant: try #require(TenantName(tenant)), address: "", clientID: "\(id)")
    }

    /// Whether the tenants `a` and `z` are suspended after a failure of each client.
    private func suspended(_ kind: Outage.Kind, _ clients: [CallbackClient]) -> [Bool] {
        var circuits = CallbackCircuits()
        for client in clients {
            _ = circuits.record(Outage(kind, reason: "down"), of: client, now: at(0))
        }
        return ["a", "z"].compactMap { TenantName($0) }.map {
            circuits.refusal(for: $0, now: at(0)) != nil
        }
    }

    @Test("failures suspend only the group in which several parties have them")
    func scope() throws {
        let repeated = Array(repeating: try client("a"), count: 50)
        let clients = try (0..<50).map { try client("a", $0) }
        let tenants = try (0..<5).map { try client("t\($0)") }
        #expect(suspended(.unavailable, repeated) == [false, false])
        #expect(suspended(.unavailable, clients) == [true, false])
        #expect(suspended(.aborted, Array(clients.prefix(19))) == [false, false])
        #expect(suspended(.aborted, clients) == [true, false])
        #expect(suspended(.unavailable, tenants) == [true, true])
        #expect(suspended(.unreachable, Array(repeated.prefix(5))) == [true, true])
    }

    @Test("the circuit opens after consecutive failures and admits one trial at a time")
    func breaker() throws {
        var circuits = CallbackCircuits()
        let (tenant, clients) = (
            try #require(TenantName("a")), try (0..<5).map { try client("a", $0) }
        )
        func admits(at seconds: Int) -> Bool {
            circuits.admit(tenant, now: at(seconds), timeout: .seconds(3)) == nil
        }
        func fail(_ range: Range<Int>, at seconds: Int) {
            for client in clients[range] {
                _ = circuits.record(Outage(.unavailable, reason: ""), of: client, now: at(seconds))
            }
        }
        fail(0..<4, at: 0)
        _ = circuits.recordResponse(for: tenant)
        fail(1..<5, at: 0)
        #expect(admits(at: 0))
        fail(0..<1, at: 0)
        #expect([1, 2, 2, 4].map(admits) == [false, true, false, false])
        fail(0..<1, at: 5)
        #expect([6, 7].map(admits) == [false, true])
        _ = circuits.recordResponse(for: tenant)
        #expect([7, 7].map(admits) == [true, true])
    }

    @Test("a tenant leaves slots to others, and its clients take turns")
    func slots() throws {
        var queue = CallbackQueue<Int>(slotsMax: 8, waitingMax: 100, bytesMax: 1_000)
        for number in 0..<20 { _ = queue.add(number, of: try client("a"), bytes: 1) }
        _ = queue.add(50, of: try client("a", 1), bytes: 1)
        let first = queue.start()
        #expect(first.map(\.request) == [0, 50, 1, 2, 3, 4, 5])
        _ = queue.add(99, of: try client("z"), bytes: 1)
        let other = queue.start()
        #expect(other.map(\.request) == [99])
        for entry in other + first.prefix(1) { queue.finish(entry) }
        let later = queue.start()
        #expect(later.map(\.request) == [6])
    }

    @Test("a full queue refuses the tenant that fills it, by number or by bytes")
    func fullQueue() throws {
        var queue = CallbackQueue<Int>(slotsMax: 1, waitingMax: 4, bytesMax: 400)
        let (flood, quiet) = (try client("a"), try client("z"))
        let refused = [(flood, 150), (flood, 150), (flood, 1), (flood, 1), (flood, 1), (flood, 1)]
            .enumerated().map { queue.add($0, of: $1.0, bytes: $1.1) }
        #expect(refused == [nil, 1, nil, nil, nil, 5])
        let displaced = queue.add(9, of: quiet, bytes: 150)
        #expect(displaced == 4)
    }

    @Test("tenants that fill the cache do not evict the entries of a smaller one")
    func dividedCache() throws {
        var cache = TenantResponseCaches<Int>(bytesMax: 16 * ResponseCache<Int>.entryBytes)
        let quiet = try #require(TenantName("z"))
        _ = cache.insert(7, for: [], of: quiet, bytes: 0, expiry: at(5))
        for number: UInt8 in 0..<200 {
            let tenant = TenantName("t\(number % 3)")
            _ = cache.insert(0, for: [number], of: tenant, bytes: 0, expiry: at(5))
        }
        #expect(cache.value(for: [], of: quiet, now: at(0)) == 7)
        #expect(cache.value(for: [0], of: try #require(TenantName("t0")), now: at(0)) == nil)
    }

    @Test("the cache returns nothing that has expired, and discards its oldest entries")
    func cache() {
        var cache = ResponseCache<UInt8>(bytesMax: 8 * ResponseCache<UInt8>.entryBytes)
        for number: UInt8 in 0..<10 {
            _ = cache.insert(number, for: [number], bytes: 0, expiry: at(5))
        }
        #expect((0..<10).compactMap { cache.value(for: [$0], now: at(4)) } == [4, 5, 6, 7, 8, 9])
        #expect(cache.value(for: [9], now: at(5)) == nil)
    }
}
