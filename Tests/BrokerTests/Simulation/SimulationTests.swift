import Foundation
import Simulation
import TestKit
import Testing

@Suite("Simulation of the whole node")
struct SimulationTests {
    private static let folder = URL(fileURLWithPath: #filePath).appending(
        path: "../../../Simulation/Scenarios"
    ).standardized
    private static let files =
        (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []

    private func text(of file: String) throws -> String {
        try String(contentsOf: Self.folder.appending(path: file), encoding: .utf8)
    }

    @Test(
        "a drawn scenario passes",
        arguments: [
            "inMemory", "fresh", "sessions", "slowQueueLength", "wills", "presence", "flood",
            "fleet",
            "sinks", "sources", "streams", "groups", "definitions", "meters", "handovers",
            "laterSendWindow", "sharedWindow",
            "frontNodes", "upgrade", "restore", "recovery", "outages", "machines", "comparison",
            "changeMount", "changeRule", "ban", "purgeQueue", "deleteUser", "deleteTenant",
            "platform", "idle",
        ], Seed.series(2))
    func drawn(word: String, seed: Seed) throws {
        let report = try #require(ScenarioDraw.scenario(seed: seed.value, with: [word])).run()
        #expect(report.failures.isEmpty, "simulate \(report.seed)\n\(report.text)")
    }

    /// `simulate WORKLOAD 1 12` prints these shares. A change of timing moves them by a few points.
    @Test(
        "the excuses leave enough deliveries owed",
        arguments: [
            ("quiet", 95), ("flood", 95), ("wills", 95), ("groups", 95), ("delayed", 90),
            ("sinks", 85), ("order", 80), ("sessions", 50), ("fleet", 40), ("streams", 27),
            ("direct", 95), ("backlogs", 80), ("platform", 85),
        ])
    func owed(workload: String, percentMin: Int) throws {
        var owed = OwedShares()
        // A few runs have most deliveries of these, so a small sample moves by several points.
        let count: UInt64 = ["sessions", "sinks"].contains(workload) ? 48 : 12
        for seed in 1...count {
            owed.merge(try #require(ScenarioDraw.scenario(seed: seed, with: [workload])).run().owed)
        }
        #expect(owed.percent(of: workload) >= percentMin, "\(owed)")
    }

    @Test("the excuses leave enough deliveries to visitors owed")
    func owedToVisitors() throws {
        var owed = OwedShares()
        for seed: UInt64 in 1...24 {
            let words = ["storedReader"]
            owed.merge(try #require(ScenarioDraw.scenario(seed: seed, with: words)).run().owed)
        }
        #expect(owed.percent(of: "visitors") >= 25, "\(owed)")
    }

    @Test(
        "a good part of the workload `direct` bypasses its queues",
        arguments: ["direct", "gatewayWindow"])
    func bypassing(word: String) throws {
        var owed = OwedShares()
        for seed: UInt64 in 1...12 {
            let words = [word, "directDeadline"]
            let drawn = try #require(ScenarioDraw.scenario(seed: seed, with: words))
                .withoutPlatformAndLargeMessages
            // The gateway and the sensors are judged apart from the other publishers.
            let others = ["gatewayWindow", "sensors"].filter { !word.hasPrefix($0) }
            let lines = drawn.description.split(separator: "\n").filter {
                !others.contains(where: $0.hasPrefix)
            }
            owed.merge(try SimulatedScenario(parsing: lines.joined(separator: "\n")).run().owed)
        }
        #expect(owed.percent(of: "bypassing") >= 15, "\(owed)")
    }

    /// Nodes count the direct messages of all workloads together, so these scenarios have only one.
    @Test("most readings of sensors bypass their queues")
    func sensors() throws {
        var owed = OwedShares()
        for seed in 1...4 {
            let text = """
                seed \(seed)
                loops 2
                workloads direct
                sensors 4
                sensorsAlone 1
                directDeadline 25
                loadMilliseconds 2000
                slowPerMille 1
                reconnectPerMille 1
                """
            let report = try SimulatedScenario(parsing: text).run()
            #expect(report.failures.isEmpty, "\(report.text)")
            owed.merge(report.owed)
        }
        #expect(owed.percent(of: "bypassing") >= 50, "\(owed)")
    }

    @Test("a fleet with short queues survives a change of logins", arguments: Seed.series(4))
    func changedLogins(seed: Seed) throws {
        let words = ["changeLogins", "queueLength"]
        let report = try #require(ScenarioDraw.scenario(seed: seed.value, with: words)).run()
        #expect(report.failures.isEmpty, "simulate \(report.seed)\n\(report.text)")
    }

    @Test(
        "a committed scenario reaches its marks and passes, or fails as a known issue",
        arguments: files)
    func committed(file: String) throws {
        let report = try SimulatedScenario(parsing: text(of: file)).test()
        #expect(report.failures.isEmpty, "\(report.text)")
    }

    @Test("the draw avoids exactly the issues whose scenarios must fail")
    func knownIssues() throws {
        let failing = try Self.files.filter { try text(of: $0).contains("\nfails ") }
        #expect(failing.sorted() == KnownIssue.all.map { "\($0.name).scenario" }.sorted())
    }

    @Test(
        "the same seed gives the same run, services included",
        arguments: ["sessions", "sinks", "definitions", "platform"])
    func repeats(word: String) throws {
        let scenario = try #require(ScenarioDraw.scenario(seed: 77, with: [word, "powerLoss"]))
        #expect(scenario.run().text == scenario.run().text)
    }

    @Test("a printed scenario parses to the same value")
    func printing() throws {
        for seed in 1...UInt64(200) {
            let scenario = try #require(ScenarioDraw.scenario(seed: seed))
            #expect(try SimulatedScenario(parsing: scenario.description) == scenario)
        }
    }

    @Test(
        "an invalid scenario is refused",
        arguments: [
            "nods 3", "nodes 0", "workloads sink", "crash at=1", "crash nodes=3",
            "pause nodes=0 for=x", "workloads machines", "traits order quick",
            "workloads order\ntraits order", "workloads order\ntraits order fanOutQuota",
            "workloads order\nban at=1 tenant=order", "ban at=1", "workloads platform\nversion 9",
        ])
    func invalid(text: String) {
        #expect(throws: SimulatedScenario.SyntaxError.self) { try SimulatedScenario(parsing: text) }
    }

    @Test("shrinking keeps only what the failure needs")
    func shrinking() throws {
        let scenario = try SimulatedScenario(
            parsing:
                "loops 2\nranges 2\nworkloads order sinks\ncrash at=1 nodes=0\npause at=2 nodes=1")
        let smallest = scenario.shrunk { one in
            ["loops", "sinks", "pause"].allSatisfy { one.description.contains($0) }
        }
        #expect(smallest.description == "seed 0\nloops 2\nworkloads sinks\npause at=2 nodes=1")
    }

    @Test("shrinking removes the traits and actions that the failure does not need")
    func shrinkingTraits() throws {
        let scenario = try SimulatedScenario(
            parsing: """
                workloads order direct
                traits order stamps cleanReader
                traits direct aliases quick storedReader
                ban at=1 tenant=order
                purgeQueue at=2 tenant=direct
                """)
        let smallest = scenario.shrunk { $0.description.contains("purgeQueue") }
        let lines = [
            "seed 0", "workloads direct", "traits direct storedReader",
            "purgeQueue at=2 tenant=direct",
        ]
        #expect(smallest.description == lines.joined(separator: "\n"))
    }

    @Test("the digest tells runs apart that differ in one payload byte")
    func digestCoversOutput() {
        let digests = ["a", "a", "b"].map { payload in
            let rig = Rig(seed: 1)
            let client = RigClient(rig, "echo")
            client.connect(to: 0)
            _ = rig.settle([client]) { client.isConnected }
            let request = client.subscribe(["t"])
            #expect(rig.settle([client]) { client.responses[request] != nil })
            client.publish("t", payload)
            #expect(rig.settle([client]) { !client.received.isEmpty })
            return rig.digest.text
        }
        #expect(digests[0] == digests[1])
        #expect(digests[0] != digests[2])
    }
}
