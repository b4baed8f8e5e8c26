import Base
import Dist
import KV
import Testing

@Suite("Invalidation of plans that came from another node")
struct CacheInvalidationTests {
    private static let tenant = Array("t1".utf8)

    /// A cache whose plans come from another node.
    private func leasedBench() -> CacheBench {
        let bench = CacheBench(seed: 1)
        bench.cache.appliesPatches = false
        for machine in bench.machines { #expect(machine.machine.takeChanges() == nil) }
        return bench
    }

    private func subscribe(_ filter: String, _ bench: CacheBench) {
        let route = Route(
            tenant: Self.tenant, filter: Array(filter.utf8),
            receiver: .transient(address: bench.own, epoch: LivenessEpoch(1), token: 7))
        let machine = bench.machines[filter.contains("+") ? 1 : 0]
        machine.apply { $0.add(route) }
        machine.machine.takeChanges()?.withRawSpan {
            bench.cache.invalidate($0, of: machine.machine.options.stamp.range)
        }
    }

    private func query(_ topic: String, _ bench: CacheBench, meanwhile: () -> Void = {}) {
        #expect(bench.lookup(Self.tenant, Array(topic.utf8)) == nil)
        for part in 0..<2 { bench.respond(part) }
        meanwhile()
        for part in 0..<2 { bench.deliver(part) }
    }

    @Test("an invalidation drops only the plans that it matches", arguments: ["a/b", "a/+"])
    func invalidation(filter: String) {
        let bench = leasedBench()
        query("a/b", bench)
        query("c", bench)
        subscribe(filter, bench)
        #expect(bench.lookup(Self.tenant, Array("c".utf8))?.count == 0)
        #expect(bench.lookup(Self.tenant, Array("a/b".utf8)) == nil)
    }

    @Test("an invalidation during a query marks its plan as outdated", arguments: ["a/b", "a/+"])
    func invalidationDuringQuery(filter: String) {
        let bench = leasedBench()
        query("a/b", bench) { subscribe(filter, bench) }
        #expect(bench.cache.isLastPlanOutdated == true)
        query("c", bench) { subscribe("d/+", bench) }
        #expect(bench.cache.isLastPlanOutdated == false)
    }

    @Test("changes beyond the limit are reported as unknown")
    func tooManyChanges() {
        let bench = leasedBench()
        let machine = bench.machines[0]
        for number in 0..<3 {
            let route = Route(
                tenant: Self.tenant,
                filter: Array(repeating: 97, count: RangeLimits.cacheChangesBytesMax / 2 + number),
                receiver: .transient(address: bench.own, epoch: LivenessEpoch(1), token: 7))
            machine.apply { $0.add(route) }
        }
        #expect(machine.machine.takeChanges() == nil)
        #expect(machine.machine.takeChanges() == [])
    }
}
