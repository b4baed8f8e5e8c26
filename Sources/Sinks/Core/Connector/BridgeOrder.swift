import Base

/// Keeps each topic in order at an MQTT 5 broker, which may refuse one message for now and accept
/// the next.
///
/// Sending one message of a topic at a time rules that out, but costs a round trip for each. A
/// topic's window therefore starts at one, grows while the broker accepts everything, and returns
/// to one at a refusal. A refused message that was overtaken all the same becomes a dead letter.
///
/// Owned by the connector's thread, and bounded by one batch.
package struct BridgeOrder {
    /// What became of a message that must not be sent again.
    package enum Outcome: Equatable {
        case accepted
        case overtaken(reason: String)
    }

    /// From the second accepted message on, each widens the window by this much. The window is then
    /// four times as large after each round trip.
    private static let growth = 3
    /// How long it stays at one after a refusal.
    package static let cautionTime = Duration.seconds(10)

    private var accepted = 0
    private var growsFrom = Instant.zero
    /// The hash of each message's topic by its sequence number, and their numbers by that hash.
    private var inFlight: [UInt64: UInt64] = [:]
    private var counts: [UInt64: Int] = [:]
    /// The refusals in this batch, by the hash of their topic.
    private var refused: [UInt64: [(sequence: UInt64, reason: String)]] = [:]
    /// The messages behind a refused one, which later batches have again.
    private var outcomes: [UInt64: Outcome] = [:]
    /// That of the message IDs. Sequence numbers begin again when a sink leaves a stream.
    private var incarnation: UInt64 = 0

    package init() {}

    /// Nothing is in flight, and all messages before `first` are done.
    package mutating func beginBatch(at first: UInt64, of incarnation: UInt64 = 0) {
        if exchange(&self.incarnation, with: incarnation) != incarnation { outcomes = [:] }
        if !inFlight.isEmpty { (inFlight, counts) = ([:], [:]) }
        refused = [:]
        if !outcomes.isEmpty { outcomes = outcomes.filter { $0.key >= first } }
    }

    package func outcome(of sequence: UInt64) -> Outcome? { outcomes[sequence] }

    package func hasRoom(for topic: UInt64) -> Bool {
        counts[topic] ?? 0 <= max(accepted - 1, 0) * Self.growth
    }

    package mutating func send(_ sequence: UInt64, topic: UInt64) {
        inFlight[sequence] = topic
        counts[topic, default: 0] += 1
    }

    package mutating func accept(_ sequence: UInt64, now: Instant) {
        guard let topic = end(sequence) else { return }
        if now >= growsFrom { accepted += 1 }
        guard !refused.isEmpty else { return }
        outcomes[sequence] = .accepted
        for earlier in refused[topic] ?? [] {
            guard earlier.sequence < sequence else { continue }
            outcomes[earlier.sequence] = .overtaken(reason: earlier.reason)
        }
        refused[topic]?.removeAll { $0.sequence < sequence }
    }

    /// For a refusal that a retry may overcome.
    package mutating func refuse(_ sequence: UInt64, _ reason: String, now: Instant) {
        guard let topic = end(sequence) else { return }
        refused[topic, default: []].append((sequence, reason))
        (accepted, growsFrom) = (0, now + Self.cautionTime)
    }

    /// Frees the message's place in the window. Returns its topic, or nil if it was not in flight.
    @discardableResult
    package mutating func end(_ sequence: UInt64) -> UInt64? {
        guard let topic = inFlight.removeValue(forKey: sequence) else { return nil }
        counts[topic] = counts[topic].flatMap { $0 > 1 ? $0 - 1 : nil }
        return topic
    }
}
