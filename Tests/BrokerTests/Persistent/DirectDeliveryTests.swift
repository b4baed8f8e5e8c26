import Base
import Broker
import MQTT
import NodeAPI
import Policy
import Simulation
import Testing

@Suite("Direct delivery")
struct DirectDeliveryTests {
    private static let filters = ["a", "$share/g/a", "$oshare/g/a"]

    @Test("a quick subscriber's messages reach no log", arguments: filters)
    func quick(filter: String) {
        let pair = DirectPair(filter: filter)
        let (commands, direct) = (pair.commands, pair.metric(.deliveriesDirect))
        pair.send(20)
        #expect(pair.metric(.deliveriesDirect) - direct == 20)
        #expect(pair.commands == commands)
        #expect(pair.subscriber.received.map(\.payload) == (1...60).map { "\($0)" })
    }

    @Test("with the option off, every message is stored")
    func disabled() {
        let pair = DirectPair { $0.direct.isEnabled = false }
        #expect(pair.metric(.deliveriesDirect) == 0)
        #expect(pair.subscriber.received.count == 40)
    }

    @Test("a late PUBACK removes the stored copy, which is not sent again", arguments: filters)
    func late(filter: String) {
        let pair = DirectPair(filter: filter)
        pair.subscriber.defersAcknowledgements = true
        let payload = pair.publish()
        pair.wait(.milliseconds(200))
        #expect(pair.publisher.sending.isEmpty)
        #expect(pair.metric(.handedBackSlow) == 1)
        pair.subscriber.sendDeferred()
        pair.wait(.seconds(1))
        pair.reconnect(to: 2)
        #expect(pair.copies(of: payload).count == 1)
    }

    @Test("a message without a PUBACK outlives its connection", arguments: filters, [5, 200])
    func unacknowledged(filter: String, milliseconds: Int) {
        let pair = DirectPair(filter: filter)
        pair.subscriber.defersAcknowledgements = true
        let payload = pair.publish()
        pair.wait(.milliseconds(milliseconds))
        pair.reconnect(to: 2)
        #expect(pair.publisher.acknowledged[payload] == .success)
        #expect(pair.copies(of: payload).map(\.connection) == [1, 2])
    }

    @Test("the next connection gets an open message with DUP and the same packet ID")
    func packetID() {
        let pair = DirectPair()
        pair.subscriber.defersAcknowledgements = true
        let payload = pair.publish()
        pair.wait(.milliseconds(5))
        let first = pair.subscriber.deferredPacketIDs
        pair.subscriber.cut()
        pair.subscriber.connect(to: 2, cleanStart: false, expirySeconds: 600)
        pair.wait(.seconds(1))
        #expect(pair.copies(of: payload).map(\.isDuplicate) == [false, true])
        #expect(first.count == 1 && pair.subscriber.deferredPacketIDs == first)
        pair.subscriber.sendDeferred()
        pair.wait(.seconds(1))
        pair.reconnect(to: 1)
        #expect(pair.copies(of: payload).count == 2)
    }

    @Test("a message is stored if its subscriber's node dies", arguments: filters)
    func nodeLost(filter: String) {
        let pair = DirectPair(filter: filter)
        pair.subscriber.defersAcknowledgements = true
        let payload = pair.publish()
        pair.wait(.milliseconds(5))
        pair.rig.kill(1, losesPower: true)
        pair.settle { pair.publisher.sending.isEmpty }
        #expect(pair.metric(.handedBackNodeLost) == 1)
        pair.reconnect(to: 2)
        #expect(pair.copies(of: payload).count == 2)
    }

    @Test(
        "a node that was declared dead does not send both a message and its copy",
        arguments: filters)
    func declaredDead(filter: String) {
        let pair = DirectPair(filter: filter)
        pair.subscriber.defersAcknowledgements = true
        let payload = pair.publish()
        pair.wait(.milliseconds(5))
        // It hangs, and then reads what the others have sent it before they knew.
        pair.rig.paused = [1]
        pair.settle { pair.publisher.sending.isEmpty }
        pair.rig.paused = []
        pair.wait(.milliseconds(300))
        #expect(pair.metric(.handedBackNodeLost) == 1 && pair.copies(of: payload).count == 1)
        pair.reconnect(to: 2)
        #expect(pair.copies(of: payload).count == 2)
    }

    @Test("a retained message waits for the direct one before it", arguments: filters)
    func order(filter: String) {
        let pair = DirectPair(filter: filter)
        pair.subscriber.defersAcknowledgements = true
        let payloads = [pair.publish(), pair.publish(retain: true), pair.publish()]
        pair.wait(.milliseconds(300))
        pair.reconnect(to: 2)
        #expect(pair.subscriber.received.filter { $0.connection == 2 }.map(\.payload) == payloads)
    }

    @Test("a will follows a direct message that is handed back")
    func will() {
        let pair = DirectPair { $0.direct.deadline = .milliseconds(200) }
        pair.publisher.cut()
        pair.publisher.connect(to: 0) {
            $0.will = WillMessage(
                topic: Array("a".utf8), payload: Array("will".utf8), qos: .atLeastOnce,
                retain: false)
        }
        pair.settle { pair.publisher.isConnected }
        pair.send(10)
        pair.subscriber.defersAcknowledgements = true
        let payload = pair.publish()
        pair.wait(.milliseconds(3))
        pair.publisher.cut()
        pair.wait(.milliseconds(600))
        #expect(pair.metric(.handedBackSlow) == 1)
        pair.reconnect(to: 2)
        let again = pair.subscriber.received.filter { $0.connection == 2 }
        #expect(again.map(\.payload) == [payload, "will"])
    }

    @Test("a group outlasts the open message of a last member that unsubscribes and fails")
    func unsubscribe() {
        let pair = DirectPair(filter: "$share/g/a") { $0.direct.deadline = .milliseconds(200) }
        pair.subscriber.defersAcknowledgements = true
        let payload = pair.publish()
        pair.wait(.milliseconds(4))
        _ = pair.subscriber.unsubscribe(["$share/g/a"])
        pair.wait(.milliseconds(600))
        #expect(pair.publisher.acknowledged[payload] == .success)
        pair.subscriber.cut()
        pair.wait(.milliseconds(300))
        pair.reconnect(to: 2)
        _ = pair.subscriber.subscribe(["$share/g/a"])
        pair.wait(.seconds(1))
        #expect(pair.copies(of: payload).count == 2)
    }

    @Test("a subscriber that is always slow gets its messages from the queue again")
    func slow() {
        let pair = DirectPair()
        pair.subscriber.defersAcknowledgements = true
        for _ in 0..<30 {
            pair.publish()
            pair.wait(.milliseconds(15))
            pair.subscriber.sendDeferred()
            pair.wait(.milliseconds(200))
        }
        #expect(pair.metric(.handedBackSlow) > 0)
        #expect(pair.subscriber.received.map(\.payload) == (1...70).map { "\($0)" })
    }

    @Test("a busy subscriber's input is deferred only while nobody waits for it")
    func deferral() {
        let pair = DirectPair()
        let fleet = (0..<400).map { RigClient(pair.rig, "device\($0)") }
        let port = pair.rig.rigWorkers[1].port
        func wait(_ span: Duration) {
            let end = pair.rig.now + span
            _ = pair.rig.settle(fleet + [pair.subscriber], 40_000) { pair.rig.now >= end }
        }
        func report(rounds: Int, each: () -> Void = {}) {
            for _ in 0..<rounds * 8 {
                for device in fleet[next..<next + 50] {
                    device.publish("a", "x", qos: .atLeastOnce)
                }
                next = (next + 50) % fleet.count
                each()
                wait(.milliseconds(8))
            }
        }
        var next = 0
        for device in fleet { device.connect(to: 1) }
        wait(.seconds(1))
        // A longer step would leave some periods with too few messages.
        pair.rig.idleStepMax = .milliseconds(1)
        report(rounds: 5)
        #expect(port.deferred.count == 1)
        report(rounds: 3) { pair.subscriber.publish("b", "command", qos: .atMostOnce) }
        #expect(port.deferred.isEmpty)
        report(rounds: 3)
        #expect(port.deferred.count == 1)
        wait(.milliseconds(200))
        #expect(port.deferred.isEmpty)
    }

    @Test("a publisher that awaits each PUBACK does not wait for a subscriber that often pauses")
    func uneven() {
        let pair = DirectPair { $0.direct.deadline = .seconds(1) }
        var waits = 0
        for number in 0..<200 {
            pair.subscriber.defersAcknowledgements = number % 5 == 4
            pair.publish()
            let end = pair.rig.now + .milliseconds(400)
            pair.settle { pair.publisher.sending.isEmpty || pair.rig.now >= end }
            if !pair.publisher.sending.isEmpty { waits += 1 }
            pair.subscriber.sendDeferred()
            pair.settle { pair.publisher.sending.isEmpty }
        }
        #expect((1...10).contains(waits))
    }

    @Test("a publisher that awaits each PUBACK goes directly too")
    func lockStep() {
        let pair = DirectPair()
        pair.publish(retain: true)
        pair.settle { pair.publisher.sending.isEmpty }
        let before = pair.metric(.deliveriesDirect)
        for _ in 0..<100 {
            pair.publish()
            pair.settle { pair.publisher.sending.isEmpty }
        }
        #expect(pair.metric(.deliveriesDirect) - before >= 80)
    }

    @Test("a publisher that takes turns among twenty queues goes directly to all of them")
    func queuesInTurn() {
        let pair = DirectPair()
        let readers = (0..<20).map { RigClient(pair.rig, "reader\($0)") }
        func settle(_ condition: () -> Bool) {
            let isSettled = pair.rig.settle(readers + [pair.publisher], 40_000, until: condition)
            #expect(isSettled)
        }
        for (number, reader) in readers.enumerated() {
            reader.connect(to: 1, cleanStart: false, expirySeconds: 600)
            settle { reader.isConnected }
            let asked = reader.subscribe(["b/\(number)"])
            settle { reader.responses[asked] != nil }
        }
        func send(rounds: Int) {
            for number in 0..<rounds * readers.count {
                pair.publisher.publish("b/\(number % readers.count)", "x", qos: .atLeastOnce)
                settle { pair.publisher.sending.isEmpty }
            }
        }
        send(rounds: 25)
        let before = pair.metric(.deliveriesDirect)
        send(rounds: 10)
        #expect(pair.metric(.deliveriesDirect) - before >= 160)
    }

    @Test(
        "a subscriber that leaves with its PUBACK does not get the message again",
        arguments: filters)
    func leavesWithPuback(filter: String) {
        let pair = DirectPair(filter: filter)
        pair.subscriber.defersAcknowledgements = true
        let payload = pair.publish()
        pair.settle { !pair.subscriber.deferredPacketIDs.isEmpty }
        pair.subscriber.sendDeferred()
        pair.subscriber.leave()
        pair.wait(.milliseconds(200))
        pair.reconnect(to: 2)
        #expect(pair.publisher.acknowledged[payload] == .success)
        #expect(pair.copies(of: payload).count == 1)
    }
}
