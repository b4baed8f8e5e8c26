import Base
import Dist
import KV
import Testing

/// A route cache on the same worker as its ranges. Matches are direct calls. Patches arrive later,
/// by mail.
final class LocalRouteBench {
    let starts: [[UInt8]] = [[], [1, 0x80, 0], [2]]
    var machines: [MachineBench]
    var cache: RouteCache
    var mail: [[UInt8]] = []
    var naive = NaiveRoutes()
    let own = MachineBench.workers[0]

    init(seed: UInt64, limits: RouteCacheLimits = RouteCacheLimits()) {
        machines = starts.enumerated().map {
            MachineBench(seed: seed, startKey: $0.element, number: UInt64($0.offset) + 1)
        }
        cache = RouteCache(own: own, seed: seed, limits: limits)
    }

    var ranges: LocalRouteRanges? {
        LocalRouteRanges(
            machines.enumerated().map { index, bench in
                HomeRange(
                    bounds: KeyBounds(
                        start: starts[index],
                        end: index + 1 < starts.count ? starts[index + 1] : nil),
                    machine: bench.machine, engine: VolatileEngine(), number: UInt32(index) + 7)
            })
    }

    func change(_ route: Route, isAddition: Bool) {
        let key = DistKeys.routingKey(tenant: route.tenant, filter: route.filter)
        let index = starts.lastIndex { KeyOrder.compare($0, key) <= 0 } ?? 0
        machines[index].apply { isAddition ? $0.add(route) : $0.remove(route) }
        _ = isAddition ? naive.add(route) : naive.remove(route)
        collect()
    }

    func fence(_ node: NodeID) {
        for bench in machines { bench.apply { $0.fence(node, through: LivenessEpoch(1)) } }
        naive.fence(node, LivenessEpoch(1))
        collect()
    }

    private func collect() {
        for bench in machines {
            mail += bench.patches
            bench.patches = []
        }
    }

    func deliver() {
        guard !mail.isEmpty else { return }
        mail.removeFirst().withRawSpan { cache.applyPatch($0) }
    }

    /// The plan of a topic, and whether it was a cache hit.
    func plan(_ tenant: [UInt8], _ topic: [UInt8]) -> (plan: RoutePlan, isHit: Bool)? {
        let number = UInt32(tenant[tenant.count - 1])
        return topic.withUnsafeBytes { bytes in
            if case .hit(let plan) = cache.lookup(tenant: number, topic: bytes) {
                plan.retain()
                return (plan, true)
            }
            return ranges.flatMap { ranges in
                tenant.withUnsafeBytes {
                    cache.respond(tenant: number, tenantName: $0, topic: bytes, from: ranges)
                }
            }.map { ($0, false) }
        }
    }
}

@Suite("Matching against ranges on the same worker")
struct LocalRouteRangesTests {
    @Test(
        "a match reflects the current routes, and so does a cached plan once all patches arrive",
        arguments: [1, 2, 3, 4] as [UInt64])
    func likeNaive(seed: UInt64) {
        var generator = RouteGenerator(seed: seed)
        generator.depth = 3
        generator.names = ["a", "b", "", "$s"]
        var limits = RouteCacheLimits()
        if seed % 2 == 0 { limits.entriesMax = 24 }
        if seed % 3 == 0 { limits.sharedPlanBytesMax = 1_000 }
        let bench = LocalRouteBench(seed: seed, limits: limits)
        var routes: [Route] = []
        var responses = 0
        var hits = 0
        for step in 0..<4_000 {
            switch generator.random.below(10) {
            case 0:
                routes.append(generator.route())
                bench.change(routes[routes.count - 1], isAddition: true)
            case 1:
                if let route = routes.randomElement(using: &generator.random) {
                    bench.change(route, isAddition: false)
                }
            case 2, 3: bench.deliver()
            default:
                if step % 40 > 30 { while !bench.mail.isEmpty { bench.deliver() } }
                let tenant = generator.tenant()
                let topic = generator.topic()
                guard let (plan, isHit) = bench.plan(tenant, topic) else {
                    Issue.record("no plan, seed \(seed) step \(step)")
                    return
                }
                defer { plan.release() }
                // A cached plan may be stale while patches are still in flight.
                if isHit, !bench.mail.isEmpty { continue }
                hits += isHit ? 1 : 0
                responses += isHit ? 0 : 1
                #expect(
                    PlanContent(PlanDraft(plan, own: bench.own)) == bench.naive.plan(tenant, topic),
                    "seed \(seed) step \(step) topic \(String(decoding: topic, as: UTF8.self))")
            }
            if step % 1_500 == 1_499 { bench.fence(NodeID(2)) }
            if step % 100 == 99 { for machine in bench.machines { machine.applyDue() } }
        }
        #expect(responses > 100 && hits > 100, "\(responses) misses, \(hits) hits, seed \(seed)")
        #expect(bench.cache.metrics.unreadableMessages == 0)
    }

    private func route(_ filter: String, _ token: UInt64, group: String? = nil) -> Route {
        Route(
            tenant: Array("t1".utf8), filter: Array(filter.utf8),
            group: group.map { RouteGroup(kind: .unordered, name: Array($0.utf8)) },
            receiver: .transient(
                address: MachineBench.workers[0], epoch: LivenessEpoch(1), token: token))
    }

    @Test("topics that match the same filters share one plan until one of the filters changes")
    func shared() throws {
        let bench = LocalRouteBench(seed: 1)
        for member in 0..<20 {
            bench.change(route("a/+", UInt64(member), group: "g"), isAddition: true)
        }
        func base(_ topic: String) throws -> UnsafeMutableRawPointer {
            let plan = try #require(bench.plan(Array("t1".utf8), Array(topic.utf8))).plan
            defer { plan.release() }
            #expect(plan.members.count == bench.naive.count)
            return plan.base
        }
        let first = try base("a/1")
        #expect(try base("a/2") == first)
        bench.change(route("b/+", 99), isAddition: true)
        bench.change(route("b/+", 99), isAddition: false)
        #expect(try base("a/3") == first, "a change to another filter must not replace the plan")
        bench.change(route("a/+", 50, group: "g"), isAddition: true)
        #expect(try base("a/4") == base("a/5"))
    }

    @Test("group members get equal shares of the first messages of many new plans")
    func turns() throws {
        let bench = LocalRouteBench(seed: 1)
        var parts = [Int](repeating: 0, count: 4)
        for number in 0..<200 as Range<UInt64> {
            for member in 0..<4 as Range<UInt64> {
                bench.change(
                    route("a/\(number)", number * 4 + member, group: "g"), isAddition: true)
            }
            let plan = try #require(
                bench.plan(Array("t1".utf8), Array("a/\(number)".utf8))
            ).plan
            defer { plan.release() }
            try #require(plan.groups.count == 1)
            parts[plan.groups[0].turn.first(of: 4, now: .zero)] += 1
        }
        #expect(parts.allSatisfy { (25...75).contains($0) }, "\(parts)")
    }

    @Test("the entries of a session that matches several filters are adjacent in the plan")
    func filtersTogether() throws {
        let bench = LocalRouteBench(seed: 1)
        for filter in ["a/b", "a/+", "a/#"] {
            for client in 0..<20 {
                bench.change(
                    Route(
                        tenant: Array("t1".utf8), filter: Array(filter.utf8),
                        receiver: .stored(
                            clientID: Array("client-\(client)".utf8), incarnation: 1, options: 1,
                            subscriptionID: 0)),
                    isAddition: true)
            }
        }
        let plan = try #require(bench.plan(Array("t1".utf8), Array("a/b".utf8))).plan
        defer { plan.release() }
        let clients = plan.stored.map { [UInt8](plan.string($0.clientID)) }
        #expect(clients.count == 60)
        #expect(zip(clients, clients.dropFirst()).count { $0 != $1 } == 19)
    }

    @Test("a topic is cached on its second miss, and few one-off topics are cached")
    func kept() throws {
        let bench = LocalRouteBench(seed: 1)
        for number in 0..<160 {
            try #require(bench.plan(Array("t1".utf8), Array("a/\(number)".utf8))).plan.release()
        }
        #expect(bench.cache.count <= 1)
        for number in 0..<160 {
            try #require(bench.plan(Array("t1".utf8), Array("a/\(number)".utf8))).plan.release()
        }
        #expect(bench.cache.count == 160)
        #expect(bench.cache.metrics.queries == 0)
    }
}
