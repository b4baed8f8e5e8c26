import Base
import Inbox
import KV

/// A sink with one partition, its reader on each node, and its destination. Checks that:
/// - The destination gets every acknowledged message, and the first copies are in order.
/// - No two readers get the same epoch, and a replaced reader removes nothing.
/// - The sink works again during an outage if the cluster does, and its queue is empty at the end.
final class SinkWorkload {
    private static let silenceMax = Duration.seconds(3)

    let filter: String
    /// The length of the queue that a reader has last seen.
    var queuedCount = 0
    private(set) var subscribedSince: Int?
    private(set) var epochs: [OwnerEpoch] = []
    private let rig: Rig
    private var readers: [SimulatedSinkReader] = []
    private var delivered: Set<String> = []
    private var deliveredAt = Instant.zero
    private var order = ArrivalOrder()

    init(_ rig: Rig, filter: String) {
        self.rig = rig
        self.filter = filter
        readers = (0..<rig.options.nodes).map {
            SimulatedSinkReader(rig, worker: rig.workers(of: $0).lowerBound)
        }
    }

    /// The epoch of the newest reader.
    var epoch: OwnerEpoch { epochs.max() ?? .none }

    func act(_ journal: inout Journal) {
        for node in readers.indices where rig.isServing(node) {
            let worker = rig.workers(of: node).upperBound - 1
            if readers[node].restartCount != rig.restartCount(of: worker) {
                readers[node] = SimulatedSinkReader(rig, worker: worker)
            }
            readers[node].act(self, &journal)
        }
    }

    func recordSubscription() { subscribedSince = rig.milliseconds }

    func recordAttach(_ epoch: OwnerEpoch, _ journal: inout Journal) {
        if epochs.contains(epoch) { journal.fail("sink: two readers have epoch \(epoch)") }
        epochs.append(epoch)
    }

    func deliver(_ payload: String, _ journal: inout Journal) {
        guard delivered.insert(payload).inserted else { return }
        guard journal.position(of: payload) != nil else {
            return journal.fail("sink: '\(payload)' was never sent")
        }
        deliveredAt = rig.now
        if let last = order.record(payload, journal) {
            journal.fail("sink: \(payload) came after \(last), at \(rig.milliseconds)")
        }
    }

    /// Call this when the cluster has served publishers for some seconds.
    func checkProgress(_ journal: inout Journal) {
        if rig.now > deliveredAt + Self.silenceMax {
            journal.fail("sink: nothing came for \(rig.now - deliveredAt), at \(rig.milliseconds)")
        }
    }

    func verify(_ journal: inout Journal) {
        guard let subscribedSince else { return journal.fail("sink: it never got its filter") }
        for message in journal.acknowledged(filter)
        where message.step > subscribedSince && !delivered.contains(message.payload) {
            journal.fail("sink: \(message.payload) is lost, sent at \(message.step)")
        }
        if queuedCount > 0 { journal.fail("sink: \(queuedCount) messages stay in its queue") }
    }
}
