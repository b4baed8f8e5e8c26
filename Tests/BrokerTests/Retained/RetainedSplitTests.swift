import MQTT
import NodeAPI
import Simulation
import Testing

@Suite("Retained messages during range splits")
struct RetainedSplitTests {
    private static let topics = (100..<300).map { "kept/\($0)" }

    /// Creates a node with two retain ranges that hold `topics`.
    private func stage() throws -> RigStage {
        let stage = try RigStage(settings: ["SessionInboxSize": "40"]) { $0.rangesPerStore = 2 }
        let publisher = stage.client("publisher")
        for topic in Self.topics {
            publisher.publish(topic, "news", qos: .atLeastOnce, retain: true)
            stage.settle([publisher]) { publisher.sending.isEmpty }
        }
        return stage
    }

    /// Splits the first range. Clients read nothing in the meantime.
    private func cut(_ stage: RigStage) throws {
        let client = stage.rig.rigWorkers[0].worker.client
        let ranges = client.map[.retain]
        let first = try #require(ranges.first?.id)
        #expect(stage.rig.rigWorkers.contains { $0.worker.host.splitInMiddle(first) })
        stage.settle([]) { client.map[.retain].count > ranges.count }
    }

    @Test("a subscriber on any worker gets each retained message once", arguments: 0..<3)
    func replay(worker: Int) throws {
        let stage = try stage()
        let subscriber = stage.client("subscriber", to: worker) { $0.properties.receiveMaximum = 1 }
        _ = subscriber.subscribe(["kept/#"], qos: .atLeastOnce)
        for count in [5, 25] {
            stage.settle([subscriber]) { subscriber.received.count >= count }
            try cut(stage)
        }
        stage.settle([subscriber]) { subscriber.received.count >= Self.topics.count }
        stage.pass([subscriber], turns: 200)
        #expect(subscriber.received.map(\.topic).sorted() == Self.topics)
    }

    @Test("a listing contains each retained message once")
    func list() throws {
        let stage = try stage()
        let admin = RigAdminClient(stage.rig)
        var list = AdminList(tenant: .standard)
        list.pattern = Array("kept/#".utf8)
        list.limit = 10
        var listed: [String] = []
        for number in 0..<100 {
            guard let page = admin.fetch({ $0.retainedTopics(list, $1) }) else { break }
            listed += page.items.map { String(decoding: $0, as: UTF8.self) }
            if page.cursor.isEmpty { break }
            list.cursor = page.cursor
            if number < 2 { try cut(stage) }
        }
        #expect(listed.sorted() == Self.topics)
        list.cursor.removeLast()
        #expect(admin.call { $0.retainedTopics(list, $1) } == .refused(.malformed))
    }
}
