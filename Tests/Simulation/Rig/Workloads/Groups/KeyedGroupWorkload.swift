import Base
import MQTT
import Policy
import Queues

private let tenant = WorkloadKind.groups.tenant

/// A declared group whose members are slow, batch, stall, unsubscribe, and come and go. Checks
/// that:
/// - No key is at two connected members at once, unless the node of the first has lost its epoch.
/// - The first copies of a key are in order.
/// - Every acknowledged message is processed or is a dead letter.
/// - A message becomes a dead letter only after `maxDeliveries` failures, two of them alone.
///
/// With `balancedGroup`, the group has no keys and no dead letters.
final class KeyedGroupWorkload: Workload {
    private final class Member {
        let client: RigClient
        let isStored: Bool
        var readCount = 0
        /// Its unacknowledged messages, oldest first.
        var held: [RigMessage] = []
        var request: UInt16?
        /// Whether it has a connection whose end is not recorded yet.
        var isOpen = false
        var connectsAt = 0
        var acknowledgesAt = 0
        /// Set while it has unsubscribed: when it subscribes again, or loses its connection.
        var returnsAt: Int?

        init(_ client: RigClient, isStored: Bool) {
            self.client = client
            self.isStored = isStored
            client.defersAcknowledgements = true
            client.user = client.clientID
        }

        var subackCode: ReasonCode? { request.flatMap { client.responses[$0]?.first } }
    }

    private static let filter = "keyed/+"
    private static let subscription = "$share/keyed/" + filter
    /// Each of these keeps a topic together.
    private static let strategies: [GroupStrategy] = [.topic, .level(1), .single]
    /// With a higher `maxDeliveries`, poison would take too long to become a dead letter.
    private static let poisonDeliveries = 1...5

    private let world: World
    private let sender: SteadyClient
    private var members: [Member] = []
    private var record: StoredGroup
    private var order = ArrivalOrder()
    private var delivered: Set<String> = []
    /// When each payload was first processed.
    private var processed: [String: Int] = [:]
    private var poison: Set<String> = []
    private var letters: Set<String> = []
    private var connections = MemberJournal()
    private var stallsUntil = 0
    /// A message that a member has passed on may arrive after newer ones.
    private var deniedTopic = ""
    private var overlaps: [(text: String, worker: Int, restartCount: Int)] = []

    init(_ world: World) {
        self.world = world
        sender = SteadyClient(world.rig, in: tenant, "gateway", .publisher, isStored: true)
        record = StoredGroup("keyed", in: tenant, filter: world.fullName(Self.filter, in: tenant))
        record.keepsWithoutMembers = !world.scenario.has(.groupEndsWithMembers)
        record.deliveriesMax = hasKeys ? world.scenario[.maxDeliveries] : 0
        record.acknowledgementTimeout = .seconds(world.scenario[.ackTimeoutSeconds])
    }

    private var hasKeys: Bool { !world.scenario.has(.balancedGroup) }

    func prepare() {
        declare(world.random.below(2))
        members = (0..<3).map {
            Member(
                RigClient(world.rig, in: tenant, "member-\($0)"),
                isStored: $0 > 0 && record.keepsWithoutMembers)
        }
    }

    private func declare(_ choice: Int) {
        record.strategy = hasKeys ? Self.strategies[abs(choice) % Self.strategies.count] : .balanced
        world.insist(on: "the declaration of a group") { [record] in
            try GroupAdministration.put(record, if: .always, purges: false, $0)
        }
    }

    func perform(_ action: Fault) {
        if action.kind == .editGroup { return declare(action.amount) }
        if action.kind == .denyMember { return denyMember(for: action.length) }
        stallsUntil = world.now + action.length
        world.wait(action.length)
    }

    /// The other members must take the topic over.
    private func denyMember(for span: Int) {
        deniedTopic = members[0].held.last?.topic ?? "keyed/0"
        world.changeRules(of: tenant) { $0.workloadRules = [.deny(deniedTopic, to: "member-0")] }
        world.wait(span)
        world.changeRules(of: tenant) { $0.workloadRules = [] }
    }

    var isSettled: Bool {
        sender.actor.isSettled
            && members.allSatisfy {
                $0.client.isConnected && $0.subackCode?.isFailure == false && $0.returnsAt == nil
            }
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        sender.act(&random, &journal)
        if sender.canPublish, world.publishes(&random) {
            let payload = sender.actor.publish(
                "keyed/\(random.below(6))", .atLeastOnce, world.now, &journal)
            let mayFail =
                record.keepsWithoutMembers && Self.poisonDeliveries.contains(record.deliveriesMax)
            if mayFail, random.chance(percent: world.scenario[.poisonPercent]) {
                poison.insert(payload)
            }
        }
        // A closed connection got its last messages before they moved on to other members.
        for member in members where !member.client.isConnected { read(member, &journal) }
        for member in members {
            read(member, &journal)
            if member.client.link == nil, world.now >= max(member.connectsAt, stallsUntil) {
                connect(member, &random)
            }
            if member.client.isConnected { work(member, &random) }
            recordEnd(of: member)
        }
    }

    private func recordEnd(of member: Member) {
        guard member.client.link == nil, exchange(&member.isOpen, with: false) else { return }
        let others = members.filter(\.client.isConnected).flatMap(\.held)
        connections.ended.append(
            .init(
                time: world.now,
                held: member.held.map(\.payload), heldByOthers: others.map(\.payload)))
    }

    private func connect(_ member: Member, _ random: inout SeededRandom) {
        member.isOpen = true
        member.held = []
        member.request = nil
        member.returnsAt = nil
        member.connectsAt = world.now + 250
        member.client.connect(
            to: world.rig.anyWorker(of: nil, &random), cleanStart: !member.isStored,
            expirySeconds: member.isStored ? .max : 0
        ) {
            if world.scenario.has(.memberWindow) {
                $0.properties.receiveMaximum = UInt16(clamping: world.scenario[.memberWindow])
            }
        }
    }

    private func work(_ member: Member, _ random: inout SeededRandom) {
        if member.request == nil || member.subackCode?.isFailure == true {
            member.request = member.client.subscribe([Self.subscription], qos: .atLeastOnce)
        } else if world.isLoaded, record.keepsWithoutMembers, random.below(400) == 0 {
            member.client.cut()
            member.connectsAt = world.now + random.below(3_000)
        } else if let time = member.returnsAt, world.now >= time {
            (member.returnsAt, member.request) = (nil, nil)
            if random.chance(percent: 50) { member.client.cut() }
        } else if mayUnsubscribe(member), random.below(100) == 0 {
            _ = member.client.unsubscribe([Self.subscription])
            member.returnsAt = world.now + random.below(3_000)
        } else if world.now >= max(member.acknowledgesAt, stallsUntil) {
            let batches = world.scenario.has(.batchMilliseconds) || !world.isLoaded
            member.acknowledgesAt =
                world.now + (batches ? world.scenario[.batchMilliseconds] : random.below(1_000))
            let payloads = member.held.prefix(batches ? .max : random.below(member.held.count + 1))
                .map(\.payload)
            guard poison.isDisjoint(with: payloads) else { return member.client.cut() }
            processed.merge(payloads.map { ($0, world.now) }, uniquingKeysWith: min)
            member.client.sendDeferred(payloads.count)
            member.held.removeFirst(payloads.count)
        }
    }

    private func mayUnsubscribe(_ member: Member) -> Bool {
        world.scenario.has(.membersUnsubscribe) && world.isLoaded && record.keepsWithoutMembers
            && member.subackCode != nil && member.returnsAt == nil
    }

    private func read(_ member: Member, _ journal: inout Journal) {
        member.client.receive()
        for message in member.client.received[member.readCount...] {
            check(message, at: member, &journal)
        }
        recordEnd(of: member)
    }

    private func check(_ message: RigMessage, at member: Member, _ journal: inout Journal) {
        member.readCount += 1
        member.held.append(message)
        guard hasKeys else { return }
        for other in members
        where other !== member && other.client.isConnected
            && other.held.contains(where: { $0.topic == message.topic })
        {
            let text =
                "\(message.topic) is at \(other.client.clientID) and "
                + "\(member.client.clientID), at \(world.now)"
            let worker = other.client.link?.worker ?? 0
            overlaps.append((text, worker, world.rig.restartCount(of: worker)))
        }
        guard delivered.insert(message.payload).inserted else { return }
        if let last = order.record(message.payload, key: message.topic, journal),
            message.topic != deniedTopic
        {
            journal.fail("\(message.payload) came after \(last)")
        }
    }

    func finish() {
        var status: GroupStatus?
        world.retry("the group to drain: \(status as Any)") {
            status = try? world.operate { [record] in GroupStatus.read([record.queue], $0)[0] }
                .get()
            return status?.messages == 0
        }
        letters = world.letters(of: .group(record))
    }

    func verify(_ journal: inout Journal) {
        for one in overlaps where world.rig.restartCount(of: one.worker) == one.restartCount {
            journal.fail(one.text)
        }
        journal.recordAcknowledged(sender.actor)
        // For each topic, when the message or a later one was first processed.
        var passedAt: [Substring: Int] = [:]
        for message in journal.acknowledged(Self.filter).reversed() {
            let topic = message.payload.split(separator: " ")[1]
            let (own, later) = (processed[message.payload], passedAt[topic] ?? .max)
            let passed = min(own ?? .max, topic == deniedTopic ? .max : later)
            passedAt[topic] = passed
            if letters.contains(message.payload) { checkLetter(message, before: later, &journal) }
            journal.expectDelivery(
                own != nil || letters.contains(message.payload),
                isExcused: false,
                "\(message.payload) is lost, sent at \(message.step)")
        }
    }

    /// Later messages of its topic wait for a message, unless their acknowledgements were lost too.
    private func checkLetter(_ message: SentMessage, before later: Int, _ journal: inout Journal) {
        let isDisturbed = world.isDisturbed(since: message.step)
        let isOvertaken = isDisturbed || processed[message.payload] != nil || !deniedTopic.isEmpty
        let objection = connections.objection(
            toLetter: message.payload, during: message.step...(isOvertaken ? .max : later),
            deliveriesMax: record.deliveriesMax, isDisturbed: isDisturbed)
        if let objection { journal.fail("\(message.payload) is a dead letter \(objection)") }
    }
}
