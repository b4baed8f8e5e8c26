import Base

/// Gives the platform events of all loops their IDs, sums drops, and passes events to the webhooks.
///
/// Shared by all threads. A loop takes the lock only in a turn that had platform events, and loop 0
/// once a second. Bounded by `DropAggregator` and `DropFeedbackGuard`.
package final class PlatformEventHub: Sendable {
    /// Takes events for the webhooks. It is called on a loop, so it must not block.
    package typealias WebhookReceiver = @Sendable ([EncodedPlatformEvent]) -> Void

    private struct State {
        var node = NodeID(0)
        /// Distinguishes the IDs of this process from those of other processes.
        var idPrefix = ""
        var lastNumber = 0
        var drops = DropAggregator()
        var feedback = DropFeedbackGuard()
        var webhooks: WebhookReceiver?
    }

    package let counters = PlatformEventCounters()
    private let state = Guarded(State())
    /// Cell 0 has the bit of each type that webhooks want.
    private let webhookTypes = AtomicCells(count: 1)

    package init() {}

    /// Called before the loops start. `seed` must differ between starts.
    package func start(node: NodeID, seed: UInt64) {
        // The seed also keys the hash tables, so it must stay secret.
        let digest = Digest.sha256(Array("events \(seed)".utf8))
        let number = digest.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        state.withLock { ($0.node, $0.idPrefix) = (node, String(number, radix: 16) + "-") }
    }

    /// Sets the types of events that `receiver` gets from now on.
    package func setWebhooks(_ types: [PlatformEventType], receiver: @escaping WebhookReceiver) {
        state.withLock { $0.webhooks = receiver }
        webhookTypes.publish(0, types.reduce(0) { $0 | $1.bit })
    }

    package func isWantedByWebhooks(_ type: PlatformEventType) -> Bool {
        webhookTypes.load(0) & type.bit != 0
    }

    /// Takes the events of one turn, and returns those to publish on MQTT topics now.
    package func receive(_ events: [PlatformEvent]) -> [EncodedPlatformEvent] {
        let drops = events.filter { $0.type == .messageDropped }
        if !drops.isEmpty { state.withLock { for drop in drops { $0.drops.add(drop) } } }
        let others = events.filter { $0.type != .messageDropped }.flatMap(\.parts)
        let encoded = encode(others)
        sendToWebhooks(encoded)
        return zip(others, encoded).filter { $0.0.isForTopics }.map { $0.1 }
    }

    /// Ends the current period of drops, and returns the events to publish on MQTT topics.
    package func flushDrops(now: Instant) -> [EncodedPlatformEvent] {
        let (all, forTopics) = state.withLock { state -> ([PlatformEvent], [PlatformEvent]) in
            state.feedback.forgetQuietClients(now: now)
            let all = state.drops.take()
            return (
                all, all.filter(\.isForTopics).compactMap { state.feedback.admit($0, now: now) }
            )
        }
        // The counts on topics may differ from those for webhooks, so the events have other IDs.
        if isWantedByWebhooks(.messageDropped) { sendToWebhooks(encode(all)) }
        return encode(forTopics)
    }

    private func encode(_ events: [PlatformEvent]) -> [EncodedPlatformEvent] {
        guard !events.isEmpty else { return [] }
        let (node, prefix, first) = state.withLock { state in
            defer { state.lastNumber += events.count }
            return (state.node, state.idPrefix, state.lastNumber + 1)
        }
        return events.enumerated().map {
            EncodedPlatformEvent($1, id: prefix + String(first + $0), node: node)
        }
    }

    private func sendToWebhooks(_ events: [EncodedPlatformEvent]) {
        let wanted = events.filter { isWantedByWebhooks($0.type) }
        if !wanted.isEmpty { state.withLock { $0.webhooks }?(wanted) }
    }
}

/// The node's counts of the platform events for MQTT topics. Shared by all threads.
package final class PlatformEventCounters: Sendable {
    /// What is counted.
    package enum Counter: Int, CaseIterable {
        case topicPublished, topicDiscarded
    }

    private let cells = AtomicCells(count: Counter.allCases.count)

    package init() {}

    package func add(_ amount: Int, to counter: Counter) {
        _ = cells.add(counter.rawValue, UInt64(truncatingIfNeeded: amount))
    }

    package subscript(counter: Counter) -> UInt64 { cells.load(counter.rawValue) }
}
