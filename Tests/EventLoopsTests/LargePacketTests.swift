import Base
import EventLoops
import TestKit
import Testing

/// Tests `expectPacket` and `sendNow`, which let large packets pass without being copied.
@Suite("Large packets")
struct LargePacketTests {
    /// A connection whose handler consumes packets: a 32-bit total size, followed by the body.
    private final class Receiver {
        let rig: LoopRig
        let client: LoopbackClient
        let id: ConnectionID
        var consumed: [UInt8] = []
        var afterPacket: () -> Void = {}

        init(_ poller: PollerKind) throws {
            rig = try LoopRig(poller) { $0.inputLimit = 4 << 20 }
            (client, id) = rig.connect()
            rig.handler.onReceived = { [unowned self] in consume($1) }
        }

        private func consume(_ bytes: UnsafeMutableRawBufferPointer) -> Int {
            var offset = 0
            while offset + 4 <= bytes.count {
                let size = Int(bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
                guard offset + size <= bytes.count else {
                    rig.loop.expectPacket(id, size: size)
                    break
                }
                consumed += UnsafeRawBufferPointer(rebasing: bytes[offset..<offset + size])
                offset += size
                afterPacket()
            }
            return offset
        }

        /// Sends all bytes, in pieces of at most `piece()` bytes with a turn after each.
        func send(_ bytes: [UInt8], piece: () -> Int = { 1 << 20 }) {
            var sent = 0
            rig.run {
                sent += client.send(bytes[sent..<min(sent + piece(), bytes.count)])
                return sent == bytes.count
            }
        }

        /// Sends one packet and waits until the handler has consumed it.
        func pass(_ packet: [UInt8]) {
            let total = consumed.count + packet.count
            send(packet)
            #expect(rig.run { consumed.count == total })
            rig.turn(3)
        }
    }

    private static let pattern = OutputTests.bytes(1_000_000)

    private static func packet(_ size: Int) -> [UInt8] {
        withUnsafeBytes(of: UInt32(size)) { [UInt8]($0) } + pattern[4..<size]
    }

    @Test(
        "packets of all sizes arrive in order, however they are split and paused",
        arguments: PollerKind.backends)
    func mixed(poller: PollerKind) throws {
        for seed in UInt64(1)...6 {
            var random = SeededRandom(seed: seed)
            let receiver = try Receiver(poller)
            let (loop, id) = (receiver.rig.loop, receiver.id)
            var wanted: [UInt8] = []
            for _ in 0..<40 {
                let sizeMax = [100, 40_000, 140_000, 600_000][random.below(4)]
                wanted += Self.packet(4 + random.below(sizeMax))
            }
            receiver.afterPacket = { if random.chance(percent: 20) { loop.pauseReading(id) } }
            receiver.rig.handler.onTurnEnding = {
                if random.chance(percent: 40) { loop.resumeReading(id) }
            }
            receiver.send(wanted) { 1 + random.below(seed % 2 == 0 ? 30_000 : 400_000) }
            receiver.rig.run { receiver.consumed.count == wanted.count }
            let isIntact = receiver.consumed == wanted
            #expect(isIntact, "seed \(seed)")
            #expect(loop.blockBytes == 0, "seed \(seed)")
        }
    }

    @Test("a large packet that has arrived whole takes one read", arguments: PollerKind.backends)
    func oneRead(poller: PollerKind) throws {
        let receiver = try Receiver(poller)
        receiver.pass(Self.packet(40_000))
        let before = receiver.rig.loop.counters.reads
        receiver.pass(Self.packet(40_000))
        #expect(receiver.rig.loop.counters.reads == before + 1)
    }

    @Test("io_uring batches a connection's reads again when its packets become small")
    func smallAgain() throws {
        let receiver = try Receiver(.uring)
        let others = (0..<3).map { _ in receiver.rig.connect().client }
        receiver.pass(Self.packet(40_000))
        receiver.pass(Self.packet(10))
        let before = receiver.rig.loop.counters.reads
        for other in others { other.send([1]) }
        receiver.pass(Self.packet(20_000))
        // The packet does not fit into the buffer of a batched read.
        #expect(receiver.rig.loop.counters.reads == before + UInt64(others.count) + 2)
    }

    @Test("a header alone reserves no memory for its packet", arguments: PollerKind.backends)
    func headerOnly(poller: PollerKind) throws {
        let receiver = try Receiver(poller)
        receiver.send(Array(Self.packet(900_000)[..<100]))
        receiver.rig.run { receiver.rig.loop.counters.bytesIn == 100 }
        #expect(receiver.rig.loop.blockBytes == 512)
    }

    @Test(
        "the end of a connection is reported after its last large packet",
        arguments: PollerKind.backends)
    func peerCloses(poller: PollerKind) throws {
        let receiver = try Receiver(poller)
        receiver.pass(Self.packet(100_000))
        receiver.send(Self.packet(100_000) + Self.packet(100_000)[..<50_000])
        receiver.client.endSending()
        receiver.rig.run { receiver.rig.loop.connectionCount == 0 }
        #expect(receiver.consumed.count == 200_000)
        #expect(receiver.rig.handler.ended.map(\.reason) == [.peerClosed])
        #expect(receiver.rig.loop.blockBytes == 0)
    }

    @Test(
        "closing after the flush works while the peer is still sending large packets",
        arguments: PollerKind.backends)
    func closeAfterFlush(poller: PollerKind) throws {
        let receiver = try Receiver(poller)
        let rig = receiver.rig
        receiver.pass(Self.packet(100_000))
        [UInt8]([1, 2, 3]).withUnsafeBytes { rig.loop.append(receiver.id, $0) }
        rig.loop.close(receiver.id, afterFlush: true)
        receiver.send(Self.packet(900_000))
        #expect(rig.collect(receiver.client, count: 3) == [1, 2, 3])
        receiver.client.endSending()
        #expect(rig.run { rig.loop.connectionCount == 0 })
    }

    @Test(
        "bytes that are sent at once follow the queued output, also to a slow reader",
        arguments: PollerKind.backends)
    func sendNow(poller: PollerKind) throws {
        var random = SeededRandom(seed: 1)
        let rig = try LoopRig(poller)
        let (client, id) = rig.connect()
        var wanted: [UInt8] = []
        var outcomes: Set<String> = []
        for step in 0..<60 {
            let header = [UInt8(step)]
            let size = step == 0 ? 1_000 : 1 + random.below(400_000)
            let body = Array(Self.pattern[step..<step + size])
            header.withUnsafeBytes { rig.loop.append(id, $0) }
            body.withUnsafeBytes { body in
                let sent = rig.loop.sendNow(id, body)
                outcomes.insert(sent == 0 ? "none" : sent < size ? "part" : "all")
                rig.loop.append(id, UnsafeRawBufferPointer(rebasing: body[sent...]))
            }
            wanted += header + body
            if random.chance(percent: 50) { rig.turn() }
            if step > 30 { client.read() }
        }
        let isIntact = rig.collect(client, count: wanted.count) == wanted
        #expect(isIntact)
        #expect(outcomes == ["none", "part", "all"])
        rig.turn(3)
        #expect(rig.loop.outputCount(id) == 0 && rig.loop.blockBytes == 0)
    }

    @Test(
        "output to one connection is sent in the turn that produced it",
        arguments: PollerKind.backends)
    func noExtraTurn(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        let (client, id) = rig.connect()
        [UInt8]([7]).withUnsafeBytes { rig.loop.append(id, $0) }
        rig.turn()
        #expect(rig.loop.outputCount(id) == 0 && rig.loop.blockBytes == 0)
        #expect(rig.collect(client, count: 1) == [7])
    }
}
