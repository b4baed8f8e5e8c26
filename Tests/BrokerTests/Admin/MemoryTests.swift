import Base
import Broker
import EventLoops
import Inbox
import MQTT
import NodeAPI
import Simulation
import Testing

@Suite("Memory of an idle connection")
struct MemoryTests {
    /// One component of the memory cost of a connection, with its size limit.
    struct Part: CustomTestStringConvertible, Sendable {
        var name: String
        var bytes: Int
        var ceiling: Int
        var testDescription: String { name }
    }

    static let parts = [
        Part(name: "Session", bytes: IdleSizes.session - MemoryLayout<Traffic>.size, ceiling: 264),
        Part(name: "Session.traffic", bytes: MemoryLayout<Traffic>.size, ceiling: 32),
        Part(name: "SessionMachine", bytes: IdleSizes.sessionMachine, ceiling: 120),
        Part(name: "ConnectionRecord", bytes: EventLoop.recordSize, ceiling: 72),
        Part(name: "a timer", bytes: TimerWheel.nodeBytes, ceiling: 32),
        Part(name: "an owner", bytes: InboxMachine.ownerCellBytes, ceiling: 32),
        Part(name: "an inbox record", bytes: InboxMachine.connectedSessionBytes, ceiling: 192),
    ]

    @Test("each per-connection structure stays within its size limit", arguments: parts)
    func layout(part: Part) {
        #expect(
            part.bytes <= part.ceiling,
            """
            each of a million idle connections pays for it: put the new field where padding is, or \
            into SessionColdState if few sessions need it, or raise the ceiling and the table in \
            Docs/Compare/RESULTS.md with it
            """)
    }

    /// Returns the bytes used per memory metric, summed over all workers.
    private func memory(_ admin: RigAdminClient, workers: Int) -> [MetricID: Int] {
        var sums: [MetricID: Int] = [:]
        for worker in 0..<workers {
            guard case .snapshot(let snapshot) = admin.ask(.snapshot, worker: worker) else {
                Issue.record("worker \(worker) returned no metrics")
                continue
            }
            for row in MetricTable.memoryRows {
                sums[row.metric, default: 0] += Int(snapshot[row.metric])
            }
        }
        return sums
    }

    @Test("a persistent session frees what only CONNECT needs, and DISCONNECT can still end it")
    func persistent() throws {
        let stage = try RigStage(workers: 1)
        let client = RigClient(stage.rig, "pump-7")
        client.connect(to: 0, cleanStart: false, expirySeconds: 3_600)
        stage.settle([client]) { client.isConnected }
        let extras = memory(RigAdminClient(stage.rig), workers: 1)[.memoryColdStates]
        #expect(extras == 128, "only the state of its queue remains")
        // DISCONNECT with a Session Expiry Interval of 0.
        client.sendRaw([0xE0, 7, 0, 5, 0x11, 0, 0, 0, 0])
        stage.pass([client], turns: 60)
        client.connect(to: 0, cleanStart: false, expirySeconds: 3_600)
        stage.settle([client]) { client.isConnected }
        #expect(client.connack?.sessionPresent == false)
    }

    /// A clean session has a record in the inbox store only because of its will, and pays for it.
    @Test(
        "a will takes little beyond its topic and payload, and is released with its connection",
        arguments: [(expiry: 0, ceiling: 500), (expiry: 3_600, ceiling: 100)])
    func wills(expiry: Int, ceiling: Int) throws {
        let count = 2_000
        let will = WillMessage(
            topic: Array("status/pump".utf8), payload: Array("offline".utf8), qos: .atLeastOnce,
            retain: false)
        func heldBytes(_ will: WillMessage?) throws -> Int {
            let stage = try RigStage(workers: 1)
            let admin = RigAdminClient(stage.rig)
            let clients = (0..<count).map { RigClient(stage.rig, "pump-\($0)") }
            for client in clients {
                client.connect(to: 0, expirySeconds: UInt32(expiry)) { $0.will = will }
            }
            stage.settle(clients) { clients.allSatisfy(\.isConnected) }
            let held = memory(admin, workers: 1)
            for client in clients { client.leave() }
            stage.pass(clients, turns: 60)
            #expect(memory(admin, workers: 1)[.memoryWills] == 0)
            let parts: [MetricID] = [
                .memorySessions, .memoryColdStates, .memoryWills, .memoryOwners,
                .memoryStoredSessions, .memoryStoredParts,
            ]
            return parts.reduce(0) { $0 + (held[$1] ?? 0) }
        }
        let each = try (heldBytes(will) - heldBytes(nil)) / count
        #expect((1...ceiling).contains(each - will.topic.count - will.payload.count))
    }

    @Test("the memory of a thousand sessions is reported per component and released on disconnect")
    func comeAndGo() throws {
        let stage = try RigStage(workers: 2)
        let admin = RigAdminClient(stage.rig)
        let before = memory(admin, workers: 2)
        let count = 1_000
        let clients = (0..<count).map { RigClient(stage.rig, "client-\($0)", version: .v311) }
        for (index, client) in clients.enumerated() {
            client.connect(to: index % 2) { $0.keepAlive = 60 }
        }
        stage.settle(clients) { clients.allSatisfy(\.isConnected) }
        for (index, client) in clients.enumerated() {
            _ = client.subscribe(["state/\(index)"], qos: .atMostOnce)
        }
        stage.settle(clients) { clients.allSatisfy { $0.responses.count == 1 } }
        stage.pass(clients)
        let held = memory(admin, workers: 2)
        func more(_ metric: MetricID) -> Int { (held[metric] ?? 0) - (before[metric] ?? 0) }
        // The bounds allow for one extra chunk per worker and for arrays that have doubled.
        for (metric, least, most) in [
            (MetricID.memorySessions, IdleSizes.session, IdleSizes.session * 3 / 2 + 8),
            (.memoryNames, 32, 48), (.memoryTimers, 32, 48), (.memorySubscriptions, 40, 110),
            (.memoryRoutes, 40, 110), (.memoryOwners, 45, 110),
        ] {
            #expect(
                (least * count...most * count).contains(more(metric)),
                "\(metric): \(more(metric) / count) bytes a session")
        }
        #expect(held[.memoryColdStates] == 0, "idle sessions keep what only CONNECT needs")
        for client in clients { client.leave() }
        stage.pass(clients, turns: 60)
        let after = memory(admin, workers: 2)
        #expect(after[.memoryNames] == 0)
        #expect(after[.memorySessions] == held[.memorySessions])
    }
}
