import Base
import Dist
import Inbox
import KV
import NodeAPI
import Policy
import Queues

/// One run in which operators create, change, delete and recreate sinks, streams and groups during
/// outages. Every second seed ends with the loss of a majority, and `cluster recover`.
///
/// After each outage, and as soon as a recovered node is ready, it checks that:
/// - Every queue and route has a definition, every definition has its queues, and no tombstone
///   stays. A recovery may leave routes that lead nowhere.
/// - A definition has each message that was acknowledged since its creation was confirmed.
/// - A session that is present after a recovery gets new messages.
package final class DefinitionRun {
    private static let patience = DefinitionSupervisor.auditDelay + .seconds(30)
    /// One page of `InboxQuery.peek` must show a whole queue.
    private static let messagesPerDefinition = 60

    private let seed: UInt64
    private let rig: Rig
    private let admin: RigAdminClient
    private let slots: [DefinitionSlot]
    private let publisher: SteadyClient
    private var managers: [SimulatedManager]
    private var random: SeededRandom
    private var journal = Journal()
    private var isBusy = false
    private var lastNumber = 0
    private var confirmedCount = 0
    /// By slot name, the newest number that is confirmed; and by number, the payloads since then.
    private var confirmed: [String: Int] = [:]
    private var payloads: [Int: [String]] = [:]
    private var pacedDue = Instant.zero

    package init(seed: UInt64) {
        self.seed = seed
        random = SeededRandom(seed: seed ^ 0xDEF1)
        var options = RigOptions()
        options.nodes = seed % 4 == 0 ? 5 : 3
        options.workers = 2
        options.rangesPerStore = 2
        if random.chance(percent: 50) { options.copiesMax = 3 }
        options.versions = Array(repeating: .supported, count: options.nodes)
        options.mimicsShell = true
        options.lateMailPercent = 10
        let rig = Rig(seed: seed, options)
        self.rig = rig
        admin = RigAdminClient(rig)
        slots = DefinitionSlot.Kind.allCases.flatMap { kind in
            (0..<2).map { DefinitionSlot(kind: kind, name: "\(kind)\($0)") }
        }
        publisher = SteadyClient(rig, "publisher", .publisher, isStored: true)
        managers = (0..<options.nodes).map { SimulatedManager(rig, node: $0) }
    }

    package func run() -> SimulationReport {
        for kind in Outage.Kind.allCases.shuffled(using: &random).prefix(2) {
            guard wait(for: "all nodes to be ready", until: { living.allSatisfy(isReady) }) else {
                break
            }
            play(Outage(kind, among: living.shuffled(using: &random), &random))
            checkQueues(countsRoutes: true)
            checkMessages()
        }
        if seed % 2 == 0, journal.failures.isEmpty { recover() }
        if confirmedCount == 0 { journal.fail("this run had no confirmed change") }
        var report = SimulationReport(seed: seed, digest: rig.digest)
        report.counts = [
            ("seconds", rig.milliseconds / 1_000), ("creations", lastNumber),
            ("confirmed changes", confirmedCount),
            ("messages", publisher.client.acknowledged.count),
        ]
        report.failures = journal.failures
        return report
    }

    // MARK: Phases

    private func play(_ outage: Outage) {
        isBusy = true
        run(for: .seconds(2))
        rig.severed = outage.severed
        if outage.kind == .pause {
            rig.paused = Set(outage.stopped)
        } else {
            for node in outage.stopped { rig.kill(node, losesPower: random.chance(percent: 50)) }
        }
        run(for: min(outage.duration, .milliseconds(2_000 + random.below(10_000))))
        rig.severed = []
        rig.paused = []
        rig.dead.sorted().forEach(rig.revive)
        run(for: .seconds(2))
        isBusy = false
        var since = rig.now
        wait(for: "the cluster to be whole") {
            if !living.allSatisfy(isReady) || !publisher.actor.isSettled { since = rig.now }
            return rig.now >= since + .seconds(2)
        }
    }

    private func recover() {
        let subscribers = (0..<8).map { RigClient(rig, "subscriber\($0)") }
        for (number, client) in subscribers.enumerated() {
            connect(client)
            let packetID = client.subscribe([(number < 5 ? "$share/g/" : "") + client.clientID])
            wait(for: "SUBACK", client) { client.responses[packetID] != nil }
            client.leave()
        }
        run(for: .seconds(1))
        let voters =
            rig.rigWorkers[0].worker.client.map.all.randomElement(using: &random)?.voters ?? []
        let lost = living.filter { voters.contains(rig.id(of: $0)) }.shuffled(using: &random)
            .prefix(living.count / 2 + 1)
        // The survivors miss the last changes, so that the ranges go back by different amounts.
        isBusy = true
        run(for: .milliseconds(500))
        rig.cutOff = Set(living).subtracting(lost)
        run(for: .milliseconds(random.below(1_000)))
        isBusy = false
        for node in lost { rig.kill(node, losesPower: true) }
        rig.cutOff = []
        run(for: .seconds(8))
        let restarts = living.map { rig.restartCount(of: rig.workers(of: $0).lowerBound) }
        let request = RecoveryRequest(lost: Set(lost.map { rig.id(of: $0) }), acceptsDataLoss: true)
        wait(for: "the recovery to begin") {
            guard case .recovery(let response)? = ask(.recover(request)) else { return false }
            return response.verdict == .possible
        }
        wait(for: "a recovered node to be ready") {
            zip(living, restarts).allSatisfy {
                rig.restartCount(of: rig.workers(of: $0).lowerBound) > $1
            }
                && isReady(living[0])
        }
        if journal.failures.isEmpty { checkNewMessages(subscribers) }
        if journal.failures.isEmpty { checkQueues(countsRoutes: false) }
    }

    // MARK: Checks

    private var defined: [(slot: DefinitionSlot, record: any ManagedDefinition)] {
        slots.compactMap { slot in
            slot.stored(in: managers[living[0]].configuration).map { (slot, $0.record) }
        }
    }

    private func checkQueues(countsRoutes: Bool) {
        let deadline = rig.now + Self.patience
        while let problem = queueProblem(countsRoutes: countsRoutes) {
            guard rig.now < deadline else { return journal.fail(problem) }
            run(for: .seconds(1))
        }
    }

    private func queueProblem(countsRoutes: Bool) -> String? {
        var found: Set<[UInt8]> = []
        var command = AuditCommand(.routine)
        while !command.isAtEnd {
            guard let page = ask(.repair(.audit(command)))?.bytes.flatMap(AuditPage.decode) else {
                return "the inbox does not respond"
            }
            found.formUnion(page.queues.filter { !$0.isDeleted }.map(\.name.clientID))
            command = page.next
        }
        if let left = defined.first(where: \.record.isDeleted) {
            return "the tombstone of \(left.record.subject) stays"
        }
        let wanted = defined.flatMap { DefinitionSlot.queues(of: $0.record) }.map(\.clientID)
        let odd = found.symmetricDifference(wanted).map {
            String(decoding: $0.dropFirst(), as: UTF8.self)
        }
        guard odd.isEmpty else { return "a queue or its definition is missing: \(odd.sorted())" }
        let expected = defined.reduce(0) {
            $0 + DefinitionSlot.queues(of: $1.record).count * $1.slot.routesPerQueue
        }
        return !countsRoutes || routeCount == expected
            ? nil : "\(routeCount) routes, not \(expected)"
    }

    private var routeCount: Int {
        var count = 0
        for worker in rig.rigWorkers.map(\.worker) {
            worker.host.forEachMachine { range, machine in
                guard worker.host.isLeading(.dist, at: range.bounds.start) else { return }
                count += (machine as? DistMachine)?.routeCount ?? 0
            }
        }
        return count
    }

    private func checkMessages() {
        for (slot, record) in defined {
            let sent = payloads[DefinitionSlot.number(of: record)] ?? []
            let owed = sent.count { publisher.client.acknowledged[$0]?.isFailure == false }
            let count = length(slot, record)
            if count < owed { journal.fail("\(record.subject) has \(count) of \(owed) messages") }
        }
    }

    private func checkNewMessages(_ subscribers: [RigClient]) {
        let sender = RigClient(rig, "sender")
        let live = defined.filter { !$0.record.isDeleted }
        let before = live.map(length)
        let keys = 0..<6
        connect(sender)
        for topic in live.flatMap({ keys.map($0.slot.topic) }) + subscribers.map(\.clientID) {
            sender.publish(topic, topic, qos: .atLeastOnce)
        }
        wait(for: "PUBACK", sender) { sender.sending.isEmpty }
        for (one, count) in zip(live, before)
        where length(one.slot, one.record) < count + keys.count {
            journal.fail("\(one.record.subject) misses messages from after the recovery")
        }
        for client in subscribers {
            connect(client)
            guard client.connack?.sessionPresent == true else { continue }
            wait(for: "the message of \(client.clientID)", client) { !client.received.isEmpty }
        }
    }

    private func length(_ slot: DefinitionSlot, _ record: any ManagedDefinition) -> Int {
        DefinitionSlot.queues(of: record).reduce(0) { sum, queue in
            var result: [UInt8]?
            wait(for: "the length of a queue") {
                result =
                    ask(.connector(.init(queue, .query(slot.lengthQuery(queue).encoded))))?.bytes
                return result != nil
            }
            if let length = result.flatMap(slot.length) { return sum + length }
            journal.fail("\(record.subject) lacks a queue, at \(rig.milliseconds)")
            return sum
        }
    }

    // MARK: Running

    private var living: [Int] { managers.indices.filter { !rig.dead.contains($0) } }

    private func isReady(_ node: Int) -> Bool {
        rig.isServing(node) && rig.configuration(of: node).isCurrent
            && rig.rigWorkers[rig.workers(of: node)].allSatisfy { $0.worker.isReady }
    }

    private func connect(_ client: RigClient) {
        wait(for: "the connection of \(client.clientID)", client) {
            if client.link == nil {
                client.connect(
                    to: rig.workers(of: living[0]).lowerBound, cleanStart: false,
                    expirySeconds: 3_600)
            }
            return client.isConnected
        }
    }

    private func ask(_ request: NodeRequest) -> AdminResponse? {
        let worker = rig.workers(of: living[0]).lowerBound
        let ticket = admin.post(request, to: worker)
        run(for: ManagementLimits.operationTime) { admin.respond(ticket, by: worker) != nil }
        return admin.respond(ticket, by: worker)
    }

    @discardableResult
    private func wait(for subject: String, _ client: RigClient? = nil, until isDone: () -> Bool)
        -> Bool
    {
        let isInTime = run(for: Self.patience) {
            client?.receive()
            return isDone()
        }
        if !isInTime {
            let obstacles = living.compactMap {
                rig.rigWorkers[rig.workers(of: $0)].first?.worker.obstacle
            }
            journal.fail("waited in vain for \(subject), until \(rig.milliseconds): \(obstacles)")
        }
        return isInTime
    }

    @discardableResult
    private func run(for span: Duration, until isDone: () -> Bool = { false }) -> Bool {
        let end = rig.now + span
        while rig.now < end {
            rig.step()
            rig.reviveEnded()
            guard rig.now >= pacedDue else { continue }
            pacedDue = rig.now + .milliseconds(5)
            act()
            if isDone() { return true }
        }
        return false
    }

    private func act() {
        for node in living where !rig.paused.contains(node) {
            if !managers[node].port.isAlive { managers[node] = SimulatedManager(rig, node: node) }
            for record in managers[node].act(&random) { recordConfirmation(of: record) }
            if isBusy, rig.isServing(node), random.below(100) == 0 { change(on: managers[node]) }
        }
        guard isBusy || rig.dead.isEmpty else { return }
        publisher.act(&random, &journal)
        let slot = slots[random.below(slots.count)]
        guard isBusy, random.chance(percent: 30), publisher.actor.canAct,
            publisher.client.sending.count < 20, let number = confirmed[slot.name],
            payloads[number, default: []].count < Self.messagesPerDefinition
        else { return }
        let payload = "\(number) \(rig.milliseconds)"
        payloads[number, default: []].append(payload)
        publisher.client.publish(slot.topic(random.below(6)), payload, qos: .atLeastOnce)
    }

    private func recordConfirmation(of record: any ManagedDefinition) {
        confirmedCount += 1
        for slot in slots
        where !record.isDeleted && slot.record(number: 0, variant: 0).key == record.key {
            confirmed[slot.name] = max(confirmed[slot.name] ?? 0, DefinitionSlot.number(of: record))
        }
    }

    private func change(on manager: SimulatedManager) {
        let slot = slots[random.below(slots.count)]
        let old = slot.stored(in: manager.configuration)
        guard old?.record.isDeleted != true else { return }
        if old == nil { lastNumber += 1 }
        let number = old.map { DefinitionSlot.number(of: $0.record) } ?? lastNumber
        var new = slot.record(number: number, variant: random.below(6))
        if let old, random.chance(percent: 25) { new = old.record.tombstone }
        manager.begin(.storing(new, replacing: old?.revision, waits: random.chance(percent: 75)))
    }
}
