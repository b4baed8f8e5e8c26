import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

@Suite("Publishers and a loop that is behind with its mail")
struct MailBackpressureTests {
    private let rig: SettingRig
    private let reader: RigClient
    private let publisher: RigClient
    private let payloads = (0..<300).map { "\($0) " + String(repeating: "x", count: 1_000) }

    init() throws {
        rig = try SettingRig(workers: 2)
        reader = rig.connect("reader", to: 1)
        publisher = rig.connect("publisher")
        #expect(rig.subscribe(reader, "a") == "0x2")
        #expect(rig.publish(publisher, "a", "first") == "0x0")
    }

    private func flood() {
        rig.rig.rigWorkers[0].port.unhandledMail = WorkerLimits.loopMailWindow + 1
        for payload in payloads { publisher.publish("a", payload) }
        rig.pass(50)
    }

    @Test("the tenant that fills the mail is paused and loses nothing, and another tenant goes on")
    func paused() {
        let quietReader = rig.connect("quiet-reader", to: 1, user: "quiet/u")
        let quiet = rig.connect("quiet", user: "quiet/u")
        #expect(rig.subscribe(quietReader, "b") == "0x2")
        flood()
        let count = reader.received.count
        #expect(count > 1 && count < 150)
        for _ in 0..<3 { #expect(rig.publish(quiet, "b") == "0x0") }
        #expect(reader.received.count == count)
        rig.rig.rigWorkers[0].port.unhandledMail = 0
        #expect(rig.settle(100) { reader.received.count == 301 })
        #expect(reader.payloads == ["first"] + payloads)
    }

    @Test("publishers do not wait for a loop that has stalled")
    func stalled() {
        flood()
        #expect(reader.received.count < 150)
        rig.rig.skip(WorkerLimits.windowBlockedMax)
        #expect(rig.settle(100) { reader.received.count == 301 })
    }
}
