import Base
import Broker
import MQTT
import NodeAPI
import Simulation
import Testing

@Suite("Direct delivery of batches")
struct DirectBatchTests {
    @Test("the publishes of one read reach no log")
    func quick() {
        let pair = DirectPair()
        let (commands, direct) = (pair.commands, pair.metric(.deliveriesDirect))
        let payloads = (0..<100).map { _ in pair.publish() }
        pair.settle { pair.publisher.sending.isEmpty }
        #expect(pair.metric(.deliveriesDirect) - direct == 100)
        #expect(pair.commands == commands)
        #expect(pair.subscriber.received.suffix(100).map(\.payload) == payloads)
        #expect(pair.publisher.acknowledgedInOrder.suffix(100) == payloads[...])
    }

    @Test("only the unacknowledged rest of a batch is stored")
    func partlyAcknowledged() {
        let pair = DirectPair()
        pair.subscriber.defersAcknowledgements = true
        let payloads = (0..<10).map { _ in pair.publish() }
        pair.wait(.milliseconds(5))
        for packetID in pair.subscriber.deferredPacketIDs.prefix(4) {
            pair.subscriber.sendRaw([0x40, 2, UInt8(packetID >> 8), UInt8(packetID & 0xFF)])
        }
        pair.wait(.milliseconds(200))
        #expect(payloads.allSatisfy { pair.publisher.acknowledged[$0] == .success })
        #expect(pair.metric(.handedBackSlow) == 6)
        #expect(pair.subscriber.received.count == 50)
        pair.reconnect(to: 2)
        let again = pair.subscriber.received.filter { $0.connection == 2 }
        #expect(again.map(\.payload) == Array(payloads[4...]))
    }

    @Test("a batch that exceeds the Receive Maximum arrives once and in order")
    func receiveMaximum() {
        let pair = DirectPair(receiveMaximum: 5)
        for _ in 0..<20 { pair.publish() }
        pair.wait(.milliseconds(500))
        #expect(pair.publisher.sending.isEmpty && pair.metric(.handedBackBusy) > 0)
        pair.reconnect(to: 2)
        #expect(pair.subscriber.received.map(\.payload) == (1...60).map { "\($0)" })
    }

    @Test("a batch is stored if its subscriber's node dies")
    func nodeLost() {
        let pair = DirectPair()
        pair.subscriber.defersAcknowledgements = true
        let payloads = (0..<10).map { _ in pair.publish() }
        pair.wait(.milliseconds(5))
        pair.rig.kill(1, losesPower: true)
        pair.settle { pair.publisher.sending.isEmpty }
        #expect(pair.metric(.handedBackNodeLost) == 10)
        pair.reconnect(to: 2)
        #expect(pair.subscriber.received.filter { $0.connection == 2 }.map(\.payload) == payloads)
    }

    @Test(
        "a publisher that always has messages open goes directly to a session, but not to a group",
        arguments: [("a", true), ("$share/g/a", false)])
    func window(filter: String, goesDirectly: Bool) {
        let pair = DirectPair(filter: filter)
        pair.publish(retain: true)
        let before = pair.metric(.deliveriesDirect)
        for _ in 0..<1_000 {
            pair.publish()
            pair.wait(.milliseconds(1))
        }
        pair.wait(.milliseconds(100))
        #expect((pair.metric(.deliveriesDirect) - before > 500) == goesDirectly)
        #expect(pair.subscriber.received.map(\.payload) == (1...1_041).map { "\($0)" })
    }
}
