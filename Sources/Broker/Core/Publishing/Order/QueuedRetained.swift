import Base
import Policy

/// Keeps the retained messages of one topic in order across the queues of sliced fan-outs, so that
/// subscribers end with the stored value.
///
/// ```
///   queue "all":   [broadcast of A] [mode=auto of A]     it follows its publisher
///   queue "mode":  [mode=manual of B]                    it waits for mode=auto
/// ```
/// A message waits only for an older one, so queues cannot block each other. Bounded by the queued
/// messages. The dictionary's order has no effect.
struct QueuedRetained {
    /// The position of one retained message.
    final class Place {
        fileprivate let topic: UInt64
        /// Nil once the message has left its queue.
        fileprivate var queue: UInt64?
        /// The topic's previous message, if that was in another queue.
        fileprivate var previous: Place?

        fileprivate init(topic: UInt64, queue: UInt64) {
            self.topic = topic
            self.queue = queue
        }

        /// The key of the queue that must advance before this message may.
        var awaitedQueue: UInt64? { previous?.queue }
    }

    private var newest: [UInt64: Place] = [:]

    var topicCount: Int { newest.count }

    /// Identifies the tenant and topic of a retained message. Nil for any other message.
    static func topic(of message: inout Message, _ hash: TableHash) -> UInt64? {
        message.retain ? hash.hash(message.topicName, salt: UInt64(message.tenant.index)) : nil
    }

    func contains(_ topic: UInt64?) -> Bool { topic.map { newest[$0] != nil } ?? false }

    mutating func add(_ topic: UInt64?, to queue: UInt64) -> Place? {
        guard let topic else { return nil }
        let place = Place(topic: topic, queue: queue)
        let previous = newest.updateValue(place, forKey: topic)
        if previous?.queue != queue { place.previous = previous }
        return place
    }

    mutating func remove(_ place: Place) {
        place.queue = nil
        place.previous = nil
        if newest[place.topic] === place { newest[place.topic] = nil }
    }
}
