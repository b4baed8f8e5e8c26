import Base
import KV
import Testing

struct RangeMapTests {
    static let node = NodeID(1)

    func range(
        _ number: UInt64, _ start: [UInt8], _ end: [UInt8]?, version: UInt64 = 1
    ) -> RangeDescriptor {
        RangeDescriptor(
            id: RangeID(store: .inbox, number: number), bounds: KeyBounds(start: start, end: end),
            boundaryVersion: version,
            leader: WorkerAddress(node: Self.node, worker: WorkerIndex(0)), voters: [Self.node])
    }

    @Test(
        "the ranges of a new store cover every key once and are assigned to workers round-robin",
        arguments: StoreKind.allCases, [1, 2, 3, 8, 64])
    func initial(store: StoreKind, count: Int) {
        let list = RangeMap.initialRanges(store: store, count: count, node: Self.node, workers: 3)
        #expect(list.count == (store == .system ? 1 : count))
        #expect(list.first?.bounds.start == [] && list.last?.bounds.end == nil)
        for (left, right) in zip(list, list.dropFirst()) {
            #expect(left.bounds.end == right.bounds.start)
            #expect(!left.bounds.isEmpty)
        }
        let map = RangeMap(list)
        #expect(map[store] == list)
        #expect(map.tiling(store, .all) == list)
        for (index, descriptor) in list.enumerated() {
            #expect(descriptor.leader?.worker.rawValue == UInt16(index % 3))
        }
    }

    @Test("wildcard filters have a range of their own when dist has more than one")
    func wildcardRange() {
        let map = RangeMap(
            RangeMap.initialRanges(store: .dist, count: 4, node: Self.node, workers: 1))
        #expect(map.overlapping(.dist, KeyBounds(prefix: [KeySchema.distExactArea])).count == 3)
        #expect(map.overlapping(.dist, KeyBounds(prefix: [KeySchema.distWildcardArea])).count == 1)
    }

    @Test("a starting node accepts any leader update, because its stored map names its own worker")
    func leaderAfterStart() {
        var stored = range(1, [], nil)
        stored.leaderTerm = 5
        var told = stored
        told.leader = WorkerAddress(node: NodeID(9), worker: WorkerIndex(0))
        var map = RangeMap(homes: [stored])
        #expect(map[.inbox][0].leader == stored.leader)
        let isNew = map.insert([told])
        #expect(isNew && map[.inbox] == [told])
    }

    @Test("new members for each of 256 ranges replace the old ones, and only once")
    func membersOfAllRanges() {
        let old = RangeMap.initialRanges(store: .inbox, count: 256, node: Self.node, workers: 3)
        var map = RangeMap(old)
        var expected = old
        for index in old.indices.reversed() {
            expected[index].configurationVersion += 1
            expected[index].learners = [NodeID(2)]
            let changes = [expected[index], old[index], expected[index]].map { map.insert([$0]) }
            #expect(changes == [true, false, false])
            #expect(map[.inbox] == expected)
        }
    }

    @Test("a stale update for a range that has been split is ignored")
    func lateUpdate() {
        let whole = range(1, [], nil)
        let halves = [range(1, [], [5], version: 2), range(9, [5], nil, version: 2)]
        var map = RangeMap([whole])
        let changes = [map.insert(halves), map.insert([whole]), map.insert(halves)]
        #expect(changes == [true, false, false])
        #expect(map[.inbox] == halves)
    }

    @Test("updates in any order produce the same map", arguments: 1...20 as ClosedRange<UInt64>)
    func anyOrder(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        // A sequence of splits. Each update contains both halves.
        var live = [range(1, [], nil)]
        var update = [live]
        for number in 2...12 {
            let index = random.below(live.count)
            let old = live[index]
            let cut = [UInt8(random.below(250) + 1), UInt8(random.below(250))]
            guard old.bounds.canBeSplit(at: cut) else { continue }
            var lower = old
            var upper = old
            lower.bounds.end = cut
            upper.bounds.start = cut
            upper.id.number = UInt64(number)
            lower.boundaryVersion += 1
            upper.boundaryVersion += 1
            live[index] = lower
            live.append(upper)
            update.append([lower, upper])
        }
        live.sort { KeyOrder.compare($0.bounds.start, $1.bounds.start) < 0 }
        var map = RangeMap()
        for set in update.shuffled(using: &random) { map.insert(set) }
        #expect(map[.inbox] == live, "seed \(seed)")
        for descriptor in live {
            #expect(map.descriptor(.inbox, at: descriptor.bounds.start) == descriptor)
        }
    }

    @Test("an update with a newer leader term is accepted, and an older one is ignored")
    func leaders() {
        var map = RangeMap([range(1, [], nil)])
        var newer = range(1, [], nil)
        newer.leaderTerm = 3
        newer.leader = WorkerAddress(node: NodeID(2), worker: WorkerIndex(1))
        let changes = [map.insert([newer]), map.insert([range(1, [], nil)])]
        #expect(changes == [true, false])
        #expect(map.descriptor(.inbox, at: [7])?.leader?.node == NodeID(2))
    }
}
