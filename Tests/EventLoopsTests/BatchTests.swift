import Base
import EventLoops
import TestKit
import Testing

@Suite("Reading and sending for many connections in one turn")
struct BatchTests {
    @Test(
        "every connection gets its own bytes back, whatever their size",
        arguments: PollerKind.backends)
    func echo(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        rig.handler.echoFrames()
        let clients = (0..<70).map { _ in rig.connect().client }
        var random = SeededRandom(seed: 1)
        for _ in 0..<4 {
            let frames = clients.map { _ in
                let size = [1, 100, 3_000, (16 << 10) - 2, 40_000][random.below(5)]
                let body = [UInt8](repeating: UInt8(random.below(256)), count: size)
                return [UInt8(size >> 8), UInt8(size & 255)] + body
            }
            // The first part stays behind as a tail.
            let cuts = frames.map { random.below($0.count) }
            for index in clients.indices { clients[index].send(frames[index][..<cuts[index]]) }
            rig.turn()
            for index in clients.indices { clients[index].send(frames[index][cuts[index]...]) }
            for (client, frame) in zip(clients, frames) {
                let isSame = rig.collect(client, count: frame.count) == frame
                #expect(isSame)
            }
        }
    }

    @Test(
        "a connection that an earlier one pauses or closes gets no input",
        arguments: PollerKind.backends)
    func pausedOrClosed(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        let peers = (0..<8).map { _ in rig.connect() }
        rig.turn(3)
        var senders: [ConnectionID] = []
        rig.handler.onReceived = { id, bytes in
            if senders.isEmpty {
                rig.loop.pauseReading(peers[5].id)
                rig.loop.close(peers[6].id, afterFlush: false)
            }
            senders.append(id)
            return bytes.count
        }
        for peer in peers { peer.client.send([1]) }
        rig.turn(3)
        #expect(senders == [0, 1, 2, 3, 4, 7].map { peers[$0].id })
        rig.loop.resumeReading(peers[5].id)
        #expect(rig.run { senders.last == peers[5].id })
        rig.handler.onReceived = { $1.count }
    }

    @Test(
        "full and reset sockets do not hold up the others' output", arguments: PollerKind.backends)
    func blockedOutput(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        let peers = (0..<8).map { _ in rig.connect(receiveBuffer: 4_096) }
        let bytes = (0..<600_000).map { UInt8(truncatingIfNeeded: $0 % 251) }
        peers[0].client.reset()
        for peer in peers {
            for start in stride(from: 0, to: bytes.count, by: 30_000) {
                bytes[start..<start + 30_000].withUnsafeBytes { rig.loop.append(peer.id, $0) }
            }
        }
        for peer in peers.dropFirst().reversed() {
            let isSame = rig.collect(peer.client, count: bytes.count) == bytes
            #expect(isSame)
        }
        #expect(rig.handler.ended.map(\.id) == [peers[0].id])
    }
}
