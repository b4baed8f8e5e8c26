import Base
import Dist
import Testing

@Suite("A fence among many routes")
struct LargeRouteFenceTests {
    private let tenant = Array("t1".utf8)

    @Test("a large cache is cleared without a visit to each plan, and returns none of them")
    func cache() {
        let bench = CacheBench(seed: 1)
        let topics = (0..<9_000).map { Array("t/\($0)".utf8) }
        func isCached(_ topic: [UInt8]) -> Bool {
            if bench.lookup(tenant, topic) != nil { return true }
            for part in 0..<2 { bench.respond(part) }
            for part in 0..<2 { bench.deliver(part) }
            return false
        }
        #expect(topics.count(where: isCached) == 0)
        bench.cache.invalidateAll()
        let kept = bench.cache.count
        #expect(kept == topics.count)
        #expect(topics.count(where: isCached) == 0)
        #expect(topics.count(where: isCached) == topics.count)
    }

    @Test("a filter with many persistent receivers loses only the routes of the fenced node")
    func popularFilter() {
        let bench = MachineBench(seed: 1)
        for number in 0..<100 {
            let worker = WorkerAddress(
                node: NodeID(UInt64(1 + number % 2)), worker: WorkerIndex(UInt16(number)))
            let receiver: RouteReceiver =
                number < 6
                ? .transient(address: worker, epoch: LivenessEpoch(1), token: 7)
                : .stored(clientID: [UInt8(number)], incarnation: 1, options: 1, subscriptionID: 0)
            bench.apply { $0.add(Route(tenant: tenant, filter: [97], receiver: receiver)) }
        }
        bench.apply { $0.fence(NodeID(2), through: LivenessEpoch(1)) }
        bench.applyDue()
        #expect(bench.machine.routeCount == 97)
        #expect(bench.machine.nextDue == .distantFuture)
    }
}
