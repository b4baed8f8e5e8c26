import Base
import Dist
import KV
import MQTT
import Testing

@Suite("A range's route table")
struct RouteTableTests {
    @Test(
        "a range matches like a plain list of routes after any additions, removals and fences",
        arguments: [1, 2, 3] as [UInt64])
    func likeNaive(seed: UInt64) {
        var generator = RouteGenerator(seed: seed)
        let bench = MachineBench(seed: seed)
        var naive = NaiveRoutes()
        var known: [Route] = []
        for step in 0..<1_200 {
            let route = generator.route()
            let membersMax = generator.random.chance(percent: 10) ? 2 : 1_000
            if step % 500 == 499 {
                let node = NodeID(UInt64(1 + generator.random.below(2)))
                bench.apply { $0.fence(node, through: LivenessEpoch(1)) }
                naive.fence(node, LivenessEpoch(1))
            } else if generator.random.chance(percent: 60) {
                let codes = bench.apply { $0.add(route, membersMax: UInt32(membersMax)) }
                #expect(codes == [naive.add(route, membersMax: membersMax)], "seed \(seed)")
                known.append(route)
            } else {
                let member = known.randomElement(using: &generator.random)
                let victim = generator.random.chance(percent: 80) ? member ?? route : route
                let codes = bench.apply { $0.remove(victim) }
                #expect(codes == [naive.remove(victim)], "seed \(seed) step \(step)")
            }
            if generator.random.chance(percent: 20) { bench.applyDue() }
            if step % 3 != 0 { continue }
            let tenant = generator.tenant()
            let topic = generator.topic()
            #expect(
                bench.match(tenant, topic).content == naive.plan(tenant, topic),
                "seed \(seed) step \(step) topic \(String(decoding: topic, as: UTF8.self))")
        }
        while bench.machine.nextDue == .zero { bench.applyDue() }
        #expect(bench.machine.routeCount == naive.count)
        let again = bench.reloaded(seed: seed + 100)
        #expect(again.machine.routeCount == naive.count)
        for _ in 0..<50 {
            let tenant = generator.tenant()
            let topic = generator.topic()
            #expect(again.match(tenant, topic).content == naive.plan(tenant, topic))
        }
        for route in naive.table.values { bench.apply { $0.remove(route) } }
        #expect(bench.machine.routeCount == 0)
        #expect(bench.machine.filterCount == 0)
        #expect(bench.machine.liveBytes == 0, "memory is released")
        #expect(bench.pairs.allSatisfy { $0.value.first == DistKeys.fenceValue })
    }

    @Test(
        "pages of any size add up to the complete result, even if routes change between them",
        arguments: [1, 2, 3] as [UInt64])
    func pages(seed: UInt64) {
        var generator = RouteGenerator(seed: seed)
        generator.tenants = ["t"]
        generator.names = ["a", "b"]
        generator.clients = 200
        let bench = MachineBench(seed: seed)
        var steady = NaiveRoutes()
        for _ in 0..<300 {
            let route = generator.route()
            bench.apply { $0.add(route) }
            _ = steady.add(route)
        }
        for step in 0..<25 {
            let topic = generator.topic()
            var touched = NaiveRoutes()
            var draft = PlanDraft()
            var cursor: [UInt8] = []
            bench.setPage(
                bytes: 1 + generator.random.below(200), visits: 1 + generator.random.below(8))
            while bench.page(Array("t".utf8), topic, cursor: &cursor, draft: &draft) {
                // Adding and removing routes between pages must not affect the other routes.
                let route = generator.route()
                if generator.random.chance(percent: 50) {
                    if steady.table[NaiveRoutes.Key(route)] == nil {
                        bench.apply { $0.add(route) }
                        _ = touched.add(route)
                    }
                } else if let victim = touched.table.values.first {
                    bench.apply { $0.remove(victim) }
                    _ = touched.remove(victim)
                }
            }
            let expected = steady.plan(Array("t".utf8), topic).lines
            let lines = PlanContent(draft).lines
            let hasAll = expected.allSatisfy { (lines[$0.key] ?? 0) >= $0.value }
            #expect(hasAll, "seed \(seed) step \(step)")
            let tooMany = expected.contains { (lines[$0.key] ?? 0) > $0.value }
            #expect(
                !tooMany || !touched.table.isEmpty, "duplicate route: seed \(seed) step \(step)")
            for route in touched.table.values { bench.apply { $0.remove(route) } }
        }
    }

    @Test("a group accepts members only up to its limit", arguments: [true, false])
    func groupLimit(isStored: Bool) {
        let bench = MachineBench(seed: 1)
        let codes = (1...3).map { number -> [RouteCode] in
            let receiver: RouteReceiver =
                isStored
                ? .stored(
                    clientID: Array("client-\(number)".utf8), incarnation: 1, options: 1,
                    subscriptionID: 0)
                : .transient(
                    address: MachineBench.workers[0], epoch: LivenessEpoch(1),
                    token: UInt64(number))
            let route = Route(
                tenant: Array("t1".utf8), filter: Array("a/+".utf8),
                group: RouteGroup(kind: .unordered, name: Array("g".utf8)), receiver: receiver)
            return bench.apply { $0.add(route, membersMax: 2) }
        }
        #expect(codes == [[.added], [.added], [.groupFull]])
    }

    @Test("members of a fenced epoch do not count towards the group limit, swept or not")
    func groupLimitBehindFence() {
        let benches = [MachineBench(seed: 1), MachineBench(seed: 2)]
        var naive = NaiveRoutes()
        func add(_ receiver: RouteReceiver) {
            let route = Route(
                tenant: Array("t1".utf8), filter: Array("a/+".utf8),
                group: RouteGroup(kind: .unordered, name: Array("g".utf8)), receiver: receiver)
            let expected = naive.add(route, membersMax: 3)
            for bench in benches {
                #expect(bench.apply { $0.add(route, membersMax: 3) } == [expected])
            }
        }
        func connection(_ node: UInt64, _ token: UInt64) -> RouteReceiver {
            .transient(
                address: WorkerAddress(node: NodeID(node), worker: WorkerIndex(0)),
                epoch: LivenessEpoch(1),
                token: token)
        }
        add(connection(1, 1))
        for token in UInt64(2)...4 { add(connection(2, token)) }
        for bench in benches { bench.apply { $0.fence(NodeID(2), through: LivenessEpoch(1)) } }
        naive.fence(NodeID(2), LivenessEpoch(1))
        while benches[0].machine.nextDue == .zero { benches[0].applyDue() }
        #expect(benches.map(\.machine.routeCount) == [1, 3])
        add(.stored(clientID: [65], incarnation: 1, options: 1, subscriptionID: 0))
        for token in UInt64(5)...6 { add(connection(1, token)) }
        add(.stored(clientID: [66], incarnation: 1, options: 1, subscriptionID: 0))
        #expect(naive.count == 3)
    }

    @Test("a paged match restarts if its receivers were reorganized between two pages")
    func beginsAgain() {
        let bench = MachineBench(seed: 4)
        let tenant = Array("t".utf8)
        let routes = (0..<400).map { number in
            Route(
                tenant: tenant, filter: Array("a".utf8),
                receiver: .stored(
                    clientID: Array("client\(number)".utf8), incarnation: 1, options: 1,
                    subscriptionID: 0))
        }
        bench.apply { for route in routes { $0.add(route) } }
        bench.setPage(bytes: 500, visits: 8)
        var cursor: [UInt8] = []
        var draft = PlanDraft()
        let hasMore = bench.page(tenant, Array("a".utf8), cursor: &cursor, draft: &draft)
        #expect(hasMore && !cursor.isEmpty && !draft.stored.isEmpty)
        bench.apply { for route in routes.dropFirst(5) { $0.remove(route) } }
        let goesOn = bench.page(tenant, Array("a".utf8), cursor: &cursor, draft: &draft)
        #expect(goesOn && cursor.isEmpty && draft.stored.isEmpty, "earlier pages are discarded")
        while bench.page(tenant, Array("a".utf8), cursor: &cursor, draft: &draft) {}
        #expect(PlanContent(draft) == PlanContent(Array(routes.prefix(5))))
    }

    @Test("fifty thousand persistent sessions on one filter are returned in bounded pages")
    func largeFanOut() {
        let bench = MachineBench(seed: 9)
        let filter = Array("alarm/all".utf8)
        let tenant = Array("t".utf8)
        for block in 0..<50 {
            let codes = bench.apply { command in
                for number in 0..<1_000 {
                    command.add(
                        Route(
                            tenant: tenant, filter: filter,
                            receiver: .stored(
                                clientID: Array("client-\(block * 1_000 + number)".utf8),
                                incarnation: 1, options: 1, subscriptionID: 0)))
                }
            }
            #expect(codes.allSatisfy { $0 == .added })
        }
        let (content, pages) = bench.match(tenant, filter)
        #expect(content.count == 50_000)
        #expect(pages > 20 && pages < 100, "\(pages) pages")
    }

    @Test(
        "[MQTT-4.7.2-1] wildcards at the beginning do not match topics that begin with $",
        arguments: [
            ("#", "$SYS/uptime", false), ("+/uptime", "$SYS/uptime", false),
            ("$SYS/#", "$SYS/uptime", true), ("$SYS/+", "$SYS/uptime", true),
            ("$SYS/uptime", "$SYS/uptime", true), ("a/#", "a", true), ("a/+", "a", false),
            ("a/+", "a/", true), ("+/+", "/", true), ("#", "a/$b", true),
            ("a/#", "ab", false), ("+/b/#", "a/b", true), ("+/b/c", "a/b", false),
        ])
    func dollar(filter: String, topic: String, matches: Bool) {
        let bench = MachineBench(seed: 1)
        let tenant = Array("t".utf8)
        let receiver = RouteReceiver.stored(
            clientID: [65], incarnation: 1, options: 0, subscriptionID: 0)
        bench.apply {
            $0.add(Route(tenant: tenant, filter: Array(filter.utf8), receiver: receiver))
        }
        let found = bench.match(tenant, Array(topic.utf8)).content.count
        #expect(found == (matches ? 1 : 0))
        Array(filter.utf8).withUnsafeBytes { filter in
            Array(topic.utf8).withUnsafeBytes {
                #expect(TopicMatch.matches(filter: filter, topic: $0) == matches)
            }
        }
    }

    @Test("misplaced wildcards and corrupt commands are rejected without a crash")
    func malformed() {
        let bench = MachineBench(seed: 1)
        let receiver = RouteReceiver.stored(
            clientID: [65], incarnation: 1, options: 0, subscriptionID: 0)
        for filter in ["a/#/b", "a+", "#a", "", "a/b#"] {
            let codes = bench.apply {
                $0.add(Route(tenant: [1], filter: Array(filter.utf8), receiver: receiver))
            }
            #expect(codes == [.malformed])
        }
        var random = SeededRandom(seed: 5)
        var generator = RouteGenerator(seed: 6)
        for _ in 0..<500 {
            var command = RouteCommandEncoder()
            for _ in 0..<3 { command.add(generator.route()) }
            var bytes = [UInt8](command.writer.bytes)
            bytes[random.below(bytes.count)] = UInt8(random.below(256))
            if random.chance(percent: 30) { bytes.removeLast(random.below(bytes.count)) }
            bytes.withRawSpan {
                bench.machine.apply($0, at: bench.position, output: bench.output)
                bench.output.removeAll()
                bench.machine.query($0, ticket: QueryTicket(1), output: bench.output)
            }
            bench.settle()
        }
    }

    @Test(
        "the two halves of a range split at any key return the same matches as before",
        arguments: [1, 2, 3] as [UInt64])
    func split(seed: UInt64) {
        var generator = RouteGenerator(seed: seed)
        let left = MachineBench(seed: seed)
        var naive = NaiveRoutes()
        for _ in 0..<300 {
            let route = generator.route()
            left.apply { $0.add(route) }
            _ = naive.add(route)
        }
        left.apply { $0.fence(NodeID(2), through: LivenessEpoch(1)) }
        naive.fence(NodeID(2), LivenessEpoch(1))
        let keys = left.pairs.keys.sorted { KeyOrder.compare($0, $1) < 0 }
        let requested =
            seed == 1 ? left.machine.middleKey : keys[generator.random.below(keys.count)]
        guard let requested, let key = left.machine.splitKey(near: requested) else {
            Issue.record("no split key")
            return
        }
        #expect(KeyOrder.compare(requested, key) <= 0)
        let right = MachineBench(seed: seed, startKey: key, number: 2)
        let routes = left.machine.size.keys
        if let half = left.machine.beginSplit(at: key, output: left.output) as? DistMachine {
            right.machine = half
        }
        let homes = [(left.machine, [UInt8]()), (right.machine, key)].enumerated().map {
            HomeRange(
                bounds: KeyBounds(start: $1.1, end: nil), machine: $1.0, engine: VolatileEngine(),
                number: UInt32($0))
        }
        #expect(!matchesDirectly(homes))
        var slices = 1
        while !left.machine.continueSplit(steps: 5, output: left.output) {
            slices += 1
            #expect(!left.machine.isWhole)
        }
        #expect(slices > 2 && left.machine.isWhole && matchesDirectly(homes))
        #expect(left.machine.size.keys + right.machine.size.keys == routes)
        left.settle()
        for (pair, value) in left.pairs where KeyOrder.compare(pair, key) >= 0 {
            left.pairs[pair] = nil
            right.pairs[pair] = value
        }
        #expect(right.pairs.values.contains { $0.first == DistKeys.fenceValue })
        for _ in 0..<80 {
            let tenant = generator.tenant()
            let topic = generator.topic()
            let lines = left.match(tenant, topic).content.lines
                .merging(right.match(tenant, topic).content.lines, uniquingKeysWith: +)
            #expect(lines == naive.plan(tenant, topic).lines, "seed \(seed)")
            // Exact matches come only from the half that `DistKeys.exactKey` points to.
            let exact = DistKeys.exactKey(tenant: tenant, topic: topic)
            let holder = KeyOrder.compare(exact, key) < 0 ? left : right
            let other = holder === left ? right : left
            #expect(other.match(tenant, topic, areas: .exact).content.lines.isEmpty)
        }
        for bench in [left, right] {
            while bench.machine.nextDue == .zero { bench.applyDue() }
            let again = bench.reloaded(seed: 77)
            #expect(again.machine.routeCount == bench.machine.routeCount)
        }
        #expect(left.machine.routeCount + right.machine.routeCount == naive.count)
    }

    private func matchesDirectly(_ homes: [HomeRange]) -> Bool {
        guard let ranges = LocalRouteRanges(homes) else { return false }
        var cache = RouteCache(own: MachineBench.workers[0], seed: 1)
        let plan = Array("a".utf8).withUnsafeBytes { topic in
            [UInt8(99)].withUnsafeBytes {
                cache.respond(tenant: 9, tenantName: $0, topic: topic, from: ranges)
            }
        }
        return plan != nil
    }

    @Test("a route change wakes the workers only when the log has grown by its limit")
    func wakesRarely() {
        let bench = MachineBench(seed: 1)
        let name = [UInt8](repeating: 97, count: 1_000)
        let receiver = RouteReceiver.stored(
            clientID: [65], incarnation: 1, options: 0, subscriptionID: 0)
        let limit = BroadcastLog.unreadBytesMax / name.count
        for number in 0..<limit {
            #expect(bench.patches.count == number)
            if number == limit / 2 { #expect(bench.woken == []) }
            let filter = name + Array("\(number)".utf8)
            bench.apply { $0.add(Route(tenant: [1], filter: filter, receiver: receiver)) }
        }
        #expect(bench.woken == MachineBench.workers)
    }

    @Test("the new half of a split announces itself, and continues the patch numbers")
    func patchesAfterSplit() throws {
        let bench = MachineBench(seed: 1)
        func route(_ filter: String) -> Route {
            Route(
                tenant: [1], filter: Array(filter.utf8),
                receiver: .stored(clientID: [65], incarnation: 1, options: 0, subscriptionID: 0))
        }
        for number in 0..<40 { bench.apply { $0.add(route("filter/\(number)")) } }
        let requested = try #require(bench.machine.middleKey)
        let key = try #require(bench.machine.splitKey(near: requested))
        let half = MachineBench(seed: 1, startKey: key, number: 2)
        half.machine = try #require(
            bench.machine.splitOff(at: key, output: bench.output) as? DistMachine)
        half.machine.rangeChanged(
            RangeDescriptor(
                id: RangeID(store: .dist, number: 2), bounds: KeyBounds(start: key, end: nil),
                boundaryVersion: 2, leader: MachineBench.workers[0], voters: []))
        bench.settle()
        #expect(half.machine.nextDue == .zero)
        half.applyDue()
        var cache = RouteCache(own: MachineBench.workers[0], seed: 1)
        #expect(half.patches.count == 1)
        for patch in half.patches { patch.withRawSpan { cache.applyPatch($0) } }
        #expect(cache.metrics.clears == 0 && cache.metrics.patches == 0)
        #expect(half.machine.nextDue == .distantFuture)
        let last = try #require(
            (0..<40).map({ "filter/\($0)" }).last {
                let exact = DistKeys.exactKey(tenant: [1], topic: Array($0.utf8))
                return KeyOrder.compare(exact, key) >= 0
            })
        half.apply { $0.remove(route(last)) }
        #expect(half.machine.patchNumber == 41)
        try #require(half.patches.last).withRawSpan { cache.applyPatch($0) }
        #expect(cache.metrics.clears == 0 && cache.metrics.patches == 1)
    }
}
