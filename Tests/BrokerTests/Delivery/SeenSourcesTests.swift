import Broker
import Inbox
import KV
import Testing

struct SeenSourcesTests {
    private static func source(
        _ identity: UInt64, _ sequence: UInt64, origin: UInt64 = 7
    ) -> OutboxSource {
        OutboxSource(identity: identity, origin: origin, sequence: sequence)
    }

    @Test("an outbox message is accepted once, and never after a newer one")
    func once() {
        var seen = SeenSources(generationMax: 4)
        let taken = [1, 3, 2, 3, 1, 4].map { seen.take(Self.source(1, $0)) }
        #expect(taken == [true, true, false, false, false, true])
        // Two incarnations of an outbox that are created at the same time have unordered origins.
        let others = [
            Self.source(1, 1, origin: 8), Self.source(1, 1, origin: 2), Self.source(2, 1),
        ].map { seen.take($0) }
        #expect(
            others == [true, true, true], "other incarnations of the outbox, and another outbox")
    }

    @Test("a source is forgotten only after a survey has found it done")
    func bounded() {
        var seen = SeenSources(generationMax: 2)
        func take() -> [Bool] { (1...9).map { seen.take(Self.source(100, 1, origin: $0)) } }
        #expect(take().allSatisfy { $0 } && seen.wantsSurvey)
        seen.beginSurvey()
        #expect(take().allSatisfy { !$0 })
        var pending = PendingSources()
        pending.insert(1)
        seen.endSurvey(pending)
        #expect(take() == [false] + repeatElement(true, count: 8))
    }
}
