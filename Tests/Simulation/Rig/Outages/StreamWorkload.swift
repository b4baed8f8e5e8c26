import Base
import Inbox
import NodeAPI
import Policy

/// Two streams of one key, with a clean and a persistent reader each. One stream keeps all of a
/// run, and the other only seconds. `SimulatedStreamReader` checks the offsets. This checks that:
/// - The long stream has every acknowledged message, in order, and those of QoS 2 once.
/// - Its readers get the same messages, and never a gap.
final class StreamWorkload {
    private let rig: Rig
    private let filter: String
    private var definedAt: Int?
    private var readers: [SimulatedStreamReader] = []

    init(_ rig: Rig, filter: String) {
        self.rig = rig
        self.filter = filter
    }

    var readCount: Int { readers.reduce(0) { $0 + $1.payloads.count } }
    var gapCount: Int { readers.reduce(0) { $0 + $1.gapCount } }

    /// The cluster must be whole.
    func define(ask: (NodeRequest) -> AdminResponse?) {
        for (name, seconds) in [("long", 3_600), ("short", 2)] {
            var record = StoredStream(name, in: .standard, number: 1, topics: [filter])
            record.keyLevel = 0
            (record.age, record.bytes) = (.seconds(seconds), 1 << 20)
            guard let put = try? StoredChange.put(record, if: .absent) else { return }
            _ = ask(.changeConfiguration([put]))
            let partition = record.layout.partition(0, of: record.tenant.bytes)
            let queue = AdminSessionName(tenant: record.tenant, clientID: partition.clientID)
            _ = ask(
                .connector(.init(queue, .command(record.command(for: 0, nil, revision: 1).encoded)))
            )
            let query = ConnectorRequest(queue, .query(InboxQuery.streamState(partition).encoded))
            let isInForce = (0..<2_000).contains { _ in
                guard case .bytes(let state) = ask(.connector(query)) else { return false }
                return StoredStream.isInForce(.decode(state), revision: 1)
            }
            guard isInForce else { return }
            // The first level is the key, so only the clean reader uses the index.
            readers.append(SimulatedStreamReader(rig, name, filter: filter, isStored: false))
            readers.append(SimulatedStreamReader(rig, name, filter: "#", isStored: true))
        }
        definedAt = rig.milliseconds
    }

    func act(mayLeave: Bool, _ random: inout SeededRandom, _ journal: inout Journal) {
        for reader in readers { reader.act(mayLeave: mayLeave, &random, &journal) }
    }

    var isSettled: Bool { readers.allSatisfy(\.isSettled) }

    func verify(_ journal: inout Journal) {
        guard let definedAt else { return journal.fail("stream: it never got its routes") }
        let payloads = readers[0].payloads
        if payloads != readers[1].payloads || readers[0].gapCount + readers[1].gapCount > 0 {
            journal.fail("stream: its readers differ, or were told of a gap")
        }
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
