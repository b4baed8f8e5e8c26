import Base
import EventLoops
import MQTT
import PerfLoad
import PerfReport
import TestKit
import Testing

@Suite("Fairness between tenants")
struct FairnessTests {
    private func options(_ aggression: Aggression) -> Fairness.Options {
        var options = Fairness.Options(aggression)
        options.pairs = 2
        options.phase = .milliseconds(30)
        options.settle = .milliseconds(3)
        options.victims = 3
        (options.size.publishers, options.size.clients, options.size.items) = (2, 40, 5)
        // Other tests compete for the CPUs.
        options.usesIdleScheduling = false
        options.stallMax = Patience.span
        options.size.perSecond = [.fanOut, .backlog, .broadcast].contains(aggression) ? 200 : 2_000
        return options
    }

    @Test(
        "quiet and noisy phases alternate in mirrored pairs, and the victim loses no messages",
        arguments: Aggression.allCases.filter { !$0.needsAdmin })
    func phases(aggression: Aggression) throws {
        var load = try #require(LiveNode.shared).options(prefix: "phases\(aggression)")
        load.perSecond = 3_000
        load.qos = .atLeastOnce
        load.brokerPIDs = ProcessProbe.own.pids
        let memory = RunMemory()
        let found = try Fairness(options(aggression), load).run(memory)
        #expect(found.phases.map(\.head.name) == ["quiet", "noisy", "noisy", "quiet"])
        for phase in found.phases {
            let end = try #require(phase.end)
            // A phase has 90 scheduled messages, plus or minus one per publisher at each phase
            // boundary.
            #expect((84...96).contains(end.latency?.count ?? 0), "\(phase.head.name)")
            #expect(end.lost == 0 && end.duplicates == 0 && end.orderViolations == 0)
            #expect((end.brokerCPUCores ?? 0) > 0)
        }
        #expect((found.aggressor == nil) == (aggression == .none))
        if let counters = found.aggressor?.counters {
            let onlyConnects = aggression == .subscribe || aggression == .logins
            #expect(onlyConnects ? counters.opened + counters.openFailures > 0 : counters.sent > 0)
            #expect(aggression != .fanOut || counters.received >= 20 * counters.sent)
        }
        #expect(!found.isHarmed && found.noisy.count > 0, "\(found.summary)")
        #expect(RatioTable(found.phases).blocks.map(\.rounds) == [2])
    }

    @Test("an aggressor that uses the API is an error without the admin address")
    func needsAdmin() throws {
        let load = try #require(LiveNode.shared).options()
        #expect(throws: ScenarioError.self) { try Fairness(options(.rules), load).run(RunMemory()) }
    }

    @Test("an aggressor may use a separate broker, and an unreachable one is an error")
    func elsewhere() throws {
        let other = try FaultyBroker(.none)
        var load = try #require(LiveNode.shared).options()
        load.perSecond = 1_000
        var options = options(.quota)
        options.pairs = 1
        options.noisyAddresses = [other.address]
        let found = try Fairness(options, load).run(RunMemory())
        #expect(found.aggressor?.counters.received ?? 0 > 0)
        #expect(found.phases.allSatisfy { $0.end?.latency != nil })
        options.noisyAddresses = [.ip(PeerAddress(.v4Loopback, port: 1))]
        #expect(throws: ScenarioError.self) { try Fairness(options, load).run(RunMemory()) }
    }

    @Test("faults in the victim's deliveries are reported in the last phase")
    func faults() throws {
        let broker = try FaultyBroker(.duplicate)
        var load = LoadOptions.brief(broker.address)
        load.perSecond = 3_000
        var options = options(.none)
        options.pairs = 1
        let found = try Fairness(options, load).run(RunMemory())
        #expect((found.phases.last?.end?.duplicates ?? 0) > 0)
    }
}
