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
    /// The newest message, keyed by outbox identity. Each incarnation of an outbox has a different
    /// origin and restarts its sequence numbers.
    private typealias Marks = [UInt64: (origin: UInt64, sequence: UInt64)]

    private let generationMax: Int
    private var young: Marks = [:]
    private var old: Marks = [:]

    package init(generationMax: Int) { self.generationMax = generationMax }

    /// Returns whether a message is newer than all earlier ones from its outbox, and if so records
    /// it as seen.
    package mutating func take(_ source: OutboxSource) -> Bool {
        if let newest = young[source.identity] ?? old[source.identity],
            source.origin == newest.origin, source.sequence <= newest.sequence
        {
            return false
        }
        if young[source.identity] == nil, young.count >= generationMax {
            old = young
            young = [:]
        }
        young[source.identity] = (source.origin, source.sequence)
        return true
    }
}
