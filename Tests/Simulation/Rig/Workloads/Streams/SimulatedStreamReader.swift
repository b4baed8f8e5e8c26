import Base
import Inbox
import MQTT

private let tenant = WorkloadKind.streams.tenant

/// A client that replays all messages of a stream, and now and then leaves for some seconds. With a
/// clean session it continues after the last position that it has seen. Checks that the offsets of
/// each partition are consecutive, unless a position reports a gap.
final class SimulatedStreamReader {
    /// The topic of an ordinary subscription, whose messages share the reader's queue.
    static let newsTopic = "news"

    private(set) var payloads: [String] = []
    private(set) var gapCount = 0
    private let rig: Rig
    private let client: RigClient
    private let stream: String
    private let filter: String
    private let isStored: Bool
    /// The last offset of each partition. Nil while it is not known where the reader began.
    private var offsets: [UInt64?]
    /// The partitions whose next message may follow a gap that a notice has told.
    private var noticed: Set<Int> = []
    /// The stream has trimmed nothing until then.
    private let intactUntil: Instant
    /// The restores before it subscribed. A partition that was empty in one has no earlier offsets.
    private var earlierRestores = 0
    private var position: String?
    private var checkedCount = 0
    private var request: UInt16?
    private var isSubscribed = false
    private var connectsAt = Instant.zero

    init(
        _ rig: Rig, _ stream: String, partitions: Int, filter: String, isStored: Bool,
        intactUntil: Instant
    ) {
        (self.rig, self.stream, self.filter, self.isStored) = (rig, stream, filter, isStored)
        self.intactUntil = intactUntil
        offsets = Array(repeating: nil, count: partitions)
        client = RigClient(rig, in: tenant, "\(stream)-\(isStored ? "persistent" : "clean")")
    }

    var isSettled: Bool { client.isConnected && isSubscribed }

    /// Call this every 10 ms.
    func act(mayLeave: Bool, _ random: inout SeededRandom, _ journal: inout Journal) {
        client.receive()
        for message in client.received[checkedCount...] where message.topic != Self.newsTopic {
            check(message, &journal)
        }
        checkedCount = client.received.count
        if client.link == nil {
            guard rig.now >= connectsAt else { return }
            connectsAt = rig.now + .milliseconds(250)
            (request, isSubscribed) = (nil, isSubscribed && isStored)
            client.connect(
                to: rig.anyWorker(of: nil, &random), cleanStart: !isStored,
                expirySeconds: isStored ? .max : 0
            ) { $0.properties.receiveMaximum = 20 }
        } else if mayLeave, random.below(200) == 0 {
            client.cut()
            connectsAt = rig.now + .milliseconds(random.below(5_000))
        } else if client.isConnected, !isSubscribed {
            subscribe()
        }
    }

    /// `ends` has the next offset of each partition.
    func verify(ends: [UInt64], _ journal: inout Journal) {
        for (partition, end) in ends.enumerated() where !noticed.contains(partition) {
            guard let last = offset(in: partition, before: end), last + 1 != end else { continue }
            journal.fail(
                "\(client.clientID): no gap follows \(partition)-\(last), before \(end)"
            )
        }
    }

    /// The last offset that it has read. If there is none, `next` may be the first of a restore.
    private func offset(in partition: Int, before next: UInt64) -> UInt64? {
        let isFirstOfRestore =
            next > 0 && StreamOffset.recoveries(before: next) <= earlierRestores
            && StreamOffset.recoveries(before: next - 1) < StreamOffset.recoveries(before: next)
        return offsets[partition] == 0 && isFirstOfRestore ? next - 1 : offsets[partition]
    }

    private func subscribe() {
        guard let request else {
            if position == nil {
                offsets = offsets.map { _ in nil }
                earlierRestores = rig.restoreCount
            }
            let start = position.flatMap { isStored ? nil : "after=\($0)" } ?? "earliest"
            return request = client.subscribe(
                ["$replay/\(stream)/\(start)/+/\(filter)", Self.newsTopic],
                qos: isStored ? .exactlyOnce : .atLeastOnce)
        }
        guard let code = client.responses[request]?.first else { return }
        (isSubscribed, self.request) = (!code.isFailure, nil)
        if isSubscribed, rig.now < intactUntil { offsets = offsets.map { $0 ?? 0 } }
    }

    private func check(_ message: RigMessage, _ journal: inout Journal) {
        let text = message.topic.split(separator: "/")[3]
        let fields = text.split(separator: "-")
        let (partition, new) = (Int(fields[0]) ?? 0, UInt64(fields[1]) ?? 0)
        let (followsGap, isNotice) = (fields.last == "gap", fields[2] == "0")
        let wasNoticed = noticed.remove(partition) != nil
        if let last = offset(in: partition, before: followsGap ? 0 : new) {
            let hasHole = new > last + (isNotice ? 0 : 1)
            if new <= last || followsGap && !hasHole || hasHole && !followsGap && !wasNoticed {
                journal.fail(
                    "\(client.clientID): \(message.topic) follows \(last), at \(rig.milliseconds)")
            }
        }
        if followsGap { gapCount += 1 }
        if isNotice {
            noticed.formUnion(offsets.indices.filter { $0 != partition })
        } else {
            payloads.append(message.payload)
        }
        offsets[partition] = new
        position = String(text)
    }
}
