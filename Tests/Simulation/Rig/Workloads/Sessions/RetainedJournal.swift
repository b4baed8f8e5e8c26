import Base
import MQTT

/// Records retained publishes and checks what later subscribers receive. A topic's retained message
/// must be its last acknowledged one, or a newer one.
///
/// Each topic has one publisher and one QoS, so its writes take effect in the order in which they
/// were sent. An empty payload clears the retained message.
struct RetainedJournal: Sendable {
    /// The payloads of each topic, in the order in which they were sent.
    private var writes: [String: [String]] = [:]
    /// The payloads that their publishers resent. They may have been retained twice.
    var repeated: Set<String> = []
    /// Whether node clocks are skewed. Ranges may then have different times, so a message that was
    /// just retained can seem too old to have been delivered live (see "Retained messages are
    /// replayed after SUBACK, by version" in Docs/Internals/DECISIONS.md).
    var areClocksApart = false
    private(set) var failures: [String] = []
    /// The number of (subscriber, topic) pairs that were checked.
    private(set) var checkedCount = 0

    init() {}

    var writeCount: Int { writes.values.reduce(0) { $0 + $1.count } }

    mutating func recordWrite(_ topic: String, _ payload: String) {
        writes[topic, default: []].append(payload)
    }

    /// The number of the last acknowledged write of each topic, counted from 1. A subscription that
    /// starts now must receive that write or a later one.
    func settled(by clients: [RigClient]) -> [String: Int] {
        var counts = writes.mapValues(\.count)
        for client in clients {
            for (_, message) in client.sending where message.isRetained {
                counts[message.topic, default: 0] -= 1
            }
            // A rejected write may or may not have taken effect.
            for (topic, refused) in client.refusedRetained {
                while let count = counts[topic], refused.contains(count - 1) {
                    counts[topic] = count - 1
                }
            }
        }
        return counts
    }

    /// Checks the messages that a subscriber received against the writes that were acknowledged
    /// when it subscribed.
    mutating func verify(
        _ name: String, _ received: [RigMessage], settled: [String: Int]
    ) {
        for (topic, count) in settled.sorted(by: { $0.key < $1.key }) where count > 0 {
            checkedCount += 1
            let all = writes[topic] ?? []
            let replayed = received.filter { $0.topic == topic && $0.isRetained }
            let allowed = all[(count - 1)...]
            checkLive(name, received.filter { $0.topic == topic }, topic)
            if isBehind(replayed, of: topic, in: received) {
                failures.append("\(name) got the retained message of \(topic) after a newer one")
            }
            if replayed.count > 1 {
                failures.append("\(name) found \(replayed.count) retained messages of \(topic)")
            }
            guard let found = replayed.first else {
                // A message that was delivered live is not replayed as retained.
                let isLive = received.contains { $0.topic == topic && allowed.contains($0.payload) }
                if !isLive, !allowed.contains("") {
                    failures.append("\(name) got no retained message of \(topic), not \(allowed)")
                }
                continue
            }
            if !allowed.contains(found.payload) {
                failures.append(
                    "\(name) found '\(found.payload)' of \(topic), which is none of \(allowed)")
            }
        }
    }

    /// Checks that a message that was replayed as retained is not also delivered live, except after
    /// an older message. The last message to arrive must be the newest.
    private mutating func checkLive(_ name: String, _ received: [RigMessage], _ topic: String) {
        guard let position = received.firstIndex(where: \.isRetained),
            let found = writes[topic]?.firstIndex(of: received[position].payload),
            !repeated.contains(received[position].payload)
        else { return }
        let order = received.map(\.payload)
        // Track whether an older message arrived after the retained one, and whether it arrived
        // last. Clearing messages cannot be told apart.
        var hasOlder = false
        var isOlder = false
        for (index, message) in received.enumerated() where index != position {
            let written = writes[topic]?.firstIndex(of: message.payload) ?? 0
            if written == found, !hasOlder, !areClocksApart {
                failures.append(
                    "\(name) got '\(message.payload)' retained and live, among \(order)")
            }
            if index < position { continue }
            isOlder = written < found && !message.payload.isEmpty
            if isOlder, !repeated.contains(message.payload) {
                failures.append("\(name) saw the value of \(topic) go back: \(order)")
            }
            hasOlder = written != found && (hasOlder || written < found)
        }
        if isOlder, received[position].qos != .atMostOnce,
            !repeated.contains(received[received.count - 1].payload)
        {
            failures.append("\(name) got an older message of \(topic) last: \(order)")
        }
    }

    /// Whether a retained message arrived after a newer live message of the same topic.
    private func isBehind(
        _ replayed: [RigMessage], of topic: String, in received: [RigMessage]
    ) -> Bool {
        let order = writes[topic] ?? []
        guard let found = replayed.first, let index = order.firstIndex(of: found.payload),
            let position = received.firstIndex(where: { $0.topic == topic && $0.isRetained })
        else { return false }
        let newer = Set(order[(index + 1)...]).subtracting(repeated).subtracting([""])
        return received[..<position].contains { $0.topic == topic && newer.contains($0.payload) }
    }
}
