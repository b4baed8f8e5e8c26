import Base
import Sinks

/// Knows which of the topics that a template has named take records. librdkafka would hold a record
/// for a missing topic, and the whole batch with it. Owned by a `KafkaSink`.
struct KafkaTopics {
    /// What to do with a message.
    enum Verdict: Equatable {
        case send
        /// Kafka refuses writes to the topic. A refusal ends the producer, which would repeat the
        /// other messages of the batch.
        case sendAlone
        case refuse(String)
    }

    /// A template can name any number of topics, and librdkafka keeps each in memory.
    private static let countMax = 4_096
    /// A refusal is remembered for this long, so that not every message causes a lookup.
    private static let recheckAfter = Duration.seconds(2)
    /// The time that Kafka gets to create a topic by itself, and the pause between two lookups.
    private static let creationTime = Duration.seconds(5)
    private static let creationPause = Duration.milliseconds(100)
    /// A Kafka that has not created one topic creates none. For this long, others then get a single
    /// pause, so that a publisher cannot hold up the sink by naming missing topics.
    private static let impatientTime = Duration.seconds(60)

    private var known: [String: (verdict: Verdict, until: Instant)] = [:]
    private var forbidden: [String: (reason: String, until: Instant)] = [:]
    private var impatientUntil = Instant.zero

    /// The caller then starts over with a new producer, which frees librdkafka's topics too.
    var isFull: Bool { known.count >= Self.countMax }

    /// Call when the producer is replaced.
    mutating func forgetLookups() {
        known = [:]
        if forbidden.count >= Self.countMax { forbidden = [:] }
    }

    mutating func recordForbidden(_ name: String, _ reason: String) {
        forbidden[name] = (reason, Deadline.now + Self.recheckAfter)
    }

    mutating func recordWritten(_ name: String) { forbidden[name] = nil }

    /// No record may be in flight.
    mutating func verdict(on name: String, _ client: KafkaClient)
        throws(ConnectorFailure) -> Verdict
    {
        if let entry = forbidden[name], Deadline.now < entry.until { return .refuse(entry.reason) }
        var entry = known[name] ?? (.send, .zero)
        if Deadline.now >= entry.until {
            entry.verdict = try lookUp(name, isNew: known[name] == nil, client)
            entry.until = entry.verdict == .send ? .distantFuture : Deadline.now + Self.recheckAfter
            known[name] = entry
        }
        return entry.verdict == .send && forbidden[name] != nil ? .sendAlone : entry.verdict
    }

    private mutating func lookUp(_ name: String, isNew: Bool, _ client: KafkaClient)
        throws(ConnectorFailure) -> Verdict
    {
        let isPatient = Deadline.now >= impatientUntil
        let end = Deadline.now + (isPatient ? Self.creationTime : Self.creationPause)
        while case .failure(let error) = try client.probe(topic: name) {
            guard error.isMissingTopic, isNew, Deadline.now < end else {
                if error.isMissingTopic, isNew, isPatient {
                    impatientUntil = Deadline.now + Self.impatientTime
                }
                return .refuse(client.library.failure(error, "Kafka topic " + name).reason)
            }
            try client.deadline.pause(for: Self.creationPause)
        }
        return .send
    }
}
