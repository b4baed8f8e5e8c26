import KV

/// Deduplicates outbox messages for this worker's online sessions by tracking the newest sequence
/// seen from each outbox.
///
/// The leader of a publisher's range may fail after sending a message to its receivers but before
/// recording that it did. The next leader then sends the message again. Persistent sessions detect
/// the duplicate in their inboxes, and other sessions rely on this type, so QoS 2 messages arrive
/// once.
///
/// An outbox's messages are fanned out one at a time, and mail between two workers stays in order.
/// So a message that arrives after a newer one is either a duplicate, or had no subscriber on this
/// worker the first time. A client that has subscribed since must not get it after messages that
/// were published later.
///
/// Outboxes are tracked in two generations of limited size. When the young generation is full, it
/// replaces the old one. That is enough because a duplicate arrives within seconds.
package struct SeenSources {
    /// Each incarnation of an outbox has a different origin and restarts its sequence numbers.
    private struct Outbox: Hashable {
        var identity: UInt64
        var origin: UInt64
    }

    /// The newest sequence of each outbox.
    private typealias Marks = [Outbox: UInt64]

    private let generationMax: Int
    private var young: Marks = [:]
    private var old: Marks = [:]

    package init(generationMax: Int) { self.generationMax = generationMax }

    /// Returns false if local sessions have already received this outbox message from another node.
    @inline(__always)
    mutating func take(_ origin: PublishOrigin) -> Bool {
        guard case .outbox(let task) = origin else { return true }
        return take(task.source)
    }

    /// Returns whether a message is newer than all earlier ones from its outbox, and if so records
    /// it as seen.
    package mutating func take(_ source: OutboxSource) -> Bool {
        let outbox = Outbox(identity: source.identity, origin: source.origin)
        if let newest = young[outbox] ?? old[outbox], source.sequence <= newest {
            return false
        }
        if young[outbox] == nil, young.count >= generationMax {
            old = young
            young = [:]
        }
        young[outbox] = source.sequence
        return true
    }
}
