import Inbox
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
/// An outbox is forgotten only after a `SourceSurvey` has found that it has no pending entry.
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
    /// The marks from before the running survey.
    private var old: Marks = [:]
    /// Whether so many marks have been added that a survey should begin.
    package private(set) var wantsSurvey = false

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
        young[outbox] = source.sequence
        if young.count >= generationMax, old.isEmpty { wantsSurvey = true }
        return true
    }

    package mutating func beginSurvey() {
        old = young
        young = [:]
        wantsSurvey = false
    }

    /// Forgets the outboxes that were last seen before `beginSurvey`, unless they are pending.
    package mutating func endSurvey(_ pending: PendingSources) {
        for (outbox, newest) in old
        where pending.mayContain(identity: outbox.identity, origin: outbox.origin) {
            young[outbox] = young[outbox] ?? newest
        }
        old = [:]
    }
}
