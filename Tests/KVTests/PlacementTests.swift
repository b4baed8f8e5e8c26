import Base
import Foundation
import KV
import Testing

@Suite("Placement: replicas are spread evenly and move as little as possible")
struct PlacementTests {
    private static func isEven(_ counts: [Int]) -> Bool {
        (counts.max() ?? 0) - (counts.min() ?? 0) <= 1
    }

    /// Set `APUS_PLACEMENT_TABLE` to print how many replicas move.
    @Test(
        "a joining node takes its share of the replicas, and no other replica moves",
        arguments: [(3, 16), (5, 40), (10, 256), (30, 1_000)])
    func join(nodes: Int, ranges: Int) {
        let model = PlacementModel(nodes: nodes, ranges: ranges)
        #expect(model.converge())
        let before = model.copied
        let node = model.join()
        #expect(model.converge())
        let moved = model.copied - before
        #expect(moved == model.ranges.count { $0.hasReplica(on: node) })
        #expect(Self.isEven(model.replicas))
        #expect(nodes < 30 || moved * 100 <= 5 * 3 * ranges)
        guard ProcessInfo.processInfo.environment["APUS_PLACEMENT_TABLE"] != nil else { return }
        let percent = Double(moved * 100) / Double(3 * ranges)
        print(
            String(
                format: "| %d | %d | %d | %.1f %% | %.2f |", nodes, ranges, moved, percent,
                model.skew))
    }

    @Test("five nodes stay even while voters go from 3 to 5 and back", arguments: 13...40)
    func voters(ranges: Int) {
        let model = PlacementModel(nodes: 3, ranges: ranges, seed: UInt64(ranges))
        model.join()
        model.join()
        for count in [3, 5, 3] {
            model.apply(.setVoters(.inbox, count))
            #expect(model.converge())
            #expect(model.ranges.allSatisfy { $0.voters.count == count && $0.learners.isEmpty })
            #expect(Self.isEven(model.replicas) && model.skew <= 1.3)
        }
    }

    @Test("a node receives a limited number of replicas at a time")
    func limit() {
        let model = PlacementModel(nodes: 3, ranges: 64)
        model.join()
        #expect(model.converge())
        #expect(model.receivingMax == RangeLimits.movesPerNodeMax && model.copied == 48)
    }

    @Test("a node that restarts every ten seconds neither gains nor loses replicas")
    func restarts() {
        let model = PlacementModel(nodes: 4, ranges: 16)
        #expect(model.converge())
        let before = model.ranges
        let flapping = [model.registry.alive[0], model.join()]
        for round in 0..<12 {
            // In some rounds the host sees only the new epoch, and not the end of the old one.
            for node in flapping {
                if round % 4 == 0 { model.kill(node) } else { model.begin(node) }
            }
            for _ in 0..<10 { model.step() }
        }
        #expect(model.ranges == before)
    }

    @Test("nodes that join and leave after ten seconds get no sessions and no votes")
    func visitors() {
        for store in [StoreKind.inbox, .retain] {
            let model = PlacementModel(store, nodes: 3, ranges: 16)
            #expect(model.converge())
            for _ in 0..<4 {
                let node = model.join()
                for _ in 0..<10 { model.step() }
                #expect(!model.ranges.contains { $0.voters.contains(node) })
                model.kill(node)
                model.apply(.remove(node))
            }
            #expect(store == .retain || model.copied == 0)
        }
    }

    @Test("the half of a split stays with its parent while the nodes remain even")
    func split() {
        let model = PlacementModel(nodes: 6, ranges: 12)
        #expect(model.converge())
        var half = model.ranges[3]
        half.range = RangeID(store: .inbox, number: 0x1234_5678_9ABC)
        model.ranges.insert(half, at: 4)
        #expect(model.step())
    }

    @Test("a dead node keeps its replicas until it is away, and then only those move")
    func absence() {
        let model = PlacementModel(nodes: 6, ranges: 24)
        #expect(model.converge())
        let dead = model.registry.alive[2]
        model.kill(dead)
        #expect(model.converge() && model.copied == 0)
        model.skip(RangeLimits.absenceMax)
        #expect(model.converge())
        #expect(model.replicas[2] == 0 && model.copied <= 12 + 2)
        #expect(Self.isEven(model.replicas.filter { $0 > 0 }))
    }

    @Test("a move is cancelled when its target dies")
    func deadTarget() {
        let model = PlacementModel(nodes: 3, ranges: 16)
        let before = model.ranges
        let node = model.join()
        model.skip(RangeLimits.nodeSettle)
        model.step()
        #expect(model.copied > 0)
        model.kill(node)
        #expect(model.converge())
        #expect(
            zip(before, model.ranges).allSatisfy {
                $0.matches(voters: $1.voters, learners: $1.learners)
            })
    }

    @Test("no optional move begins in a range that has a dead voter")
    func degraded() {
        let model = PlacementModel(nodes: 3, ranges: 16)
        model.kill(model.registry.alive[0])
        model.join()
        #expect(model.converge() && model.copied == 0)
    }

    @Test(
        "the voters of each range are in different zones",
        arguments: [StoreKind.inbox, .retain, .dist, .system])
    func zones(store: StoreKind) {
        let model = PlacementModel(store, nodes: 9, ranges: 18, zones: ["a", "b", "c"])
        #expect(model.converge())
        for range in model.ranges {
            #expect(Set(range.voters.map { model.registry[$0]?.zone }).count == 3)
        }
        #expect(store != .inbox || Self.isEven(model.replicas))
        #expect(store != .dist || Set(model.replicas) == [0, 18])
    }

    @Test("naming the zone of a single node moves nothing")
    func firstZone() {
        let model = PlacementModel(nodes: 9, ranges: 18)
        #expect(model.converge())
        let (copied, votes) = (model.copied, model.votes)
        model.apply(.setZone(model.registry.alive[0], "a"))
        #expect(model.converge() && model.copied == copied && model.votes == votes)
    }

    @Test("joining nodes get their share of the votes where every node has a replica")
    func votes() {
        let model = PlacementModel(.retain, nodes: 3, ranges: 10)
        model.join()
        model.join()
        #expect(model.converge())
        #expect(model.votes == [6, 6, 6, 6, 6])
    }

    @Test("a second node takes no vote from the first")
    func secondNode() {
        let model = PlacementModel(nodes: 1, ranges: 8)
        model.join()
        #expect(model.converge())
        #expect(model.votes.sorted() == [0, 8] && model.replicas == [8, 8])
    }

    @Test("route replicas move to a new node only when it has settled")
    func routes() {
        let model = PlacementModel(.dist, nodes: 7, ranges: 4)
        model.join(NodeID(1))
        #expect(model.step())
        #expect(model.converge())
        #expect(model.replicas == [4, 4, 4, 4, 4, 4, 4, 0])
    }

    @Test("placement ends after any sequence of changes", arguments: 1...12 as ClosedRange<UInt64>)
    func converges(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let model = PlacementModel(
            [.inbox, .retain, .dist][Int(seed % 3)], nodes: 5 + random.below(5), ranges: 20,
            zones: Array(["a", "b", "c"].prefix(random.below(4))), seed: seed)
        for _ in 0..<12 {
            let nodes = model.registry.all(.stays)
            let node = nodes[random.below(nodes.count)]
            switch random.below(5) {
            case 0: model.join()
            case 1: model.kill(node)
            case 2: model.apply(.setZone(node, ["a", "b", "c"][random.below(3)]))
            case 3: model.apply(.setVoters(model.store, 1 + 2 * random.below(3)))
            default: model.skip(RangeLimits.absenceMax)
            }
            for _ in 0..<random.below(4) { model.step() }
        }
        for node in model.registry.all(.stays) { model.begin(node) }
        #expect(model.converge())
        let count = model.registry.voters(of: model.store)
        #expect(model.ranges.allSatisfy { Set($0.voters).count == count })
    }

    @Test("the default numbers of ranges grow with the loops, within bounds")
    func defaultCounts() {
        #expect(RangeCounts(loops: 1) == RangeCounts(each: 4))
        #expect(RangeCounts(loops: 32) == RangeCounts(dist: 8, inbox: 32, retain: 8))
        #expect(RangeCounts(loops: 256) == RangeCounts(dist: 16, inbox: 64, retain: 16))
        #expect(RangeCounts(loops: 8, isClustered: true) == RangeCounts(loops: 8))
        #expect(
            RangeCounts(loops: 32, isClustered: true) == RangeCounts(dist: 4, inbox: 12, retain: 4))
    }
}
