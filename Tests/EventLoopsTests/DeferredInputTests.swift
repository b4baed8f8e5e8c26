import Base
import EventLoops
import TestKit
import Testing

@Suite("Deferred input")
struct DeferredInputTests {
    @Test("input arrives whole while its deferral begins and ends", arguments: PollerKind.backends)
    func whole(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        let (client, id) = rig.connect()
        var received: [UInt8] = []
        rig.handler.onReceived = { _, bytes in
            received += bytes
            return bytes.count
        }
        for number in UInt8(0)..<12 {
            client.send([number])
            rig.loop.deferInput(id, number % 3 != 0)
            #expect(rig.run { received.last == number })
        }
        #expect(received == Array(0..<12))
    }

    @Test("a loop that is behind reads a deferred connection", arguments: PollerKind.backends)
    func behind(poller: PollerKind) throws {
        let rig = try LoopRig(poller) { $0.eventsPerTurn = 4 }
        let others = (0..<64).map { _ in rig.connect().client }
        let (client, id) = rig.connect()
        rig.turn(32)
        var isRead = false
        rig.handler.onReceived = { sender, bytes in
            if sender == id { isRead = true }
            return bytes.count
        }
        rig.loop.deferInput(id, true)
        for other in others { other.send([0]) }
        client.send([1])
        rig.turn(2)
        #expect(isRead)
    }

    @Test("the end of a deferred connection is noticed", arguments: PollerKind.backends)
    func end(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        let (client, id) = rig.connect()
        rig.loop.deferInput(id, true)
        client.close()
        #expect(rig.run { rig.loop.connectionCount == 0 })
    }
}
