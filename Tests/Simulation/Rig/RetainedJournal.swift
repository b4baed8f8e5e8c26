import Base
import MQTT

/// What publishers have retained and what later subscribers found: a topic's retained message is
/// its last acknowledged one, or a newer one.
///
/// Each topic has one writer and one QoS, so that its order is that of sending. An empty payload
/// clears.
package struct RetainedJournal: Sendable {
    /// Payloads by topic in the order of sending; empty ones clear.
    private var writes: [String: [String]] = [:]
    /// Payloads that their publishers have sent again: they may have been retained twice.
    package var repeated: Set<String> = []
    /// Ranges may go by different times then, so that a message which has just been retained seems
    /// too old to have come live (Docs/DECISIONS.md 23).
    package var areClocksApart = false
    package private(set) var failures: [String] = []
    /// Topics looked for by a new subscriber.
    package private(set) var lookedFor = 0

    package init() {}

    package var writeCount: Int { writes.values.reduce(0) { $0 + $1.count } }

    package mutating func recordWrite(_ topic: String, _ payload: String) {
        writes[topic, default: []].append(payload)
    }

    /// The last write of each topic that is in force now, counted from 1: what a subscription that
    /// begins now must find, or a later one.
    package func settled(by clients: [RigClient]) -> [String: Int] {
        var counts = writes.mapValues(\.count)
        for client in clients {
            for (_, message) in client.sending where message.isRetained {
                counts[message.topic, default: 0] -= 1
            }
            // What was refused may be in force all the same.
            for (topic, refused) in client.refusedRetained {
                while let count = counts[topic], refused.contains(count - 1) {
                    counts[topic] = count - 1
                }
            }
        }
        return counts
    }

    /// Compares what a subscriber got with what was settled when it subscribed.
    package mutating func verify(
        _ name: String, _ received: [RigMessage], settled: [String: Int]
    ) {
        for (topic, count) in settled.sorted(by: { $0.key < $1.key }) where count > 0 {
            lookedFor += 1
            let all = writes[topic] ?? []
            let replayed = received.filter { $0.topic == topic && $0.isRetained }
            let allowed = all[(count - 1)...]
            judgeLive(name, received.filter { $0.topic == topic }, topic)
            if isBehind(replayed, of: topic, in: received) {
                failures.append("\(name) got the retained message of \(topic) after a newer one")
            }
            if replayed.count > 1 {
                failures.append("\(name) found \(replayed.count) retained messages of \(topic)")
            }
            guard let found = replayed.first else {
                // What came as it was published is not replayed.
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

    /// What came retained does not come live as well, except behind an older one: what came last is
    /// the newest.
    private mutating func judgeLive(_ name: String, _ received: [RigMessage], _ topic: String) {
        guard let position = received.firstIndex(where: \.isRetained),
            let found = writes[topic]?.firstIndex(of: received[position].payload),
            !repeated.contains(received[position].payload)
        else { return }
        let order = received.map(\.payload)
        // An older one may have come since, or came last: those that clear look alike.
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
            hasOlder = written != found && (hasOlder || written < found)
        }
        if isOlder, received[position].qos != .atMostOnce,
            !repeated.contains(received[received.count - 1].payload)
        {
            failures.append("\(name) got an older message of \(topic) last: \(order)")
        }
    }

    /// Whether a retained message came after a newer one of its topic had come as it was published.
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
