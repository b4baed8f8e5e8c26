import Base
import EventLoops
import TestKit
import Testing

@Suite("Reading beside busy connections")
struct ReadFairnessTests {
    private static let block = [UInt8](repeating: 7, count: 256 << 10)

    @Test(
        "a quiet connection is read at once, and every busy one in its turn",
        arguments: PollerKind.backends)
    func flood(poller: PollerKind) throws {
        let rig = try LoopRig(poller) {
            $0.readSize = 64 << 10
            $0.busyBytesPerTurn = 64 << 10
        }
        let busy = (0..<8).map { _ in rig.connect() }
        let quiet = rig.connect()
        var received: [ConnectionID: Int] = [:]
        rig.handler.onReceived = { id, bytes in
            received[id, default: 0] += bytes.count
            return bytes.count
        }
        var sent: [ConnectionID: Int] = [:]
        for round in 1...10 {
            quiet.client.send([1])
            for _ in 0..<3 {
                for (client, id) in busy { sent[id, default: 0] += client.send(Self.block) }
                rig.turn()
            }
            #expect(received[quiet.id] == round)
        }
        #expect(busy.allSatisfy { received[$0.id, default: 0] >= 128 << 10 })
        #expect(rig.run { busy.allSatisfy { received[$0.id] == sent[$0.id] } })
        for (client, _) in busy { client.endSending() }
        #expect(rig.run { rig.handler.ended.count == busy.count })
    }

    @Test("a paused connection shows a close behind unread input", arguments: PollerKind.backends)
    func closeBehindInput(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        let (client, id) = rig.connect()
        rig.loop.pauseReading(id)
        rig.turn(3)
        client.send([1, 2])
        #expect(rig.run { rig.loop.hasUnreadInput(id) })
        #expect(!rig.loop.hasPeerClosed(id))
        client.endSending()
        #expect(rig.run { rig.loop.hasPeerClosed(id) })
        rig.loop.resumeReading(id)
        #expect(rig.run { !rig.handler.ended.isEmpty })
    }

    @Test("input that waits in the socket is reported as unread", arguments: PollerKind.backends)
    func unreadInput(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        let (client, id) = rig.connect()
        #expect(!rig.loop.hasUnreadInput(id))
        rig.loop.pauseReading(id)
        rig.turn(3)
        client.send([1, 2])
        #expect(rig.run { rig.loop.hasUnreadInput(id) })
        var received: [UInt8] = []
        rig.handler.onReceived = { _, bytes in
            received += bytes
            return bytes.count
        }
        rig.loop.resumeReading(id)
        #expect(rig.run { received == [1, 2] })
        #expect(!rig.loop.hasUnreadInput(id))
    }
}
