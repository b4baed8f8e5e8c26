import Base
import Inbox
import NodeAPI
import Policy

/// Streams of one and of four partitions, with a clean and a persistent reader each. Two keep all
/// of a run, and two only seconds. `SimulatedStreamReader` checks the offsets, and
/// `AbsentStreamReader` the backlog. This checks that:
/// - The long stream has every acknowledged message, in order, and those of QoS 2 once.
/// - Its readers get the same messages, and never a gap. So do those with four partitions.
final class StreamWorkload {
    private let rig: Rig
    private let filter: String
    private var definedAt: Int?
    private var records: [StoredStream] = []
    /// Two for each of `records`.
    private var readers: [SimulatedStreamReader] = []
    private var absent: [AbsentStreamReader] = []
    /// By stream, the next offset of each partition after the last publish.
    private var ends: [[UInt64]] = []

    init(_ rig: Rig, filter: String) {
        self.rig = rig
        self.filter = filter
    }

    var readCount: Int { readers.reduce(0) { $0 + $1.payloads.count } }
    var gapCount: Int { readers.reduce(0) { $0 + $1.gapCount } }

    /// The cluster must be whole.
    func define(ask: (NodeRequest) -> AdminResponse?) {
        let streams = [("long", 3_600, 1), ("kept", 3_600, 4), ("short", 2, 1), ("wide", 2, 4)]
        for (name, seconds, partitions) in streams {
            var record = StoredStream(name, in: .standard, number: 1, topics: [filter])
            record.keyLevel = partitions == 1 ? 0 : nil
            record.partitions = partitions
            (record.age, record.bytes) = (.seconds(seconds), partitions << 20)
            let intactUntil = rig.now + (record.age - .milliseconds(500))
            guard let put = try? StoredChange.put(record, if: .absent) else { return }
            _ = ask(.changeConfiguration([put]))
            guard (0..<partitions).allSatisfy({ create($0, of: record, ask) }) else { return }
            records.append(record)
            // If the first level is the key, only the clean reader uses the index.
            readers += [false, true].map {
                SimulatedStreamReader(
                    rig, name, partitions: partitions, filter: $0 ? "#" : filter, isStored: $0,
                    intactUntil: intactUntil)
            }
        }
        absent = ["#", "+/new/+", "order/state"].enumerated().map {
            AbsentStreamReader(rig, records[1], filter: $1, name: "absent-\($0)")
        }
        definedAt = rig.milliseconds
    }

    private func create(
        _ number: Int, of record: StoredStream, _ ask: (NodeRequest) -> AdminResponse?
    )
        -> Bool
    {
        let partition = record.layout.partition(number, of: record.tenant.bytes)
        let queue = AdminSessionName(tenant: record.tenant, clientID: partition.clientID)
        let command = record.command(for: number, nil, revision: 1)
        _ = ask(.connector(.init(queue, .command(command.encoded))))
        return (0..<2_000).contains { _ in
            let state = Self.query(.streamState(partition), partition, ask)
            return StoredStream.isInForce(.decode(state), revision: 1)
        }
    }

    private static func query(
        _ query: InboxQuery, _ name: SessionName, _ ask: (NodeRequest) -> AdminResponse?
    ) -> [UInt8] {
        let queue = AdminSessionName(tenant: .standard, clientID: name.clientID)
        let request = ConnectorRequest(queue, .query(query.encoded))
        guard case .bytes(let bytes)? = ask(.connector(request)) else { return [] }
        return bytes
    }

    func act(mayLeave: Bool, _ random: inout SeededRandom, _ journal: inout Journal) {
        for reader in readers { reader.act(mayLeave: mayLeave, &random, &journal) }
        for reader in absent { reader.act(mayStay: mayLeave, &random) }
    }

    var isSettled: Bool { readers.allSatisfy(\.isSettled) && absent.allSatisfy(\.isSettled) }

    /// Call this once every publish is stored. The absent readers then return.
    func measure(ask: (NodeRequest) -> AdminResponse?) {
        let states = records.map { record in
            (0..<record.partitions).map { number -> PartitionState? in
                let name = record.layout.partition(number, of: record.tenant.bytes)
                return PartitionState.decode(Self.query(.streamState(name), name, ask))
            }
        }
        ends = states.map { $0.map { $0?.end ?? 0 } }
        for reader in absent { reader.measure(states[1]) { Self.query($0, $1, ask) } }
    }

    func verify(_ journal: inout Journal) {
        guard let definedAt else { return journal.fail("stream: it never got its routes") }
        let payloads = readers[0].payloads
        if payloads != readers[1].payloads || readers[0].gapCount + readers[1].gapCount > 0 {
            journal.fail("stream: its readers differ, or were told of a gap")
        }
        if readers[2].payloads.sorted() != readers[3].payloads.sorted()
            || readers[2].gapCount + readers[3].gapCount > 0
        {
            journal.fail("stream: the readers of four partitions differ, or were told of a gap")
        }
        for (index, reader) in readers.enumerated() {
            reader.verify(ends: ends[index / 2], &journal)
        }
        for reader in absent { reader.verify(&journal) }
        let copies = Dictionary(payloads.map { ($0, 1) }, uniquingKeysWith: +)
        var owed: Set<String> = []
        for message in journal.acknowledged(filter) where message.step > definedAt {
            owed.insert(message.payload)
            let count = copies[message.payload] ?? 0
            if count == 0 || count > 1 && message.qos != .atLeastOnce {
                journal.fail(
                    "stream: \(count) copies of \(message.payload), sent at \(message.step)")
            }
        }
        var order = ArrivalOrder()
        for payload in payloads where owed.remove(payload) != nil {
            guard let last = order.record(payload, journal) else { continue }
            journal.fail("stream: \(payload) came after \(last)")
        }
    }
}
