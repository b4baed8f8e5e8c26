import Base
import MQTT

/// A client that replays a stream with one partition, and now and then leaves for some seconds.
/// With a clean session it continues with `after=`. Checks that the offsets are consecutive, unless
/// a position reports a gap.
final class SimulatedStreamReader {
    private(set) var payloads: [String] = []
    private(set) var gapCount = 0
    private let rig: Rig
    private let client: RigClient
    private let stream: String
    private let filter: String
    private let isStored: Bool
    private var offset: UInt64?
    private var request: UInt16?
    private var isSubscribed = false
    private var connectsAt = Instant.zero
    /// When the client last received a message or was not subscribed.
    private var activeAt = Instant.zero

    init(_ rig: Rig, _ stream: String, filter: String, isStored: Bool) {
        (self.rig, self.stream, self.filter, self.isStored) = (rig, stream, filter, isStored)
        client = RigClient(rig, "\(stream)-\(isStored ? "persistent" : "clean")")
    }

    var isSettled: Bool { rig.now > activeAt + .seconds(2) }

    /// Call this every 10 ms.
    func act(mayLeave: Bool, _ random: inout SeededRandom, _ journal: inout Journal) {
        client.receive()
        for message in client.received[payloads.count...] { check(message, &journal) }
        if !client.isConnected || !isSubscribed { activeAt = rig.now }
        if client.link == nil {
            guard rig.now >= connectsAt else { return }
            connectsAt = rig.now + .milliseconds(250)
            (request, isSubscribed) = (nil, isSubscribed && isStored)
            client.connect(
                to: rig.anyWorker(of: nil, &random), cleanStart: !isStored,
                expirySeconds: isStored ? .max : 0
            ) { $0.properties.receiveMaximum = 20 }
        } else if mayLeave, random.below(1_000) == 0 {
            client.cut()
            connectsAt = rig.now + .milliseconds(random.below(5_000))
        } else if client.isConnected, !isSubscribed {
            subscribe()
        }
    }

    private func subscribe() {
        guard let request else {
            let start = offset.flatMap { isStored ? nil : "after=0-\($0)" } ?? "earliest"
            return request = client.subscribe(
                ["$replay/\(stream)/\(start)/+/\(filter)"],
                qos: isStored ? .exactlyOnce : .atLeastOnce)
        }
        guard let code = client.responses[request]?.first else { return }
        (isSubscribed, self.request) = (!code.isFailure, nil)
    }

    private func check(_ message: RigMessage, _ journal: inout Journal) {
        let position = message.topic.split(separator: "/")[3].split(separator: "-")
        let (new, followsGap) = (UInt64(position[1]) ?? 0, position.last == "gap")
        if let offset, new <= offset || followsGap != (new > offset + 1) {
            journal.fail(
                "\(client.clientID): \(message.topic) follows \(offset), at \(rig.milliseconds)")
        }
        if followsGap { gapCount += 1 }
        (offset, activeAt) = (new, rig.now)
        payloads.append(message.payload)
    }
}
