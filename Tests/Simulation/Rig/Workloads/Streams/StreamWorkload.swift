import Base
import Inbox
import NodeAPI
import Policy
import Queues

private let tenant = WorkloadKind.streams.tenant

/// A stream with a clean and a persistent reader. `SimulatedStreamReader` checks the offsets, and
/// `AbsentStreamReader` the backlog. Unless the stream trims, this checks that both readers get
/// every acknowledged message without a gap, in the order of its key, and those of QoS 2 once.
final class StreamWorkload: Workload {
    private static let filter = "log/#"

    private let world: World
    private let sender: SteadyClient
    private var record: StoredStream
    private let absentFilter: String
    private var readers: [SimulatedStreamReader] = []
    private var absent: AbsentStreamReader?
    /// The next offset of each partition after the last publish.
    private var ends: [UInt64] = []
    /// What the API finds in the stream at the end.
    private var searched: [String] = []

    init(_ world: World, _ random: inout SeededRandom) {
        self.world = world
        sender = SteadyClient(world.rig, in: tenant, "gateway", .publisher, isStored: true)
        absentFilter = random.pick(["#", "+/1", "log/2"])
        record = StoredStream(
            "history", in: tenant, number: 1, topics: [world.fullName(Self.filter, in: tenant)])
        record.partitions = world.scenario[.partitions]
        record.keyLevel = record.partitions == 1 ? 0 : nil
        record.bytes = record.partitions << 20
        if trims { record.age = .seconds(world.scenario[.keepSeconds]) }
    }

    private var trims: Bool { world.scenario.has(.keepSeconds) }

    func prepare() {
        world.put(record)
        // If the first level is the key, only the clean reader uses the index.
        readers = [false, true].map {
            SimulatedStreamReader(
                world.rig, record.name, partitions: record.partitions,
                filter: $0 ? "#" : Self.filter, isStored: $0,
                intactUntil: world.rig.now + (record.age - .milliseconds(500)))
        }
        if !trims {
            absent = AbsentStreamReader(world.rig, record, filter: absentFilter, name: "absent")
        }
    }

    var isSettled: Bool {
        sender.actor.isSettled && readers.allSatisfy(\.isSettled) && absent?.isSettled != false
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        sender.act(&random, &journal)
        if sender.canPublish, world.publishes(&random) {
            for _ in 0...random.below(2) {
                sender.actor.publish(
                    "log/\(random.below(6))", random.pick([.atLeastOnce, .exactlyOnce]), world.now,
                    &journal)
                if world.scenario.has(.readersGetNews) {
                    sender.actor.publish(
                        SimulatedStreamReader.newsTopic, .atLeastOnce, world.now, &journal)
                }
            }
        }
        for reader in readers { reader.act(mayLeave: world.isLoaded, &random, &journal) }
        absent?.act(mayStay: world.isLoaded || journal.sentCount == 0, &random)
    }

    private func query(_ query: InboxQuery, _ name: SessionName) -> [UInt8] {
        let request = ConnectorRequest(
            AdminSessionName(tenant: tenant, clientID: name.clientID), .query(query.encoded))
        var result: [UInt8]?
        world.retry("a query about the stream") {
            result = world.ask(.connector(request))?.bytes
            return result != nil
        }
        return result ?? []
    }

    func finish() {
        let states = (0..<record.partitions).map { number -> PartitionState? in
            let name = record.layout.partition(number, of: tenant.bytes)
            return PartitionState.decode(query(.streamState(name), name))
        }
        ends = states.map { $0?.end ?? 0 }
        searched =
            world.insist(on: "a search") { [record] channel in
                var search = try StreamSearch(
                    StreamSearch.Query(), in: record, StreamAdministration(channel: channel))
                var payloads: [String] = []
                while let found = try search.next() {
                    let text = found.message.payload.prefix { $0 != RigClient.paddingByte }
                    payloads.append(String(decoding: text, as: UTF8.self))
                }
                return payloads
            } ?? []
        absent?.measure(states, of: world.fullName(absentFilter, in: tenant), query: query)
        world.require("the absent reader") { isSettled }
    }

    func verify(_ journal: inout Journal) {
        journal.recordAcknowledged(sender.actor)
        absent?.verify(&journal)
        checkMessages(searched, &journal)
        for reader in readers {
            reader.verify(ends: ends, &journal)
            // A restored stream cannot know what was appended after its backup.
            if reader.gapCount > 0, !trims, !journal.hasRestore {
                journal.fail("a reader was told of a gap, although nothing is trimmed")
            }
            checkMessages(reader.payloads, &journal)
        }
    }

    private func checkMessages(_ payloads: [String], _ journal: inout Journal) {
        let copies = Dictionary(payloads.map { ($0, 1) }, uniquingKeysWith: +)
        var owed: Set<String> = []
        for message in journal.acknowledged(Self.filter) {
            owed.insert(message.payload)
            let count = copies[message.payload] ?? 0
            let mayRepeat =
                message.qos == .atLeastOnce || journal.isRepeatedAfterRestore(message.payload)
            journal.expectDelivery(
                count == 1 || count > 1 && mayRepeat, isExcused: trims,
                "\(count) copies of \(message.payload), sent at \(message.step)")
        }
        guard !trims else { return }
        var order = ArrivalOrder()
        for payload in payloads where owed.remove(payload) != nil {
            let key = record.partitions == 1 ? "" : String(payload.split(separator: " ")[1])
            if let last = order.record(payload, key: key, journal) {
                journal.fail("\(payload) came after \(last)")
            }
        }
    }
}
