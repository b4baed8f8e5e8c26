import Base
import Dist
import KV
import Testing

@Suite("Plans that topics share")
struct PlanSharingTests {
    private let tenant = Array("t1".utf8)

    private func route(_ filter: String, _ receiver: RouteReceiver) -> Route {
        Route(tenant: tenant, filter: Array(filter.utf8), receiver: receiver)
    }

    private func transient(_ token: UInt64) -> RouteReceiver {
        .transient(address: MachineBench.workers[0], epoch: LivenessEpoch(1), token: token)
    }

    private func add(_ route: Route, to bench: LocalRouteBench) {
        bench.change(route, isAddition: true)
        while !bench.mail.isEmpty { bench.deliver() }
    }

    /// Returns the topic's plan once it is cached. The cache keeps it alive.
    private func cachedPlan(_ topic: String, _ bench: LocalRouteBench) throws -> RoutePlan {
        for _ in 0..<2 { try #require(bench.plan(tenant, Array(topic.utf8))).plan.release() }
        let found = try #require(bench.plan(tenant, Array(topic.utf8)))
        #expect(found.isHit)
        found.plan.release()
        return found.plan
    }

    private func isCached(_ topic: String, with plan: RoutePlan, _ bench: LocalRouteBench) -> Bool {
        Array(topic.utf8).withUnsafeBytes {
            bench.cache.isCached(tenant: UInt32(tenant[1]), topic: $0, with: plan)
        }
    }

    @Test("topics that are patched one by one share their new plan")
    func patched() throws {
        let bench = LocalRouteBench(seed: 1)
        add(route("a/+", transient(1)), to: bench)
        for topic in ["a/1", "a/2"] { _ = try cachedPlan(topic, bench) }
        add(route("a/#", transient(2)), to: bench)
        let plan = try cachedPlan("a/1", bench)
        #expect(plan.ownTokens.count == 2)
        #expect(try cachedPlan("a/2", bench).base == plan.base)
        #expect(bench.cache.metrics.patchedPlans == 2)
    }

    @Test("plans that differ only in the options of a persistent session are not shared")
    func differentOptions() throws {
        let bench = LocalRouteBench(seed: 1)
        func stored(options: UInt8) -> Route {
            route(
                "a", .stored(clientID: [0x63], incarnation: 1, options: options, subscriptionID: 0))
        }
        add(stored(options: 0), to: bench)
        #expect(try cachedPlan("a", bench).stored.map(\.options) == [0])
        add(stored(options: 1), to: bench)
        #expect(try cachedPlan("a", bench).stored.map(\.options) == [1])
    }

    @Test("isCached ignores wildcard patches for other topics, and never changes a plan")
    func unchecked() throws {
        let bench = LocalRouteBench(seed: 1)
        add(route("a/#", transient(1)), to: bench)
        let plan = try cachedPlan("a/1/x", bench)
        _ = try cachedPlan("a/2/x", bench)
        add(route("a/2/+", transient(2)), to: bench)
        let changes = bench.cache.changes
        #expect(isCached("a/1/x", with: plan, bench))
        #expect(!isCached("a/2/x", with: plan, bench))
        #expect(!isCached("a/3/x", with: plan, bench))
        #expect(bench.cache.changes == changes)
    }

    @Test("a topic that is many wildcard patches behind is resolved again if that is a local call")
    func farBehind() throws {
        let bench = LocalRouteBench(seed: 1)
        bench.cache.resolvesLocally = true
        _ = try cachedPlan("a", bench)
        for number in 1...40 as ClosedRange<UInt64> {
            add(route("b/\(number)/+", transient(number)), to: bench)
        }
        let found = try #require(bench.plan(tenant, Array("a".utf8)))
        found.plan.release()
        #expect(!found.isHit)
    }

    @Test("topics with receivers of their own share the members of a group")
    func sharedMembers() throws {
        let bench = LocalRouteBench(seed: 1)
        for token in 1...200 as ClosedRange<UInt64> {
            var member = route("a/#", transient(token))
            member.group = RouteGroup(kind: .unordered, name: [0x67])
            add(member, to: bench)
        }
        add(route("a/1", transient(1_000)), to: bench)
        let first = try cachedPlan("a/1", bench)
        let before = bench.cache.byteCount
        let second = try cachedPlan("a/2", bench)
        #expect(
            first.members.count == 200 && first.members.baseAddress == second.members.baseAddress)
        #expect(!first.hasSameReceivers(as: second))
        #expect(bench.cache.byteCount - before < 1_000)
    }
}
