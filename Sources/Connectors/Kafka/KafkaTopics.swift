import Base
import Sinks

/// Knows which of the topics that a template has named exist. librdkafka would hold a record for a
/// missing topic, and the whole batch with it. Owned by a `KafkaSink`.
struct KafkaTopics {
    /// A template can name any number of topics, and librdkafka keeps each in memory.
    private static let countMax = 4_096
    /// A refusal is remembered for this long, so that not every message causes a lookup.
    private static let recheckAfter = Duration.seconds(2)
    /// The time that Kafka gets to create a topic by itself.
    private static let creationTime = Duration.milliseconds(100)

    private var known: [String: (problem: String?, until: Instant)] = [:]

    /// The caller then starts over with a new producer, which frees librdkafka's topics too.
    var isFull: Bool { known.count >= Self.countMax }

    /// Why Kafka takes no record for the topic, or nil if it does. No record may be in flight.
    mutating func problem(of name: String, _ client: KafkaClient, _ handle: KafkaHandle)
        throws(ConnectorFailure) -> String?
    {
        if let entry = known[name], Deadline.now < entry.until { return entry.problem }
        let isNew = known[name] == nil
        do {
            _ = try client.probe(handle, topic: name)
            known[name] = (nil, .distantFuture)
        } catch {
            guard error.kind == .configuration else { throw error }
            known[name] = (error.reason, isNew ? .zero : Deadline.now + Self.recheckAfter)
            if isNew { BlockingPool.pause(Self.creationTime) }
        }
        return try problem(of: name, client, handle)
    }
}
