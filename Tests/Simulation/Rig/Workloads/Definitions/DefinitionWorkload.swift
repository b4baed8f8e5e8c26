import Base
import Dist
import Inbox
import Queues

private let tenant = WorkloadKind.definitions.tenant

/// Operators who create, change, delete and recreate sinks, streams and groups. Checks that:
/// - Every queue and route has a definition, every definition has its queues, and no tombstone
///   stays. A recovery may leave routes that lead nowhere.
/// - A definition has each message that was acknowledged since its creation was confirmed.
/// - As soon as a recovered node is ready, definitions and present sessions get new messages.
final class DefinitionWorkload: Workload {
    /// One page of `InboxQuery.peek` must show a whole queue.
    private static let messagesPerDefinition = 40
    private static let operatorsMax = 3

    private let world: World
    private let slots = DefinitionSlot.Kind.allCases.map { DefinitionSlot(kind: $0, name: "\($0)") }
    private let publisher: SteadyClient
    private var subscribers: [String] = []
    private var operatorCount = 0
    private var lastNumber = 0
    private var isCheckingRecovery = false
    /// By slot name, the number that was last confirmed; and by number, the payloads since then.
    private var confirmed: [String: Int] = [:]
    private var payloads: [Int: [String]] = [:]

    init(_ world: World) {
        self.world = world
        publisher = SteadyClient(world.rig, in: tenant, "publisher", .publisher, isStored: true)
        world.services.connectors[tenant] = { ModelDestination.Connection(ModelDestination(), $0) }
    }

    func prepare() {
        guard world.scenario.has(.recovery) else { return }
        subscribers = (0..<8).map { "subscriber\($0)" }
        for (number, name) in subscribers.enumerated() {
            world.leave(
                world.connect(name, in: tenant, on: 0),
                subscribedTo: (number < 5 ? "$share/g/" : "") + name)
        }
        world.start { [self] in
            world.wait(4 * World.patience) {
                !world.history.lost.isEmpty && world.history.hasHealed
            }
            isCheckingRecovery = true
            checkNewMessages()
            isCheckingRecovery = false
        }
    }

    var isSettled: Bool { publisher.actor.isSettled && operatorCount == 0 && !isCheckingRecovery }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        publisher.act(&random, &journal)
        let slot = random.pick(slots)
        // The changes go on until a recovery's nodes are lost, so that the survivors miss some.
        let awaitsLoss =
            world.history.lost.isEmpty && world.history.active.contains { $0.kind == .recovery }
        if world.isLoaded || awaitsLoss, operatorCount < Self.operatorsMax,
            random.chance(percent: 3)
        {
            change(slot, variant: random.chance(percent: 25) ? nil : random.below(6))
        }
        guard world.publishes(&random), publisher.canPublish, let number = confirmed[slot.name],
            payloads[number, default: []].count < Self.messagesPerDefinition
        else { return }
        payloads[number, default: []].append(
            publisher.actor.publish(slot.topic(random.below(6)), .atLeastOnce, world.now, &journal))
    }

    private func change(_ slot: DefinitionSlot, variant: Int?) {
        operatorCount += 1
        lastNumber += 1
        world.start { [self, lastNumber] in
            let record = try? world.operate {
                try slot.change(to: variant, newNumber: lastNumber, $0)
            }.get()
            if let record { confirmed[slot.name] = DefinitionSlot.number(of: record) }
            operatorCount -= 1
        }
    }

    // MARK: Checks

    func finish() {
        var problem: String?
        world.retry("the definitions: \(problem ?? "")") {
            problem = queueProblem()
            return problem == nil
        }
        for (slot, record) in defined where !world.scenario.allowsDataLoss {
            let sent = payloads[DefinitionSlot.number(of: record)] ?? []
            let owed = sent.count { publisher.client.acknowledged[$0]?.isFailure == false }
            let count = length(slot, record)
            world.expect(
                count >= owed, "definitions: \(record.subject) has \(count) of \(owed) messages")
        }
    }

    private var defined: [(slot: DefinitionSlot, record: any ManagedDefinition)] {
        let configuration = world.rig.configuration(of: world.members[0]).snapshot
        return slots.compactMap { slot in slot.stored(in: configuration).map { (slot, $0.record) } }
    }

    private func queueProblem() -> String? {
        guard let queues = world.managedQueues() else { return "the inbox does not respond" }
        let found = Set(queues.filter { $0.tenant == tenant.bytes }.map(\.clientID))
        if let left = defined.first(where: \.record.isDeleted) {
            return "the tombstone of \(left.record.subject) stays"
        }
        let wanted = defined.flatMap { DefinitionSlot.queues(of: $0.record) }.map(\.clientID)
        let odd = found.symmetricDifference(wanted).map {
            String(decoding: $0.dropFirst(), as: UTF8.self)
        }
        guard odd.isEmpty else { return "a queue or its definition is missing: \(odd.sorted())" }
        return routeProblem
    }

    /// A range counts the routes of all tenants together. The quiet tenant has one.
    private var routeProblem: String? {
        let others = world.scenario.workloads.filter { $0 != .definitions && $0 != .users }
        guard !world.scenario.allowsDataLoss, others.allSatisfy({ $0 == .quiet }) else {
            return nil
        }
        let expected = defined.reduce(others.count) {
            $0 + DefinitionSlot.queues(of: $1.record).count * $1.slot.routesPerQueue
        }
        var count = 0
        world.forEachLeader { count += ($1 as? DistMachine)?.routeCount ?? 0 }
        return count == expected ? nil : "\(count) routes, not \(expected)"
    }

    private func checkNewMessages() {
        let live = defined.filter { !$0.record.isDeleted }
        let before = live.map(length)
        let keys = 0..<6
        let sender = world.connect("sender", in: tenant, on: world.members[0])
        for topic in live.flatMap({ keys.map($0.slot.topic) }) + subscribers {
            sender.publish(topic, topic, qos: .atLeastOnce)
        }
        world.wait(for: "PUBACK", at: sender) { sender.sending.isEmpty }
        for (one, count) in zip(live, before)
        where length(one.slot, one.record) < count + keys.count {
            world.fail("definitions: \(one.record.subject) misses messages from after the recovery")
        }
        for name in subscribers {
            let client = world.connect(name, in: tenant, on: world.members[0])
            guard client.connack?.sessionPresent == true else { continue }
            world.wait(for: "message", at: client) { !client.received.isEmpty }
        }
    }

    private func length(_ slot: DefinitionSlot, _ record: any ManagedDefinition) -> Int {
        DefinitionSlot.queues(of: record).reduce(0) { sum, queue in
            let result = world.insist(on: "the length of a queue") {
                try ManagedQueue(queue, $0).query(slot.lengthQuery(queue))
            }
            if let length = result.flatMap(slot.length) { return sum + length }
            world.fail("definitions: \(record.subject) lacks a queue")
            return sum
        }
    }
}
