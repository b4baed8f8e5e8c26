import Base
import EventLoops
import TestKit
import Testing

@Suite("Reading ahead of the kernel's queue")
struct EarlyReadTests {
    /// A loop that needs 16 turns to read all its publishers once, and one subscriber.
    private final class Stage {
        let rig: LoopRig
        let subscriber: LoopbackClient
        let id: ConnectionID
        private let publishers: [LoopbackClient]
        private(set) var responses: [UInt8] = []
        private(set) var unreadBytes = 0

        init(_ poller: PollerKind) throws {
            let rig = try LoopRig(poller) { $0.eventsPerTurn = 4 }
            self.rig = rig
            publishers = (0..<64).map { _ in rig.connect().client }
            (subscriber, id) = rig.connect()
            rig.turn(32)
            rig.handler.onReceived = { [unowned self] sender, bytes in
                if sender == id { responses += bytes } else { unreadBytes -= bytes.count }
                return bytes.count
            }
        }

        func publish() {
            for publisher in publishers { unreadBytes += publisher.send([0]) }
        }

        /// Runs a turn that sends to the subscriber.
        func deliver() {
            [UInt8](repeating: 0, count: 64).withUnsafeBytes { rig.loop.append(id, $0) }
            rig.turn()
        }

        /// Puts the loop behind, with the subscriber's response awaited.
        func overload() {
            rig.handler.awaited = [id]
            publish()
            deliver()
        }
    }

    @Test("awaited responses overtake waiting publishers", arguments: PollerKind.backends)
    func overtakes(poller: PollerKind) throws {
        let stage = try Stage(poller)
        stage.overload()
        for round in UInt8(1)...4 {
            stage.subscriber.send([round])
            stage.deliver()
            stage.deliver()
            #expect(stage.responses.last == round)
        }
        #expect(stage.unreadBytes > 0)
        #expect(stage.rig.run { stage.unreadBytes == 0 })
        #expect(stage.responses == [1, 2, 3, 4])
    }

    @Test("other input waits its turn until it is expected", arguments: PollerKind.backends)
    func expected(poller: PollerKind) throws {
        let stage = try Stage(poller)
        stage.publish()
        stage.deliver()
        stage.subscriber.send([1])
        stage.rig.turn(2)
        #expect(stage.responses.isEmpty)
        stage.rig.loop.expectInput(from: stage.id)
        stage.rig.turn(2)
        #expect(stage.responses == [1])
    }

    @Test("an early read follows the bytes in queued events", arguments: PollerKind.backends)
    func order(poller: PollerKind) throws {
        let stage = try Stage(poller)
        stage.overload()
        // Each publisher's event adds a byte, after the kernel has reported the turn's events.
        var sent: [UInt8] = [0]
        stage.subscriber.send(sent)
        let receive = stage.rig.handler.onReceived
        stage.rig.handler.onReceived = { [unowned stage] sender, bytes in
            if sender != stage.id {
                sent.append(UInt8(sent.count))
                stage.subscriber.send(sent.suffix(1))
            }
            return receive(sender, bytes)
        }
        #expect(stage.rig.run { stage.unreadBytes == 0 && stage.responses.count == sent.count })
        #expect(stage.responses == sent)
    }

    @Test("a paused connection is not read early", arguments: PollerKind.backends)
    func paused(poller: PollerKind) throws {
        let stage = try Stage(poller)
        stage.overload()
        stage.rig.loop.pauseReading(stage.id)
        stage.subscriber.send([1])
        stage.rig.turn(4)
        #expect(stage.responses.isEmpty)
        stage.rig.loop.resumeReading(stage.id)
        #expect(stage.rig.run { stage.responses == [1] })
    }

    @Test("an early read hides no close or reset", arguments: PollerKind.backends, [false, true])
    func closes(poller: PollerKind, resets: Bool) throws {
        let stage = try Stage(poller)
        stage.overload()
        if resets { stage.subscriber.reset() } else { stage.subscriber.endSending() }
        #expect(stage.rig.run { !stage.rig.handler.ended.isEmpty })
        #expect(stage.rig.handler.ended.map { $0.reason != .peerClosed } == [resets])
    }
}
