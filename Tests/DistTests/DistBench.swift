import Base
import Dist
import KV
import TestKit
import Testing

/// A reference model of the routes as a plain table. It gives the results that a range must return.
struct NaiveRoutes {
    struct Key: Hashable {
        var tenant: [UInt8]
        var filter: [UInt8]
        var group: RouteGroup?
        var client: [UInt8]?
        var address: WorkerAddress?
        var epoch: LivenessEpoch?
        var token: UInt64?

        init(_ route: Route) {
            tenant = route.tenant
            filter = route.filter
            group = route.group
            switch route.receiver {
            case .transient(let address, let epoch, let token):
                self.address = address
                self.epoch = epoch
                self.token = route.group == nil ? nil : token
            case .stored(let client, _, _, _): self.client = client
            }
        }
    }

    var table: [Key: Route] = [:]
    var fences: [NodeID: LivenessEpoch] = [:]

    var count: Int { table.count }
    private func isFenced(_ route: Route) -> Bool {
        guard case .transient(let position, let epoch, _) = route.receiver,
            let fence = fences[position.node]
        else { return false }
        return epoch <= fence
    }

    mutating func add(_ route: Route, membersMax: Int = .max) -> RouteCode {
        if isFenced(route) { return .epochVoid }
        // The route belongs to an earlier incarnation of the session.
        if case .stored(_, let incarnation, _, _) = route.receiver,
            case .stored(_, let newer, _, _)? = table[Key(route)]?.receiver, newer > incarnation
        {
            return .unchanged
        }
        if let known = table.updateValue(route, forKey: Key(route)) {
            return known == route ? .unchanged : .replaced
        }
        if route.group != nil {
            let members = table.values.lazy.filter {
                $0.tenant == route.tenant && $0.filter == route.filter && $0.group == route.group
            }
            if members.count > membersMax {
                table[Key(route)] = nil
                return .groupFull
            }
        }
        return .added
    }

    mutating func remove(_ route: Route) -> RouteCode {
        guard let known = table[Key(route)] else { return .absent }
        switch (known.receiver, route.receiver) {
        case (.transient(_, _, let token), .transient(_, _, let other)):
            if token != other { return .absent }
        case (.stored(_, let incarnation, _, _), .stored(_, let other, _, _)):
            if incarnation != other { return .absent }
        default: return .absent
        }
        table[Key(route)] = nil
        return .removed
    }

    mutating func fence(_ node: NodeID, _ epoch: LivenessEpoch) {
        fences[node] = max(fences[node] ?? epoch, epoch)
        let left = table.filter { !isFenced($0.value) }
        table = left
    }

    func plan(_ tenant: [UInt8], _ topic: [UInt8]) -> PlanContent {
        var matches: [[UInt8]: Bool] = [:]
        return PlanContent(
            table.values.filter { route in
                guard route.tenant == tenant else { return false }
                if let known = matches[route.filter] { return known }
                let isMatch = naiveMatches(route.filter, topic)
                matches[route.filter] = isMatch
                return isMatch
            })
    }
}

/// The contents of a plan in an order-independent form, for comparison.
struct PlanContent: Equatable {
    struct Line: Hashable {
        var group: RouteGroup?
        /// Set for a shared group only.
        var filter: [UInt8]?
        /// Set only for a persistent session outside of a shared group.
        var filterID: UInt64 = 0
        var receiver: RouteReceiver
    }

    var lines: [Line: Int] = [:]
    var count: Int { lines.values.reduce(0, +) }

    init(_ routes: [Route]) {
        for route in routes {
            var line = Line(
                group: route.group, filter: route.group == nil ? nil : route.filter,
                receiver: route.receiver)
            switch route.receiver {
            case .transient(let position, _, let token):
                line.receiver = Self.transient(position, token)
            case .stored: line.filterID = route.group == nil ? BucketHash.hash(route.filter) : 0
            }
            lines[line, default: 0] += 1
        }
    }

    init(_ draft: PlanDraft) {
        func add(_ list: [PlanDraft.Transient], _ group: PlanDraft.Group?) {
            for item in list {
                let receiver = Self.transient(item.address, item.token)
                lines[
                    Line(group: group?.group, filter: group?.filter, receiver: receiver),
                    default: 0] += 1
            }
        }
        func add(_ list: [PlanDraft.Stored], _ group: PlanDraft.Group?) {
            for item in list {
                let receiver = RouteReceiver.stored(
                    clientID: item.clientID, incarnation: item.incarnation,
                    options: item.options, subscriptionID: item.subscriptionID)
                lines[
                    Line(
                        group: group?.group, filter: group?.filter, filterID: item.filterID,
                        receiver: receiver), default: 0] += 1
            }
        }
        add(draft.transients, nil)
        add(draft.stored, nil)
        for group in draft.groups {
            add(group.transients, group)
            add(group.stored, group)
        }
    }

    private static func transient(_ address: WorkerAddress, _ token: UInt64) -> RouteReceiver {
        .transient(address: address, epoch: LivenessEpoch(0), token: token)
    }
}

/// Generates random routes and topics. The alphabet is small, so that they often match.
struct RouteGenerator {
    var random: SeededRandom
    var tenants = ["t1", "t2"]
    var depth = 4
    var names = ["a", "b", "c", "", "$s", "device7"]
    var clients = 40

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    mutating func tenant() -> [UInt8] { Array(tenants[random.below(tenants.count)].utf8) }

    mutating func topic() -> [UInt8] {
        let levels = (0...random.below(depth)).map { _ in names[random.below(names.count)] }
        let topic = levels.joined(separator: "/")
        return Array((topic.isEmpty ? "a" : topic).utf8)
    }

    mutating func filter() -> [UInt8] {
        var levels = (0...random.below(depth)).map { _ in
            random.chance(percent: 25) ? "+" : names[random.below(names.count)]
        }
        if random.chance(percent: 20) { levels.append("#") }
        if random.chance(percent: 3) { levels = ["#"] }
        let filter = levels.joined(separator: "/")
        return Array((filter.isEmpty ? "a" : filter).utf8)
    }

    mutating func receiver() -> RouteReceiver {
        if random.chance(percent: 50) {
            return .transient(
                address: WorkerAddress(
                    node: NodeID(UInt64(1 + random.below(2))),
                    worker: WorkerIndex(UInt16(random.below(3)))),
                epoch: LivenessEpoch(UInt64(1 + random.below(2))),
                token: UInt64(random.below(3) + 1))
        }
        return .stored(
            clientID: Array("client\(random.below(clients))".utf8),
            incarnation: UInt64(1 + random.below(2)), options: UInt8(random.below(3)),
            subscriptionID: UInt32(random.below(2)))
    }

    mutating func group() -> RouteGroup? {
        guard random.chance(percent: 25) else { return nil }
        return RouteGroup(
            kind: random.chance(percent: 70) ? .unordered : .ordered,
            name: Array("g\(random.below(3))".utf8))
    }

    mutating func route() -> Route {
        var route = Route(
            tenant: tenant(), filter: filter(), group: group(), receiver: receiver())
        if case .transient(let address, let epoch, let token) = route.receiver {
            // A token identifies one filter within one epoch of its node.
            let life = BucketHash.hash(route.filter + (route.group?.name ?? [])) &+ epoch.rawValue
            route.receiver = .transient(address: address, epoch: epoch, token: life &* 8 &+ token)
        }
        return route
    }
}

/// A `DistMachine` with a store for its keys. The fixture also acts as the workers that exchange
/// messages with it.
final class MachineBench {
    var machine: DistMachine
    var sendBuffer = SendBuffer()
    var output: MachineOutput
    var pairs: [[UInt8]: [UInt8]] = [:]
    var index: UInt64 = 0
    /// The patches in the log, in order.
    var patches: [[UInt8]] = []
    /// The workers that were woken to read the log.
    var woken: [WorkerAddress] = []

    static let workers = (0..<2).map {
        WorkerAddress(node: NodeID(1), worker: WorkerIndex(UInt16($0)))
    }

    init(seed: UInt64, startKey: [UInt8] = [], number: UInt64 = 1) {
        machine = DistMachine(
            DistMachineOptions(
                stamp: DistRangeStamp(
                    range: RangeID(store: .dist, number: number), boundaryVersion: 1),
                startKey: startKey, workers: Self.workers,
                patches: BroadcastLog(members: 1).member(0), seed: seed))
        output = MachineOutput(sendBuffer: sendBuffer)
    }

    var position: ApplyPosition {
        ApplyPosition(index: index, time: .zero, term: 1, isLeader: true)
    }

    /// Applies a command. Returns its result codes.
    @discardableResult
    func apply(
        _ build: (inout RouteCommandEncoder) -> Void
    ) -> [RouteCode] {
        var command = RouteCommandEncoder()
        build(&command)
        index += 1
        command.writer.withSpan { machine.apply($0, at: position, output: output) }
        let codes = output.result.withSpan { RouteResultDecoder.codes($0) } ?? []
        settle()
        return codes
    }

    func applyDue() {
        index += 1
        machine.applyDue(at: position, output: output)
        settle()
    }

    func settle() {
        output.writes.forEach(
            put: { key, value, isNew in
                #expect(!isNew || self.pairs[key.array] == nil, "an insert replaces a pair")
                self.pairs[key.array] = value.array
            }, delete: { self.pairs[$0.array] = nil })
        while let patch = machine.options.patches.next() { patches.append(Array(patch)) }
        output.removeAll()
        for worker in Self.workers {
            let block = sendBuffer.block(to: worker)
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, _ in
                if kind == .routePatch { self.woken.append(worker) }
            }
            block.bytes.removeAll()
        }
    }

    func ask(_ write: (inout ByteWriter) -> Void) -> [UInt8] {
        var query = ByteWriter()
        write(&query)
        query.withSpan { machine.query($0, ticket: QueryTicket(1), output: output) }
        let response = [UInt8](output.responseBytes.bytes)
        output.removeAll()
        return response
    }

    /// The complete match result for one topic, read page by page.
    func match(
        _ tenant: [UInt8], _ topic: [UInt8], areas: MatchAreas = .both
    ) -> (content: PlanContent, pages: Int) {
        var draft = PlanDraft()
        var cursor: [UInt8] = []
        var pages = 0
        while true {
            pages += 1
            if !page(tenant, topic, areas: areas, cursor: &cursor, draft: &draft) {
                return (PlanContent(draft), pages)
            }
        }
    }

    /// Reads the next page of a match result and merges it into `draft`. Returns true if the result
    /// continues at `cursor`. The cursor is empty if the query must restart.
    func page(
        _ tenant: [UInt8], _ topic: [UInt8], areas: MatchAreas = .both, cursor: inout [UInt8],
        draft: inout PlanDraft
    ) -> Bool {
        let response = ask { writer in
            let mark = DistQuery.beginMatch(&writer)
            topic.withUnsafeBytes {
                DistQuery.appendTopic(
                    tenant: tenant, topic: $0, areas: areas, cursor: cursor, into: &writer)
            }
            DistQuery.endMatch(&writer, at: mark, count: 1)
        }
        return response.withRawSpan { bytes -> Bool in
            guard var head = MatchResponse(bytes), let part = head.nextTopic(bytes) else {
                return false
            }
            if part.mustRestart {
                draft = PlanDraft()
                cursor = []
                return true
            }
            let isWhole = draft.merge(bytes, part.receivers)
            #expect(isWhole)
            cursor = bytes.array(part.cursor)
            return part.hasMore
        }
    }

    /// Replaces the machine with one that has different page limits, loaded from the stored pairs.
    func setPage(bytes: Int, visits: Int) {
        var options = machine.options
        options.pageBytes = bytes
        options.pageVisits = visits
        machine = DistMachine(options)
        load(into: machine)
    }

    /// Returns a new machine loaded from this machine's stored pairs.
    func reloaded(seed: UInt64) -> MachineBench {
        let other = MachineBench(seed: seed, startKey: machine.options.startKey)
        load(into: other.machine)
        other.pairs = pairs
        return other
    }

    private func load(into machine: DistMachine) {
        for (key, value) in pairs.sorted(by: { KeyOrder.compare($0.key, $1.key) < 0 }) {
            key.withRawSpan { key in
                value.withRawSpan { machine.load(key: key, value: $0) }
            }
        }
    }
}
