import Base
import Policy
import SinkRuntime
import Sinks
import Testing

/// A destination that is slow, dislikes some messages, and for a while refuses or misses all of
/// them.
private struct MisbehavingDestination {
    static let count: UInt64 = 2_000
    static let timeout = Duration.seconds(15)

    let refused: Set<UInt64>
    /// It fails any batch that has this message, as if it had crashed.
    let poison: UInt64
    private let timePerMessage: Duration
    private var episodes: [(after: Int, failure: ConnectorFailure)]
    private var episode: (failure: ConnectorFailure, until: Instant)?
    private(set) var confirmed: [UInt64] = []
    /// The rows of batches that have timed out.
    private(set) var copies = 0

    init(seed: Int) {
        var random = SeededRandom(seed: UInt64(seed))
        refused = Set((1...Self.count).filter { _ in random.below(1_000) < seed })
        poison = Self.count + 1 + UInt64(random.below(100))
        timePerMessage = .milliseconds(random.below(3) * random.below(100))
        let failures: [ConnectorFailure] = [
            .init(.message, "404"), .init(.temporary, "down"), .init(.configuration, "401"),
            .init(.temporary, "500", suspect: .content),
            .init(.temporary, "429", retryAfter: .seconds(5)),
        ]
        episodes = failures.shuffled(using: &random).map { (random.below(900), $0) }
    }

    mutating func send(_ numbers: [UInt64], now: inout Instant) -> SendResult {
        now = now + .milliseconds(1)
        if let episode, now < episode.until {
            return SendResult(handled: 0, failure: episode.failure)
        }
        if let next = episodes.last, next.after <= confirmed.count {
            episode = (episodes.removeLast().failure, now + .seconds(60))
            return SendResult(handled: 0, failure: next.failure)
        }
        if numbers.contains(poison) {
            return SendResult(handled: 0, failure: .init(.temporary, "500", suspect: .content))
        }
        if numbers.contains(where: refused.contains) {
            return SendResult(handled: 0, failure: .init(.message, "400"))
        }
        now = now + min(timePerMessage * numbers.count, Self.timeout)
        guard timePerMessage * numbers.count < Self.timeout else {
            copies += numbers.count
            return SendResult(handled: 0, failure: .init(.temporary, "timed out", suspect: .size))
        }
        confirmed += numbers
        return SendResult(handled: numbers.count)
    }
}

@Suite("What a sink concludes from failures")
struct FailurePolicyTests {
    @Test(
        "the stream survives in order, and stops exactly at a message that crashes",
        arguments: 0..<40)
    func misbehavingDestination(seed: Int) throws {
        let sink = try SinkDefinition(
            name: "s", json: Array(#"{"topics": ["a"], "custom": {"name": "c"}}"#.utf8))
        var (machine, destination) = (
            SinkMachine(sink, seed: 1), MisbehavingDestination(seed: seed)
        )
        for sequence in 1...destination.poison + 50 {
            var message = SinkMessage(topic: [97], payload: [])
            message.id.sequence = sequence
            machine.add(message, QueueReceipt(sequence: sequence, byteCount: 1), now: .zero)
        }
        var (now, dead) = (Instant.zero, Set<UInt64>())
        while now < .zero + .seconds(3_600) {
            switch machine.next(now: now, wallTime: .zero) {
            case .wait(let until): now = until
            case .send(let batch):
                let result = destination.send(batch.map(\.id.sequence), now: &now)
                machine.sent(batch.count, result, now: now)
            case .deadLetter(let letters):
                dead.formUnion(letters.map(\.id.sequence))
                machine.stored(letters.map { _ in true }, failure: nil, now: now)
            }
        }
        #expect(destination.confirmed == (1..<destination.poison).filter { !dead.contains($0) })
        #expect(dead.isSuperset(of: destination.refused))
        #expect(dead.subtracting(destination.refused).count <= sink.blockAfter)
        #expect(destination.copies < MisbehavingDestination.count)
        #expect(machine.takeFinished().count == destination.poison - 1)
        #expect(machine.backoff.failure?.reason.contains("-\(destination.poison) on a") == true)
    }

    @Test("a message that returns is in a loop, and a reply with its properties is not")
    func loops() {
        let record = StoredConnector(
            .sink, name: "s", tenant: .standard, number: 1, partitions: 1, definition: [])
        let bridge = LoopGuard(record, allowsReplies: true)
        var message = SinkMessage(topic: Array("a/b".utf8), payload: [1])
        bridge.mark(&message)
        message.topic = Array("site/a/b".utf8)
        #expect(bridge.isLooping(message))
        message.payload = [2]
        #expect(!bridge.isLooping(message) && LoopGuard(record).isLooping(message))
    }
}
