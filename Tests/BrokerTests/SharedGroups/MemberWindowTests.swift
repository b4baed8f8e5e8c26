import Base
import Broker
import MQTT
import Simulation
import Testing

@Suite("The window of a clean member of an undeclared group")
struct MemberWindowTests {
    private static let filter = "$share/g/jobs"
    private let stage: RigStage
    private let publisher: RigClient

    init() throws {
        let stage = try RigStage()
        (self.stage, publisher) = (stage, stage.client("publisher"))
    }

    private func join(
        _ name: String, to worker: Int = 0, _ change: (inout ConnectPacket) -> Void = { _ in }
    ) -> RigClient {
        let member = RigClient(stage.rig, name)
        member.connect(to: worker, change: change)
        stage.settle([member]) { member.isConnected }
        #expect(stage.subscribe(member, Self.filter) == [.grantedQoS2])
        member.defersAcknowledgements = true
        return member
    }

    private func publish(_ count: Int, to member: RigClient) {
        for start in stride(from: 0, to: count, by: 50) {
            for number in start..<start + 50 {
                publisher.publish("jobs", "\(number)", qos: .atLeastOnce)
            }
            stage.settle([member, publisher]) { publisher.sending.isEmpty }
        }
        stage.pass([member], turns: 50)
    }

    @Test("a new member gets the burst that a slow member has not begun", arguments: [0, 1])
    func burst(worker: Int) {
        let slow = join("slow", to: worker)
        publish(600, to: slow)
        // A window of direct messages, a window of leases, and what was in the mail.
        #expect(slow.received.count <= 2 * WorkerLimits.groupCreditMessages + 50)
        let added = join("added", to: 2)
        added.defersAcknowledgements = false
        added.sendDeferred()
        stage.settle([slow, added]) { slow.received.count + added.received.count == 600 }
        #expect(Set(slow.payloads + added.payloads).count == 600)
    }

    @Test("a member that sets a Receive Maximum gets that many messages")
    func receiveMaximum() {
        let member = join("member") { $0.properties.receiveMaximum = 500 }
        publish(600, to: member)
        #expect(member.received.count == 500)
    }

    @Test("each round trip of a distant member carries at least twice as many messages")
    func distant() {
        let member = join("member")
        publish(3_000, to: member)
        var rounds: [Int] = []
        while member.received.count < 3_000, rounds.count < 10 {
            let before = member.received.count
            member.sendDeferred()
            stage.pass([member], turns: 200)
            rounds.append(member.received.count - before)
        }
        #expect(rounds.count <= 4, "\(rounds)")
        #expect(member.payloads == (0..<3_000).map(String.init))
    }

    @Test(
        "a member that acknowledges only full batches gets them, also after a silence",
        arguments: [false, true])
    func batches(hasAcknowledged: Bool) {
        let member = join("member")
        if hasAcknowledged {
            publisher.publish("jobs", "single", qos: .atLeastOnce)
            stage.settle([member, publisher]) { member.received.count == 1 }
            member.sendDeferred()
            stage.pass([member], turns: 50)
        }
        publish(2_000, to: member)
        func wait(timers: Int) {
            for _ in 0..<timers {
                stage.rig.skip(WorkerLimits.groupCreditInterval)
                stage.pass([member, publisher], turns: 100)
            }
        }
        wait(timers: hasAcknowledged ? 8 : 7)
        #expect((1_000..<1_200).contains(member.received.count))
        member.sendDeferred(1_000)
        wait(timers: 3)
        #expect(member.received.count == (hasAcknowledged ? 2_001 : 2_000))
    }

    @Test("a member that flushes at intervals has room for a full batch after its first flush")
    func intervals() {
        let member = join("member")
        publish(2_000, to: member)
        stage.rig.skip(WorkerLimits.groupCreditInterval)
        stage.pass([member, publisher], turns: 100)
        let first = member.received.count
        member.sendDeferred()
        stage.pass([member, publisher], turns: 200)
        #expect(first < 200 && member.received.count >= first + 1_000)
    }

    @Test("the next member gets the burst that the window has kept from the last one")
    func successor() {
        let last = join("last")
        publish(600, to: last)
        _ = last.unsubscribe([Self.filter])
        stage.pass([last], turns: 100)
        last.defersAcknowledgements = false
        last.sendDeferred()
        stage.pass([last], turns: 300)
        #expect(last.received.count < 600)
        last.leave()
        let next = join("next", to: 1)
        next.defersAcknowledgements = false
        next.sendDeferred()
        stage.settle([next]) { last.received.count + next.received.count == 600 }
        #expect(Set(last.payloads + next.payloads).count == 600)
    }

    @Test("a publisher that never rests returns to direct delivery after a burst")
    func busyPublisher() {
        let member = join("member")
        var sent = 0
        func run(for span: Duration) {
            let end = stage.rig.now + span
            while stage.rig.now < end {
                if publisher.sending.count < 100 {
                    publisher.publish("jobs", "\(sent)", qos: .atLeastOnce)
                    sent += 1
                }
                stage.pass([member, publisher], turns: 1)
                if member.received.count > 100 { member.sendDeferred() }
            }
        }
        func leased() -> UInt64 { stage.rig.rigWorkers[0].worker.metrics[.groupPushes] }
        run(for: .seconds(4))
        let before = leased()
        run(for: .milliseconds(500))
        #expect(before > 0 && leased() == before)
        stage.settle([member, publisher]) { member.received.count == sent }
        #expect(member.payloads == (0..<sent).map(String.init))
    }
}
