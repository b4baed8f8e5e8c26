import Base
import Broker
import MQTT
import Simulation
import Testing

@Suite("Members that unsubscribe while they hold messages of their group")
struct LeavingMemberTests {
    private static let filter = "$share/g/jobs"
    private let stage: RigStage
    private let leaver: RigClient
    private let publisher: RigClient

    /// The group's only member holds the messages 0 to 4, and has unsubscribed.
    init() throws {
        let stage = try RigStage()
        let leaver = stage.client("leaver", expiry: 300)
        let publisher = stage.client("publisher", to: 1)
        (self.stage, self.leaver, self.publisher) = (stage, leaver, publisher)
        leaver.defersAcknowledgements = true
        #expect(stage.subscribe(leaver, Self.filter) == [.grantedQoS2])
        publish(0..<5)
        stage.settle([leaver, publisher]) { leaver.received.count == 5 }
        let asked = leaver.unsubscribe([Self.filter])
        stage.settle([leaver]) { leaver.responses[asked] == [.success] }
        stage.pass([leaver], turns: 50)
    }

    private func publish(_ numbers: Range<Int>, qos: QoS = .atLeastOnce) {
        for number in numbers { publisher.publish("jobs", "\(number)", qos: qos) }
    }

    private func join(_ name: String) -> RigClient {
        let member = stage.client(name, to: 2, expiry: 300)
        #expect(stage.subscribe(member, Self.filter) == [.grantedQoS2])
        stage.pass([member], turns: 50)
        return member
    }

    @Test("new messages go to the other members", arguments: [QoS.atMostOnce, .atLeastOnce])
    func newMessages(qos: QoS) {
        let other = join("other")
        let all = [leaver, other, publisher]
        publish(5..<25, qos: qos)
        stage.settle(all) { other.received.count >= 20 }
        leaver.sendDeferred()
        stage.pass(all, turns: 100)
        #expect(other.payloads == (5..<25).map(String.init))
        #expect(leaver.received.count == 5)
    }

    @Test("the last member's unacknowledged messages wait for the next member")
    func lastMember() {
        leaver.sendDeferred(2)
        stage.pass([leaver], turns: 50)
        leaver.cut()
        stage.pass([leaver], turns: 50)
        #expect(join("next").payloads == ["2", "3", "4"])
    }

    @Test("the group ends with the session of a last member that did not finish")
    func sessionEnds() {
        leaver.cut()
        stage.pass([leaver], turns: 50)
        #expect(stage.drops(.groupUnavailable) == 0)
        _ = stage.client("leaver")
        stage.settle([]) { stage.drops(.groupUnavailable) == 5 }
        #expect(join("next").payloads == [])
    }

    @Test("a member that subscribes again keeps its messages, and gets new ones")
    func subscribesAgain() {
        let other = join("other")
        let all = [leaver, other, publisher]
        #expect(stage.subscribe(leaver, Self.filter) == [.grantedQoS2])
        leaver.defersAcknowledgements = false
        leaver.sendDeferred()
        stage.pass(all, turns: 50)
        publish(5..<25)
        stage.settle(all) { leaver.received.count + other.received.count >= 25 }
        stage.pass(all, turns: 50)
        #expect((leaver.payloads + other.payloads).compactMap { Int($0) }.sorted() == Array(0..<25))
        #expect(leaver.received.count > 5)
    }
}
