import Base
import Cluster
import TestKit
import Testing

@Suite("Encrypted gossip")
struct GossipCipherTests {
    private static func key(_ fill: UInt8) -> ClusterKey {
        guard let key = ClusterKey([UInt8](repeating: fill, count: ClusterKey.byteCount)) else {
            Issue.record("a key of the right size was rejected")
            return key(fill)
        }
        return key
    }

    private static func seal(_ keys: [ClusterKey], session: UInt64) -> GossipCipher {
        GossipCipher(keys: keys, session: CipherSession(high: 1, low: session))
    }

    private static func sealed(
        _ seal: inout GossipCipher, _ message: [UInt8], _ carrier: GossipCarrier = .datagram
    ) -> [UInt8] {
        var writer = ByteWriter()
        message.withRawSpan { seal.seal($0, for: carrier, into: &writer) }
        return writer.array
    }

    private static func open(
        _ seal: inout GossipCipher, _ bytes: [UInt8], _ carrier: GossipCarrier = .datagram
    ) -> CipherOutcome { bytes.withRawSpan { seal.open($0, from: carrier) } }

    @Test("a sender that returns to an earlier key repeats no sequence number")
    func replacedKeys() {
        let (old, new) = (Self.key(1), Self.key(2))
        var sender = Self.seal([old], session: 1)
        var receiver = Self.seal([old, new], session: 2)
        for key in [old, new, old] {
            sender.replaceKeys(with: [key])
            #expect(Self.open(&receiver, Self.sealed(&sender, [7])) == .message([7]))
        }
        receiver.replaceKeys(with: [new])
        #expect(Self.open(&receiver, Self.sealed(&sender, [7])) == .unknownKey(old.id))
    }

    @Test("a step of a key rotation conflicts with a peer that has not taken the step before it")
    func rotationSteps() {
        let steps = [KeyIDs([1]), KeyIDs([1, 2]), KeyIDs([2, 1]), KeyIDs([2])]
        for (before, after) in zip(steps, steps.dropFirst()) {
            #expect(after.conflict(with: before, current: before) == nil)
            #expect(before.conflict(with: KeyIDs(text: after.text), current: after) == nil)
        }
        #expect(steps[2].conflict(with: steps[0], current: steps[1]) == .peerRefusesOwnKey)
        #expect(steps[3].conflict(with: steps[1], current: steps[2]) == .peerKeyIsRefused)
        let earlierRelease = KeyIDs(text: "")
        #expect(steps[1].conflict(with: earlierRelease, current: steps[0]) == nil)
        #expect(steps[2].conflict(with: earlierRelease, current: steps[1]) == .peerRefusesOwnKey)
    }

    @Test("an encrypted message is accepted only once, and only if it is unmodified")
    func once() {
        var (one, other) = (
            Self.seal([Self.key(1)], session: 1), Self.seal([Self.key(1)], session: 2)
        )
        let message: [UInt8] = [1, 2, 3]
        let bytes = Self.sealed(&one, message)
        #expect(bytes.count == message.count + CipherFormat.overhead)
        #expect(Self.open(&other, bytes, .stream) == .forged)
        for index in bytes.indices {
            var changed = bytes
            changed[index] ^= 0x10
            if case .message = Self.open(&other, changed) {
                Issue.record("byte \(index) is not authenticated")
            }
        }
        #expect(Self.open(&other, bytes) == .message(message))
        #expect(Self.open(&other, bytes) == .replayed)
        #expect(Self.open(&other, message) == .notSealed)
        #expect(Self.open(&other, Array(bytes.prefix(40))) == .notSealed)
    }

    @Test("nodes can communicate at every step of a key rotation")
    func rotation() {
        let (old, new) = (Self.key(1), Self.key(2))
        var nodes = [Self.seal([old], session: 1), Self.seal([old], session: 2)]
        var session: UInt64 = 2
        for keys in [[old, new], [new, old], [new]] {
            // Restart the nodes one at a time with the new key list.
            for index in nodes.indices {
                session += 1
                nodes[index] = Self.seal(keys, session: session)
                for (from, to) in [(0, 1), (1, 0)] {
                    let bytes = Self.sealed(&nodes[from], [9])
                    #expect(Self.open(&nodes[to], bytes) == .message([9]))
                }
            }
        }
        var late = Self.seal([old], session: session + 1)
        let bytes = Self.sealed(&late, [9])
        #expect(Self.open(&nodes[0], bytes) == .unknownKey(old.id))
    }

    @Test(
        "the replay window accepts each number once, in any order within its range",
        arguments: Seed.series(50))
    func window(seed: Seed) {
        var random = seed.random()
        var window = ReplayWindow()
        var taken: Set<UInt64> = []
        var latest: UInt64 = 0
        for _ in 0..<5_000 {
            let step = UInt64(random.below(random.chance(percent: 1) ? 3_000 : 40))
            let number =
                random.chance(percent: 50) ? latest + step : latest - min(latest, step * 30)
            let isFresh =
                number > 0 && !taken.contains(number)
                && (number > latest || latest - number < UInt64(ReplayWindow.reach))
            #expect(window.admits(number) == isFresh)
            guard isFresh else { continue }
            window.take(number)
            taken.insert(number)
            latest = max(latest, number)
        }
    }

    @Test("keys are parsed from 32 bytes of Base64 and are never printed")
    func keys() {
        let text = String(decoding: Base64.encode([UInt8](repeating: 7, count: 32)), as: UTF8.self)
        let key = ClusterKey(base64: text)
        #expect(key == Self.key(7))
        #expect(ClusterKey(base64: "c2hvcnQ=") == nil && ClusterKey(base64: "no key") == nil)
        #expect(key.map { "\($0)".contains(text) } == false)
    }
}
