import Base
import Dist
import KV
import Testing

/// A worker's route cache and two ranges. The test delivers the messages between them one at a
/// time.
final class CacheBench {
    enum Message {
        /// A patch, and the same change for the reference model.
        case patch([UInt8], (inout NaiveRoutes) -> Void)
        case response(QueryID, part: Int, bytes: [UInt8])
    }

    struct Query {
        var id: QueryID
        var part: Int
        var body: [UInt8]
    }

    /// Two machines: the first for exact filters, the second for wildcard filters.
    var machines: [MachineBench]
    var cache: RouteCache
    var queries: [[Query]] = [[], []]
    var mail: [[Message]] = [[], []]
    /// The routes according to the patches delivered to the worker so far.
    var told = NaiveRoutes()
    /// Raises the boundary version of responses, like splits whose patches have not arrived.
    var unannouncedSplits: UInt64 = 0
    let own = MachineBench.workers[0]

    init(seed: UInt64, limits: RouteCacheLimits = RouteCacheLimits(), pageBytes: Int = 64) {
        machines = (1...2).map { MachineBench(seed: seed, number: UInt64($0)) }
        for bench in machines {
            var options = bench.machine.options
            options.pageBytes = pageBytes
            options.pageVisits = 3
            bench.machine = DistMachine(options)
        }
        cache = RouteCache(own: own, seed: seed, limits: limits)
    }

    private static func isWild(_ filter: [UInt8]) -> Bool {
        filter.contains(UInt8(ascii: "+")) || filter.contains(UInt8(ascii: "#"))
    }

    func change(_ route: Route, isAddition: Bool) {
        let isWild = Self.isWild(route.filter)
        command(
            isWild ? 1 : 0,
            told: { naive in
                _ = isAddition ? naive.add(route) : naive.remove(route)
            }
        ) { isAddition ? $0.add(route) : $0.remove(route) }
    }

    func fence(_ node: NodeID) {
        for index in 0..<2 {
            command(
                index,
                told: { naive in
                    // Each range fences its own routes.
                    let fenced = naive.table.filter {
                        guard case .transient(let position, let epoch, _) = $0.value.receiver else {
                            return false
                        }
                        let isWild = Self.isWild($0.value.filter)
                        return position.node == node && epoch.rawValue <= 1
                            && isWild == (index == 1)
                    }
                    for key in fenced.keys { naive.table[key] = nil }
                }
            ) { $0.fence(node, through: LivenessEpoch(1)) }
        }
    }

    private func command(
        _ index: Int, told: @escaping (inout NaiveRoutes) -> Void,
        _ build: (inout RouteCommandEncoder) -> Void
    ) {
        machines[index].patches = []
        machines[index].apply(build)
        for body in machines[index].patches { mail[index].append(.patch(body, told)) }
    }

    func ask(_ id: QueryID, part: Int) {
        var writer = ByteWriter()
        let mark = DistQuery.beginMatch(&writer)
        cache.writeTopic(
            id, part: part, areas: part == 0 ? .exact : .wildcard, into: &writer)
        DistQuery.endMatch(&writer, at: mark, count: 1)
        queries[part].append(Query(id: id, part: part, body: writer.array))
    }

    /// Makes a machine respond to its oldest query.
    func respond(_ index: Int) {
        guard !queries[index].isEmpty else { return }
        let query = queries[index].removeFirst()
        let bytes = machines[index].ask { $0.append(query.body) }
        mail[index].append(.response(query.id, part: query.part, bytes: bytes))
    }

    /// Delivers a machine's oldest patch before the responses that it has sent earlier.
    func deliverPatchEarly(_ index: Int) {
        let position = mail[index].firstIndex { if case .patch = $0 { true } else { false } }
        if let position { mail[index].insert(mail[index].remove(at: position), at: 0) }
        deliver(index)
    }

    /// Delivers the oldest pending message from a machine to the worker.
    func deliver(_ index: Int) {
        guard !mail[index].isEmpty else { return }
        switch mail[index].removeFirst() {
        case .patch(let body, let change):
            body.withRawSpan { cache.applyPatch($0) }
            change(&told)
        case .response(let id, let part, let bytes):
            let progress = bytes.withRawSpan { span -> QueryProgress in
                guard var response = MatchResponse(span), let topic = response.nextTopic(span)
                else {
                    return .failed
                }
                var stamp = response.stamp
                stamp.boundaryVersion += unannouncedSplits
                return cache.receiveResponse(
                    id, part: part, stamp: stamp, patchNumber: response.patchNumber,
                    topic: topic, bytes: span)
            }
            switch progress {
            case .waiting, .done, .unknown: break
            case .more: ask(id, part: part)
            case .beginAgain:
                cache.restartQuery(id, parts: 2)
                // Discard the queries and responses still in flight: they belong to the earlier
                // attempt.
                for other in 0..<2 {
                    queries[other].removeAll { $0.id == id }
                    mail[other].removeAll {
                        if case .response(let asked, _, _) = $0 { return asked == id }
                        return false
                    }
                }
                ask(id, part: 0)
                ask(id, part: 1)
            case .failed: cache.failQuery(id)
            }
        }
    }

    /// Looks up a topic. Returns the plan on a hit, and starts a query on a miss.
    func lookup(_ tenant: [UInt8], _ topic: [UInt8]) -> PlanContent? {
        let number = UInt32(tenant[tenant.count - 1])
        return topic.withUnsafeBytes { bytes in
            switch cache.lookup(tenant: number, topic: bytes) {
            case .hit(let plan): return PlanContent(PlanDraft(plan, own: own))
            case .pending: return nil
            case .miss:
                if let id = cache.beginQuery(
                    tenant: number, tenantName: tenant, topic: bytes, parts: 2)
                {
                    ask(id, part: 0)
                    ask(id, part: 1)
                }
                return nil
            }
        }
    }
}

@Suite("A worker's route cache")
struct RouteCacheTests {
    @Test(
        "a cached plan equals a fresh match however queries, responses and patches interleave",
        arguments: [1, 2, 3, 4, 5, 6] as [UInt64])
    func likeNaive(seed: UInt64) {
        var generator = RouteGenerator(seed: seed)
        generator.depth = 3
        generator.tenants = ["t1"]
        generator.names = ["a", "b", ""]
        generator.clients = 8
        var limits = RouteCacheLimits()
        if seed % 2 == 0 { limits.entriesMax = 24 }
        if seed % 3 == 0 { limits.patchedPlanBytesMax = 0 }
        let bench = CacheBench(seed: seed, limits: limits)
        var routes: [Route] = []
        var hits = 0
        for step in 0..<6_000 {
            switch generator.random.below(20) {
            case 0, 1:
                let route = generator.route()
                routes.append(route)
                bench.change(route, isAddition: true)
            case 2, 3:
                if let route = routes.randomElement(using: &generator.random) {
                    bench.change(route, isAddition: false)
                }
            case 4, 5, 6:
                bench.respond(0)
                bench.respond(1)
            case 7, 8, 9, 10, 11, 12: bench.deliver(generator.random.below(2))
            case 13: bench.deliverPatchEarly(generator.random.below(2))
            default:
                let tenant = generator.tenant()
                let topic = generator.topic()
                guard let plan = bench.lookup(tenant, topic) else { continue }
                hits += 1
                let expected = bench.told.plan(tenant, topic)
                if plan != expected {
                    Issue.record(
                        """
                        seed \(seed) step \(step) topic \(String(decoding: topic, as: UTF8.self)): \
                        unexpected \(plan.lines.filter { expected.lines[$0.key] != $0.value }), \
                        missing \(expected.lines.filter { plan.lines[$0.key] != $0.value })
                        """)
                    return
                }
            }
            if step % 1_500 == 1_499 { bench.fence(NodeID(2)) }
        }
        #expect(hits > 20, "\(hits) hits, seed \(seed)")
        #expect(bench.cache.metrics.unreadableMessages == 0)
    }

    @Test("a topic without subscribers is cached as empty until a client subscribes")
    func negative() {
        let bench = CacheBench(seed: 1)
        let tenant = Array("t1".utf8)
        let topic = Array("a/b".utf8)
        #expect(bench.lookup(tenant, topic) == nil)
        settle(bench)
        #expect(bench.lookup(tenant, topic)?.count == 0)
        let route = Route(
            tenant: tenant, filter: Array("a/+".utf8),
            receiver: .transient(address: bench.own, epoch: LivenessEpoch(1), token: 7))
        bench.change(route, isAddition: true)
        #expect(bench.lookup(tenant, topic)?.count == 0, "the patch has not arrived yet")
        settle(bench)
        #expect(bench.lookup(tenant, topic)?.count == 1)
        #expect(bench.cache.metrics.queries == 1, "the plan was patched, not queried again")
    }

    @Test("a lost patch invalidates all cached plans")
    func lostPatch() {
        let bench = CacheBench(seed: 1)
        let tenant = Array("t1".utf8)
        let topic = Array("a/b".utf8)
        func add(_ filter: String, _ token: UInt64) {
            bench.change(
                Route(
                    tenant: tenant, filter: Array(filter.utf8),
                    receiver: .transient(
                        address: bench.own, epoch: LivenessEpoch(1), token: token)),
                isAddition: true)
        }
        add("x/+", 1)
        settle(bench)
        _ = bench.lookup(tenant, topic)
        settle(bench)
        #expect(bench.lookup(tenant, topic)?.count == 0)
        add("a/+", 2)
        bench.mail[1].removeAll()
        add("y/+", 3)
        settle(bench)
        #expect(bench.lookup(tenant, topic) == nil, "the lost patch may have affected it")
        settle(bench)
        #expect(bench.lookup(tenant, topic)?.count == 1)
    }

    @Test(
        "more wildcard patches than the ring holds drop only the plans that they match",
        arguments: [false, true])
    func ringOverflow(matches: Bool) {
        let bench = CacheBench(seed: 1)
        let tenant = Array("t1".utf8)
        let topic = Array("a/b".utf8)
        _ = bench.lookup(tenant, topic)
        settle(bench)
        for number in 0..<300 {
            bench.change(
                Route(
                    tenant: tenant,
                    filter: Array((matches && number == 0 ? "+/b" : "a/+/\(number)").utf8),
                    receiver: .transient(
                        address: bench.own, epoch: LivenessEpoch(1), token: UInt64(number))),
                isAddition: true)
        }
        settle(bench)
        #expect((bench.lookup(tenant, topic) == nil) == matches)
        settle(bench)
        #expect(bench.lookup(tenant, topic)?.count == (matches ? 1 : 0))
    }

    @Test("a query completes and misses nothing, however many routes change between its pages")
    func churn() {
        let bench = CacheBench(seed: 1)
        let tenant = Array("t1".utf8)
        let topic = Array("a/b".utf8)
        func add(_ filter: String, _ client: Int) {
            bench.change(
                Route(
                    tenant: tenant, filter: Array(filter.utf8),
                    receiver: .stored(
                        clientID: Array("client-\(client)".utf8), incarnation: 1, options: 1,
                        subscriptionID: 0)),
                isAddition: true)
        }
        for client in 0..<20 { add("a/+", client) }
        settle(bench)
        var rounds = 0
        while bench.lookup(tenant, topic) == nil, rounds < 100 {
            rounds += 1
            for number in 0..<300 { add("x/\(rounds)/+/\(number)", 0) }
            if rounds < 8 { add("a/#", rounds) }
            for index in 0..<2 {
                bench.respond(index)
                while !bench.mail[index].isEmpty { bench.deliver(index) }
            }
        }
        #expect(rounds > 2, "the response has several pages")
        #expect(bench.lookup(tenant, topic) == bench.told.plan(tenant, topic))
    }

    @Test("a query does not restart while fewer routes change than it has receivers")
    func churnOfReceivers() {
        var limits = RouteCacheLimits()
        limits.queryPatchesMax = 4
        let bench = CacheBench(seed: 1, limits: limits)
        let tenant = Array("t1".utf8)
        let topic = Array("a/b".utf8)
        func add(_ client: Int, incarnation: UInt64) {
            bench.change(
                Route(
                    tenant: tenant, filter: topic,
                    receiver: .stored(
                        clientID: Array("client-\(client)".utf8), incarnation: incarnation,
                        options: 1, subscriptionID: 0)),
                isAddition: true)
        }
        for client in 0..<200 { add(client, incarnation: 1) }
        settle(bench)
        var rounds = 0
        while bench.lookup(tenant, topic) == nil, rounds < 200 {
            add(rounds, incarnation: 2)
            rounds += 1
            for index in 0..<2 {
                bench.respond(index)
                while !bench.mail[index].isEmpty { bench.deliver(index) }
            }
        }
        #expect(rounds > 8, "the response has many pages")
        #expect(bench.cache.metrics.queryRestarts == 0)
        #expect(bench.lookup(tenant, topic) == bench.told.plan(tenant, topic))
    }

    @Test("a query completes even if receivers of other topics are removed between all its pages")
    func shrinkingSets() {
        let bench = CacheBench(seed: 1)
        let tenant = Array("t1".utf8)
        let topic = Array("a/b".utf8)
        func change(_ filter: [UInt8], clients: Int, isAddition: Bool) {
            for client in 0..<clients {
                bench.change(
                    Route(
                        tenant: tenant, filter: filter,
                        receiver: .stored(
                            clientID: Array("client-\(client)".utf8), incarnation: 1, options: 1,
                            subscriptionID: 0)),
                    isAddition: isAddition)
            }
        }
        change(topic, clients: 200, isAddition: true)
        settle(bench)
        var rounds = 0
        while bench.lookup(tenant, topic) == nil, rounds < 200 {
            rounds += 1
            change(Array("c".utf8), clients: 20, isAddition: true)
            change(Array("c".utf8), clients: 20, isAddition: false)
            for index in 0..<2 {
                bench.respond(index)
                while !bench.mail[index].isEmpty { bench.deliver(index) }
            }
        }
        #expect(bench.cache.metrics.queryRestarts == 8)
        #expect(bench.lookup(tenant, topic) == bench.told.plan(tenant, topic))
    }

    @Test("a query restarts when its second page comes from a range that has been split")
    func splitBetweenPages() {
        let bench = CacheBench(seed: 1)
        let (tenant, topic) = (Array("t1".utf8), Array("a/b".utf8))
        for client in 0..<200 {
            let receiver = RouteReceiver.stored(
                clientID: Array("client-\(client)".utf8), incarnation: 1, options: 1,
                subscriptionID: 0)
            bench.change(Route(tenant: tenant, filter: topic, receiver: receiver), isAddition: true)
        }
        settle(bench)
        #expect(bench.lookup(tenant, topic) == nil)
        for splits in UInt64(0)...1 {
            bench.unannouncedSplits = splits
            bench.respond(0)
            bench.deliver(0)
            #expect(bench.cache.metrics.queryRestarts == splits)
        }
    }

    /// Responses from the new half reflect patches that were sent under the ID of the range before
    /// the split.
    @Test("a pending query restarts when a range is split")
    func splitRange() {
        let bench = CacheBench(seed: 1)
        #expect(bench.lookup(Array("t1".utf8), Array("a/b".utf8)) == nil)
        var patch = ByteWriter()
        DistRangeStamp(range: RangeID(store: .dist, number: 3), boundaryVersion: 2)
            .encode(into: &patch)
        patch.append(RoutePatch.formatVersion)
        patch.append(bigEndian: UInt64(9))
        patch.append(bigEndian: UInt32(0))
        patch.array.withRawSpan { bench.cache.applyPatch($0) }
        bench.respond(0)
        bench.deliver(0)
        #expect(bench.cache.metrics.queryRestarts == 1)
        settle(bench)
        #expect(bench.lookup(Array("t1".utf8), Array("a/b".utf8))?.count == 0)
    }

    @Test(
        "patches that arrive during a query have the same effect together as one by one",
        arguments: 1...20 as ClosedRange<UInt64>)
    func patchesTogether(seed: UInt64) {
        var generator = RouteGenerator(seed: seed)
        generator.tenants = ["t1"]
        generator.depth = 2
        generator.names = ["a"]
        generator.clients = 4
        let bench = CacheBench(seed: seed)
        let tenant = Array("t1".utf8)
        let topic = Array("a/a".utf8)
        var routes: [Route] = []
        func change(times: Int) {
            for _ in 0..<times {
                let known = routes.randomElement(using: &generator.random)
                if let known, generator.random.chance(percent: 40) {
                    bench.change(known, isAddition: false)
                } else {
                    routes.append(generator.route())
                    bench.change(routes[routes.count - 1], isAddition: true)
                }
            }
        }
        change(times: 60)
        settle(bench)
        #expect(bench.lookup(tenant, topic) == nil)
        // One range responds before the changes and the other after them.
        let first = Int(seed % 2)
        for _ in 0..<100 {
            bench.respond(first)
            bench.deliver(first)
        }
        change(times: 150)
        for index in 0..<2 {
            while !bench.mail[index].isEmpty { bench.deliver(index) }
        }
        settle(bench)
        #expect(
            bench.lookup(tenant, topic) == bench.told.plan(tenant, topic), "seed \(seed)")
        #expect(bench.cache.metrics.queryRestarts == 0)
    }

    @Test("one pass over the log patches a limited number of plans, and then drops them")
    func patchesPerPass() {
        var limits = RouteCacheLimits()
        limits.patchedPlansPerPassMax = 3
        let bench = CacheBench(seed: 1, limits: limits)
        let (tenant, topic) = (Array("t1".utf8), Array("a".utf8))
        #expect(bench.lookup(tenant, topic) == nil)
        settle(bench)
        let route = Route(
            tenant: tenant, filter: topic,
            receiver: .transient(address: bench.own, epoch: LivenessEpoch(1), token: 1))
        let log = BroadcastLog(members: 1).member(0)
        for number in 0..<10 { bench.change(route, isAddition: number % 2 == 0) }
        for case .patch(let body, _) in bench.mail[0] {
            _ = body.withUnsafeBytes { log.append($0) }
        }
        bench.cache.applyPatches(from: log)
        #expect(bench.cache.metrics.patchedPlans == 3 && bench.cache.metrics.patches == 10)
        #expect(bench.lookup(tenant, topic) == nil)
    }

    @Test("plans sort group members by locality and keep an ordered publisher on one member")
    func groups() {
        let bench = CacheBench(seed: 1)
        let tenant = Array("t1".utf8)
        let group = RouteGroup(kind: .ordered, name: Array("g".utf8))
        let addresses = [
            WorkerAddress(node: NodeID(2), worker: WorkerIndex(0)), MachineBench.workers[1],
            bench.own,
        ]
        for (index, address) in addresses.enumerated() {
            bench.change(
                Route(
                    tenant: tenant, filter: Array("a/#".utf8), group: group,
                    receiver: .transient(
                        address: address, epoch: LivenessEpoch(1), token: UInt64(index))),
                isAddition: true)
        }
        bench.change(
            Route(
                tenant: tenant, filter: Array("a/#".utf8), group: group,
                receiver: .stored(
                    clientID: [65], incarnation: 1, options: 1, subscriptionID: 0)),
            isAddition: true)
        _ = bench.lookup(tenant, Array("a".utf8))
        settle(bench)
        Array("a".utf8).withUnsafeBytes { topic in
            guard
                case .hit(let plan) = bench.cache.lookup(
                    tenant: UInt32(tenant[1]), topic: topic), plan.groups.count == 1
            else {
                Issue.record("no plan with one group")
                return
            }
            let group = plan.groups[0]
            #expect(group.ownCount == 1 && group.nodeCount == 2 && group.transientCount == 3)
            #expect(group.memberCount == 4)
            #expect(plan.members[0].address == bench.own)
            #expect(plan.members[3].isStored)
            #expect(plan.string(group.name).elementsEqual("g".utf8))
            var chosen: Set<Int> = []
            for publisher in 0..<64 {
                let first = plan.orderedMember(of: group, publisherHash: UInt64(publisher))
                #expect(
                    plan.orderedMember(of: group, publisherHash: UInt64(publisher)) == first)
                chosen.insert(first)
            }
            #expect(chosen.count == 4, "publishers spread over the members")
        }
    }

    @Test("group members get equal shares of the first messages of many topics")
    func turnsOfTopics() {
        let bench = CacheBench(seed: 1)
        let tenant = Array("t1".utf8)
        func join(_ group: String) {
            for member in 0..<4 as Range<UInt64> {
                bench.change(
                    Route(
                        tenant: tenant, filter: Array("a/+".utf8),
                        group: RouteGroup(kind: .unordered, name: Array(group.utf8)),
                        receiver: .transient(
                            address: bench.own, epoch: LivenessEpoch(1), token: member)),
                    isAddition: true)
            }
            settle(bench)
        }
        /// For each member, the number of topics whose first message goes to that member.
        func parts(_ group: Int) -> [Int] {
            var parts = [Int](repeating: 0, count: 4)
            for number in 0..<400 {
                let topic = Array("a/\(number)".utf8)
                for _ in 0..<100 where bench.lookup(tenant, topic) == nil {
                    for index in 0..<2 {
                        bench.respond(index)
                        bench.deliver(index)
                    }
                }
                topic.withUnsafeBytes { bytes in
                    guard
                        case .hit(let plan) = bench.cache.lookup(
                            tenant: UInt32(tenant[1]), topic: bytes), plan.groups.count > group
                    else { return }
                    let member = plan.groups[group].turn.first(of: 4, now: .zero)
                    plan.groups[group].turn.give(to: member, of: 4, mayRun: false)
                    parts[member] += 1
                }
            }
            return parts
        }
        join("g")
        #expect(parts(0).allSatisfy { (60...140).contains($0) })
        // A second group is added after the topics have been cached.
        join("h")
        #expect(parts(1).allSatisfy { (60...140).contains($0) })
    }

    private func settle(_ bench: CacheBench) {
        for _ in 0..<1_000 {
            for index in 0..<2 {
                bench.respond(index)
                bench.deliver(index)
            }
        }
    }
}
