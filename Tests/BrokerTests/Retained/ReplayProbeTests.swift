import Base
import Broker
import KV
import MQTT
import NodeAPI
import Policy
import Retain
import Simulation
import Testing

@Suite("Retained messages for a SUBSCRIBE with many exact filters")
struct ReplayProbeTests {
    private static let filters = (100..<300).map { "kept/\($0)" }
    private static let topics = stride(from: 100, to: 300, by: 10).map { "kept/\($0)" }

    /// A node whose one retain range holds `topics`.
    private func stage(_ version: ClusterVersion = .confinement) throws -> RigStage {
        let stage = try RigStage {
            $0.rangesPerStore = 1
            // A node without a disk starts at its newest version.
            $0.hasDisk = version != .confinement
            $0.versions = [VersionRange(oldest: version, newest: version)]
        }
        let publisher = stage.client("publisher")
        for topic in Self.topics { publisher.publish(topic, "n", qos: .atLeastOnce, retain: true) }
        stage.settle([publisher]) { publisher.sending.isEmpty }
        return stage
    }

    private func queries(_ stage: RigStage) -> Int {
        var count = 0
        for one in stage.rig.rigWorkers {
            one.worker.host.forEachMachine {
                count += Int(($1 as? RetainMachine)?.metrics.queries ?? 0)
            }
        }
        return count
    }

    /// A worker that has to query the range.
    private func remoteWorker(_ stage: RigStage) throws -> Int {
        try #require(stage.rig.rigWorkers.firstIndex { !$0.worker.host.isLeading(.retain, at: []) })
    }

    /// Subscribes, and stops in the turn that has sent the SUBACK and the probe.
    private func subscribe(_ client: RigClient, _ filters: [String], _ stage: RigStage) {
        let packetID = client.subscribe(filters, qos: .atLeastOnce)
        stage.settle([client]) { client.responses[packetID] != nil }
    }

    private func expect(_ topics: [String], at client: RigClient, _ stage: RigStage) {
        stage.pass([client], turns: 300)
        #expect(client.received.map(\.topic).sorted() == topics)
        #expect(stage.rig.rigWorkers.allSatisfy { $0.worker.load.operations == 0 })
    }

    @Test(
        "only topics with a message are queried singly, from version 10 on",
        arguments: [(ClusterVersion.confinement, 21...21), (.purges, 200...Int.max)])
    func fewQueries(version: ClusterVersion, counts: ClosedRange<Int>) throws {
        let stage = try stage(version)
        let client = stage.client("subscriber", to: try remoteWorker(stage))
        subscribe(client, Self.filters + [Self.topics[0]], stage)
        expect(Self.topics, at: client, stage)
        #expect(counts.contains(queries(stage)))
        let matches = stage.rig.rigWorkers.map {
            Int($0.worker.eventTotals.value(.retainMsgMatched, of: .standard))
        }
        #expect(matches.reduce(0, +) == Self.filters.count)
        #expect(stage.subscribe(client, "next") == [.granted(.exactlyOnce)])
    }

    @Test("a range on the client's own worker needs no query")
    func ownWorker() throws {
        let stage = try stage()
        let home = stage.rig.rigWorkers.firstIndex { $0.worker.host.isLeading(.retain, at: []) }
        let client = stage.client("subscriber", to: try #require(home))
        subscribe(client, Self.filters, stage)
        expect(Self.topics, at: client, stage)
        #expect(queries(stage) == 0)
    }

    @Test("wildcard filters in the same packet are replayed too")
    func wildcard() throws {
        let stage = try stage()
        let client = stage.client("subscriber", to: try remoteWorker(stage))
        subscribe(client, (0..<20).map { "none/\($0)" } + ["kept/+"], stage)
        expect(Self.topics, at: client, stage)
    }

    @Test("no message is missed if the range splits meanwhile", arguments: 0..<8)
    func split(delay: Int) throws {
        let stage = try stage()
        let client = stage.client("subscriber", to: try remoteWorker(stage))
        _ = client.subscribe(Self.filters, qos: .atLeastOnce)
        stage.pass([client], turns: delay)
        let range = stage.rig.rigWorkers[0].worker.client.map[.retain][0].id
        #expect(stage.rig.rigWorkers.contains { $0.worker.host.splitInMiddle(range) })
        expect(Self.topics, at: client, stage)
    }

    @Test("a response about a shorter range rules out no topic")
    func shorterRange() {
        let response: [UInt8] = [1, 3, 0, 0, 0, 1, 0x80, 0, 1]
        response.withRawSpan {
            let (same, longer) = (
                RetainProbe.candidates(among: [4, 7], rangeEnd: [0x80], in: $0),
                RetainProbe.candidates(among: [4, 7], rangeEnd: nil, in: $0)
            )
            #expect(same == [7] && longer == [4, 7])
        }
    }

    @Test("a persistent session gets the messages if its connection ends during the probe")
    func connectionEnds() throws {
        let stage = try stage()
        let worker = try remoteWorker(stage)
        let client = stage.client("subscriber", to: worker, expiry: 600)
        subscribe(client, Self.filters, stage)
        stage.rig.isolated = [worker]
        client.cut()
        stage.pass([client], turns: 5)
        stage.rig.isolated = []
        stage.pass([client], turns: 100)
        stage.connect(client, to: worker, expiry: 600, cleanStart: false)
        expect(Self.topics, at: client, stage)
    }

    @Test("a filter that an operator removes during the probe gets no message")
    func cancelled() throws {
        let stage = try stage()
        let worker = try remoteWorker(stage)
        let client = stage.client("subscriber", to: worker)
        let admin = RigAdminClient(stage.rig)
        let name = AdminSessionName(tenant: .standard, clientID: Array("subscriber".utf8))
        let token = try #require(admin.fetch { $0.session(name, $1) }?.owner?.token)
        let connection = AdminConnectionName(session: name, token: token)
        subscribe(client, Self.filters, stage)
        stage.rig.isolated = [worker]
        _ = admin.post(
            .unsubscribeConnection(connection, filter: Array(Self.topics[0].utf8)), to: worker)
        stage.pass([client], turns: 5)
        stage.rig.isolated = []
        expect(Array(Self.topics.dropFirst()), at: client, stage)
    }
}
