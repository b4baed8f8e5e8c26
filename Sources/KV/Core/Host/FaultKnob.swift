import Base

/// Seeded fault injection for a range host, for tests and the simulator.
///
/// It injects only faults that a network or a leader change can also cause, so the layers above the
/// host must stay fully correct. Messages between machines are not affected: they are
/// unacknowledged, and their own tests cover losing them.
package struct FaultKnob: Sendable {
    /// What can happen to an incoming proposal or query.
    enum Arrival {
        case taken, lost, busy, notLeader, staleBoundary
    }

    /// What can happen to a response.
    enum Departure: Equatable {
        case sent, lost
        /// The response is sent this many turns later.
        case delayed(turns: UInt64)
    }

    /// Small enough that the splits of small ranges take several turns too.
    static let splitStepsPerTurn = 4

    /// The probability of a fault, in percent, for each request and each response.
    package var percent: Int
    /// The number of splits left to inject under load. Each turn injects one with a probability of
    /// `percent` in 1,000.
    package var splitsMax: Int
    private var random: SeededRandom

    package init(percent: Int, splitsMax: Int, seed: UInt64) {
        self.percent = percent
        self.splitsMax = splitsMax
        random = SeededRandom(seed: seed)
    }

    mutating func arrival() -> Arrival {
        guard random.chance(percent: percent) else { return .taken }
        let kinds: [Arrival] = [.lost, .busy, .notLeader, .staleBoundary]
        return kinds[random.below(kinds.count)]
    }

    mutating func departure() -> Departure {
        guard random.chance(percent: percent) else { return .sent }
        return random.chance(percent: 50)
            ? .lost : .delayed(turns: UInt64(1 + random.below(20)))
    }

    /// The index of the replica to split in this turn, if any.
    mutating func split(of count: Int) -> Int? {
        guard splitsMax > 0, count > 0, random.below(1000) < percent else { return nil }
        return random.below(count)
    }
}

/// Responses delayed by fault injection, each until a given turn.
struct DelayedFrames {
    private var frames:
        [(turn: UInt64, kind: MessageKind, address: WorkerAddress, bytes: [UInt8])] = []
    /// Further responses are dropped once this many are delayed.
    static let framesMax = 4_096

    var isEmpty: Bool { frames.isEmpty }

    mutating func append(
        turn: UInt64, _ kind: MessageKind, to address: WorkerAddress, _ bytes: [UInt8]
    ) {
        if frames.count < Self.framesMax { frames.append((turn, kind, address, bytes)) }
    }

    mutating func send(through turn: UInt64, _ sendBuffer: SendBuffer) {
        // `removeAll` on an empty array would allocate in every turn.
        guard !frames.isEmpty else { return }
        for frame in frames where frame.turn <= turn {
            sendBuffer.send(frame.kind, to: frame.address) { $0.append(frame.bytes) }
        }
        frames.removeAll { $0.turn <= turn }
    }
}
