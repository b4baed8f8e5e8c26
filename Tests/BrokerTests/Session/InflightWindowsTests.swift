import Base
import Broker
import MQTT
import TestKit
import Testing

@Suite("In-flight windows of one session")
struct InflightWindowsTests {
    private func machine(
        _ version: ProtocolVersion = .v5, isStored: Bool = false, receiveMaximum: UInt16 = 10
    ) -> InflightWindows {
        InflightWindows(
            version: version, isStored: isStored, receiveMaximum: receiveMaximum)
    }

    @Test("a QoS 2 publish is published once, however often it is repeated [MQTT-4.3.3-10]")
    func repeats() {
        var machine = machine()
        func publish() -> InflightWindows.PublishVerdict {
            machine.receivePublish(packetID: 5, qos: .exactlyOnce, limit: 10)
        }
        #expect(publish() == .publish(serial: 0, isLast: false))
        #expect(publish() == .ignoreRepeat)
        machine.completeInbound(0, .success)
        #expect(publish() == .ignoreRepeat)
        same(machine.nextAcknowledgement()?.packetID, 5)
        #expect(publish() == .respondToRepeat)
        same(machine.releaseInbound(5), true)
        same(machine.releaseInbound(5), false)
        #expect(publish() == .publish(serial: 1, isLast: false))
    }

    @Test("the packet ID of a rejected QoS 2 publish can be reused")
    func refusedQoS2() {
        var machine = machine()
        _ = machine.receivePublish(packetID: 5, qos: .exactlyOnce, limit: 10)
        machine.completeInbound(0, .quotaExceeded)
        same(machine.nextAcknowledgement()?.reasonCode, .quotaExceeded)
        same(machine.releaseInbound(5), false)
        let again = machine.receivePublish(packetID: 5, qos: .exactlyOnce, limit: 10)
        #expect(again == .publish(serial: 1, isLast: false))
    }

    @Test("a 5.0 client that exceeds the receive maximum is rejected [MQTT-3.3.4-7]")
    func receiveMaximum() {
        var machine = machine()
        for id in 1...3 as ClosedRange<UInt16> {
            let qos: QoS = id == 2 ? .exactlyOnce : .atLeastOnce
            let verdict = machine.receivePublish(packetID: id, qos: qos, limit: 3)
            #expect(verdict == .publish(serial: UInt32(id - 1), isLast: false))
        }
        let fourth = machine.receivePublish(packetID: 4, qos: .atLeastOnce, limit: 3)
        #expect(fourth == .exceedsReceiveMaximum)
        // A duplicate does not count towards the limit.
        let again = machine.receivePublish(packetID: 2, qos: .exactlyOnce, limit: 3)
        #expect(again == .ignoreRepeat)
        machine.completeInbound(0, .success)
        _ = machine.nextAcknowledgement()
        let fifth = machine.receivePublish(packetID: 4, qos: .atLeastOnce, limit: 3)
        #expect(fifth == .publish(serial: 3, isLast: false))
    }

    @Test("reading from a 3.x client, which cannot know the limit, pauses when the window is full")
    func holdsBack() {
        var machine = machine(.v311)
        var verdicts: [InflightWindows.PublishVerdict] = []
        for id in 1...3 as ClosedRange<UInt16> {
            verdicts.append(machine.receivePublish(packetID: id, qos: .atLeastOnce, limit: 2))
        }
        #expect(
            verdicts == [
                .publish(serial: 0, isLast: false), .publish(serial: 1, isLast: true),
                .publish(serial: 2, isLast: true),
            ])
    }

    @Test(
        "a QoS 2 delivery completes when PUBREC is repeated at each step", arguments: [true, false])
    func qos2Out(isStored: Bool) {
        var machine = machine(isStored: isStored)
        let id = machine.openOutbound(.exactlyOnce)
        let received: InflightWindows.AckVerdict =
            isStored ? .commitReceived(sequence: 1) : .release(sequence: 1)
        same(machine.receivePubcomp(packetID: id), .wrongKind)
        same(machine.receivePuback(packetID: id, reasonCode: .success), .wrongKind)
        same(machine.receivePubrec(packetID: id, reasonCode: .success), received)
        if isStored {
            same(machine.receivePubrec(packetID: id, reasonCode: .success), .ignore)
            same(machine.receivePubcomp(packetID: id), .wrongKind)
            same(machine.completeReceived(1), true)
            same(!machine.completeReceived(1), true)
        }
        same(machine.receivePubrec(packetID: id, reasonCode: .success), .release(sequence: 1))
        same(machine.receivePubcomp(packetID: id), .finished(sequence: 1, refused: false))
        same(machine.receivePubcomp(packetID: id), .ignore)
        same(machine.receivePubrec(packetID: id, reasonCode: .success), .releaseUnknown)
        same(machine.outbound.inFlight, 0)
    }

    @Test("PUBACK and PUBREC of 0x80 or above end the exchange [MQTT-4.4.0-2]")
    func refusedByClient() {
        var machine = machine()
        let first = machine.openOutbound(.atLeastOnce)
        let second = machine.openOutbound(.exactlyOnce)
        same(
            machine.receivePuback(packetID: first, reasonCode: .quotaExceeded),
            .finished(sequence: 1, refused: true))
        same(
            machine.receivePubrec(packetID: second, reasonCode: .quotaExceeded),
            .finished(sequence: 2, refused: true))
        same(machine.outbound.inFlight, 0)
    }

    @Test("no more messages are in flight than the client's receive maximum [MQTT-3.3.4-9]")
    func sendQuota() {
        var machine = machine(receiveMaximum: 2)
        let first = machine.openOutbound(.atLeastOnce)
        _ = machine.openOutbound(.exactlyOnce)
        same(!machine.hasSendQuota, true)
        _ = machine.receivePuback(packetID: first, reasonCode: .success)
        same(machine.hasSendQuota, true)
    }

    @Test("a packet ID that is in flight with the other QoS is reported as in use")
    func identifierInUse() {
        var machine = machine()
        _ = machine.receivePublish(packetID: 5, qos: .exactlyOnce, limit: 10)
        _ = machine.receivePublish(packetID: 6, qos: .atLeastOnce, limit: 10)
        same(
            machine.receivePublish(packetID: 5, qos: .atLeastOnce, limit: 10),
            .identifierInUse(serial: 2))
        same(
            machine.receivePublish(packetID: 6, qos: .exactlyOnce, limit: 10),
            .identifierInUse(serial: 3))
        same(machine.inbound.isOpen(5) && machine.inbound.isOpen(6), true)
        same(machine.inbound.isOpen(7), false)
    }

    @Test("a publish with an unreleased packet ID of a resumed session is a duplicate")
    func restore() {
        var machine = machine(isStored: true)
        machine.restoreInbound(unreleased: 77)
        let verdict = machine.receivePublish(packetID: 77, qos: .exactlyOnce, limit: 10)
        #expect(verdict == .respondToRepeat)
        same(machine.releaseInbound(77), true)
    }

    @Test(
        "the window stays within its limit under acknowledgements in any order and number",
        arguments: Seed.series(4))
    func anyAcknowledgement(seed: Seed) {
        var random = seed.random()
        var machine = machine(isStored: random.chance(percent: 50))
        for _ in 0..<5_000 {
            let id = UInt16(random.below(30))
            let code: ReasonCode = random.chance(percent: 10) ? .unspecifiedError : .success
            switch random.below(6) {
            case 0:
                if machine.hasSendQuota {
                    _ = machine.openOutbound(
                        random.chance(percent: 50) ? .atLeastOnce : .exactlyOnce)
                }
            case 1: _ = machine.receivePuback(packetID: id, reasonCode: code)
            case 2: _ = machine.receivePubrec(packetID: id, reasonCode: code)
            case 3: _ = machine.receivePubcomp(packetID: id)
            case 4: _ = machine.completeReceived(UInt64(random.below(200)))
            default: _ = machine.releaseInbound(id)
            }
            same(machine.outbound.inFlight <= 10, true)
        }
    }
}
