import Base
import Broker
import MQTT
import NodeSetup
import Simulation
import Testing

@Suite("Members of shared groups that may not read a message")
struct DeniedMemberTests {
    private let authoriser: FileAuthoriser
    private let stage: RigStage

    init() throws {
        authoriser = FileAuthoriser(try RigStage.table("default allow\n"))
        stage = try RigStage(authoriser, seed: 41) { $0.versions = [.supported] }
    }

    private func member(
        _ name: String, _ share: String = "$share", to worker: Int = 1, expiry: UInt32 = 0
    ) -> RigClient {
        let client = stage.client(name, to: worker, user: name, expiry: expiry)
        #expect(stage.subscribe(client, share + "/g/jobs/#") == [.grantedQoS2])
        return client
    }

    private func setRules(_ rules: String) throws {
        authoriser.reload(try RigStage.table(rules + "\ndefault allow\n"))
        stage.pass([])
    }

    /// Publishes four messages from each of eight publishers, so that an ordered group chooses
    /// every member. Returns the payloads, sorted.
    private func publish(_ qos: QoS, topics: [String] = ["jobs/a", "jobs/b"]) -> [String] {
        let publishers = (0..<8).map { stage.client("publisher-\($0)", to: $0 % 3) }
        for number in 0..<32 {
            publishers[number / 4].publish(topics[number % topics.count], "\(number)", qos: qos)
        }
        stage.settle(publishers) { publishers.allSatisfy(\.sending.isEmpty) }
        return (0..<32).map(String.init).sorted()
    }

    private static let groups: [(share: String, expiry: UInt32)] = [
        ("$share", 0), ("$share", 600), ("$oshare", 0), ("$oshare", 600),
    ]
    private static let denials: [(filter: String, qos: QoS)] = [
        ("jobs/#", .atMostOnce), ("jobs/#", .atLeastOnce), ("jobs/#", .exactlyOnce),
        ("jobs/a", .atMostOnce), ("jobs/a", .atLeastOnce), ("jobs/a", .exactlyOnce),
    ]

    @Test("every message goes to a member that may read it", arguments: groups, denials)
    func skipped(group: (share: String, expiry: UInt32), denial: (filter: String, qos: QoS)) throws
    {
        let kept = member("kept", group.share, to: 2, expiry: group.expiry)
        let denied = member("denied", group.share, expiry: group.expiry)
        let all = [kept, denied]
        try setRules("deny subscribe \(denial.filter) user=denied")
        let sent = publish(denial.qos)
        stage.settle(all) { all.flatMap(\.received).count >= sent.count }
        stage.pass(all)
        #expect(all.flatMap(\.received).map(\.payload).sorted() == sent)
        #expect(denied.received.allSatisfy { denial.filter == "jobs/a" && $0.topic == "jobs/b" })
        #expect(stage.drops(.noSubPermission) == 0)
        #expect(all.flatMap(\.complaints) == [])
    }

    @Test(
        "messages wait while the only member is revoked, and arrive when its permission returns",
        arguments: ["$share", "$oshare"], [0, 600] as [UInt32])
    func waits(share: String, expiry: UInt32) throws {
        let only = member("only", share, expiry: expiry)
        try setRules("deny subscribe jobs/#")
        let sent = publish(.atLeastOnce)
        stage.pass([only], turns: 200)
        func pushes() -> UInt64 {
            stage.rig.rigWorkers.reduce(0) { $0 + $1.worker.metrics[.groupPushes] }
        }
        let before = pushes()
        stage.rig.skip(WorkerLimits.groupCreditInterval)
        stage.pass([only], turns: 50)
        #expect(pushes() == before && only.received.isEmpty)
        try setRules("")
        stage.rig.skip(WorkerLimits.groupCreditInterval)
        stage.settle([only]) { only.received.count >= sent.count }
        #expect(only.received.map(\.payload).sorted() == sent)
        #expect(stage.drops(.noSubPermission) == 0)
    }

    @Test(
        "a topic that no member may read is dropped and counted, and the others are delivered",
        arguments: [QoS.atMostOnce, .atLeastOnce, .exactlyOnce], [0, 600] as [UInt32])
    func unreadable(qos: QoS, expiry: UInt32) throws {
        let all = [member("first", expiry: expiry), member("second", to: 2, expiry: expiry)]
        try setRules("deny subscribe jobs/a")
        _ = publish(qos)
        stage.settle(all) {
            all.flatMap(\.received).count >= 16 && stage.drops(.noSubPermission) >= 16
        }
        stage.pass(all, turns: 50)
        #expect(all.flatMap(\.received).map(\.topic) == Array(repeating: "jobs/b", count: 16))
        #expect(stage.drops(.noSubPermission) == 16)
    }
}
