import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// A declared group whose slow members come and go. Checks that:
/// - No key is at two connected members at once, unless the node of the first has lost its epoch.
/// - The first copies of a key are in order, and every acknowledged message arrives.
final class KeyedGroupWorkload {
    private final class Member {
        let client: RigClient
        var readCount = 0
        /// The topics of its unacknowledged messages, oldest first.
        var held: [String] = []
        var request: UInt16?
        var connectsAt = Instant.zero

        init(_ client: RigClient) {
            self.client = client
            client.defersAcknowledgements = true
        }
    }

    private let rig: Rig
    private let sender: SteadyClient
    private let members: [Member]
    private var record = StoredGroup("keyed", in: .standard, filter: "keyed/+")
    private var revision: UInt64 = 0
    private var order = ArrivalOrder()
    private(set) var delivered: Set<String> = []
    private var overlaps: [(text: String, worker: Int, restartCount: Int)] = []
    private var activeAt = Instant.zero

    init(_ rig: Rig) {
        self.rig = rig
        sender = SteadyClient(rig, "keyed-sender", .publisher, isStored: true)
        members = (0..<3).map { Member(RigClient(rig, "keyed-\($0)")) }
        record.keepsWithoutMembers = true
    }

    var isSettled: Bool { sender.actor.isSettled && rig.now > activeAt + .seconds(2) }

    /// Each of these strategies keeps a topic together. The cluster must be whole.
    func declare(_ choice: Int, ask: (NodeRequest) -> AdminResponse?) {
        record.strategy = [.topic, .level(1), .topic, .level(1), .single][choice % 5]
        // No message fails this often, but one that has returned twice is delivered alone.
        record.deliveriesMax = choice % 2 == 0 ? 1_000 : 0
        // As in the API, the record tells the members' nodes that the group has keys.
        guard let put = try? StoredChange.put(record, if: .always) else { return }
        _ = ask(.changeConfiguration([put]))
        let query = InboxQuery.declaration(
            SessionName(tenant: record.tenant.bytes, clientID: record.queue.clientID))
        _ = ask(
            .connector(
                .init(record.queue, .command(record.command(revision: revision + 1).encoded))))
        for _ in 0..<2_000 {
            guard
                case .bytes(let response) = ask(
                    .connector(.init(record.queue, .query(query.encoded))))
            else { continue }
            if GroupDeclaration.revision(in: response) == revision + 1 { return revision += 1 }
        }
    }

    /// Call this every 10 ms.
    func act(isBusy: Bool, _ random: inout SeededRandom, _ journal: inout Journal) {
        guard revision > 0 else { return }
        sender.act(&random, &journal)
        if isBusy, random.chance(percent: 8), sender.actor.canAct, sender.client.sending.count < 20
        {
            sender.actor.publish(
                "keyed/\(random.below(6))", .atLeastOnce, rig.milliseconds, &journal)
        }
        // A closed connection got its last messages before they moved on to other members.
        for member in members where !member.client.isConnected { read(member, &journal) }
        for (number, member) in members.enumerated() {
            let client = member.client
            read(member, &journal)
            if !client.isConnected || !sender.actor.isSettled { activeAt = rig.now }
            if client.link == nil, rig.now >= member.connectsAt {
                (member.held, member.request, member.connectsAt) = (
                    [], nil, rig.now + .milliseconds(250)
                )
                client.connect(
                    to: rig.anyWorker(of: nil, &random), cleanStart: number == 0,
                    expirySeconds: number == 0 ? 0 : .max)
            }
            guard client.isConnected else { continue }
            if member.request.map({ client.responses[$0]?.first?.isFailure == true }) ?? true {
                member.request = client.subscribe([record.subscription], qos: .atLeastOnce)
            } else if isBusy, random.below(800) == 0 {
                client.cut()
                member.connectsAt = rig.now + .milliseconds(random.below(3_000))
            } else if !isBusy || random.chance(percent: 2) {
                let count = random.below(member.held.count + 1)
                client.sendDeferred(count)
                member.held.removeFirst(count)
            }
        }
    }

    private func read(_ member: Member, _ journal: inout Journal) {
        member.client.receive()
        for message in member.client.received[member.readCount...] {
            check(message, at: member, &journal)
        }
    }

    private func check(_ message: RigMessage, at member: Member, _ journal: inout Journal) {
        member.readCount += 1
        member.held.append(message.topic)
        activeAt = rig.now
        for other in members
        where other !== member && other.client.isConnected && other.held.contains(message.topic) {
            let text =
                "\(message.topic) is at \(other.client.clientID) and "
                + "\(member.client.clientID), at \(rig.milliseconds)"
            let worker = other.client.link?.worker ?? 0
            overlaps.append((text, worker, rig.restartCount(of: worker)))
        }
        guard delivered.insert(message.payload).inserted else { return }
        if let last = order.record(message.payload, key: message.topic, journal) {
            journal.fail("\(message.payload) came after \(last), at \(rig.milliseconds)")
        }
    }

    /// Call this after a recovery, when every fenced node has restarted.
    func checkOverlaps(_ journal: inout Journal) {
        for one in exchange(&overlaps, with: [])
        where rig.restartCount(of: one.worker) == one.restartCount { journal.fail(one.text) }
    }

    func verify(_ journal: inout Journal) {
        checkOverlaps(&journal)
        journal.recordAcknowledged(sender.actor)
        for message in journal.acknowledged(record.filter)
        where !delivered.contains(message.payload) {
            journal.fail("\(message.payload) is lost, sent at \(message.step)")
        }
    }
}
