import Base
import MQTT
import NodeAPI

/// One rebalance of four nodes, with one disturbance. Consecutive seeds take each kind in turn.
///
/// It checks the outcome on every node, the rate, readiness, wills and acknowledged messages.
package final class RebalanceSimulation {
    /// What happens while clients are moving.
    package enum Disturbance: CaseIterable, Sendable {
        case nothing, coordinatorDies, targetRestarts, partition, pause, stop
        case clientsStayAway, clientsComeBack
    }

    private let seed: UInt64
    private let disturbance: Disturbance
    private let rig: Rig
    private let admin: RigAdminClient
    private let fleet: BalancedFleet
    private var options = RebalanceOptions()
    private var random: SeededRandom
    private var journal = Journal()
    private var victim: Int?

    package init(seed: UInt64) {
        self.seed = seed
        disturbance = Disturbance.allCases[Int(seed % UInt64(Disturbance.allCases.count))]
        var random = SeededRandom(seed: seed ^ 0xBA1A)
        var shape = RigOptions()
        (shape.nodes, shape.workers, shape.rangesPerStore) = (4, 2, 1)
        shape.versions = Array(repeating: .supported, count: shape.nodes)
        (shape.mimicsShell, shape.lateMailPercent) = (true, 10)
        rig = Rig(seed: seed, shape)
        admin = RigAdminClient(rig)
        // Three equally full nodes begin with a trial round.
        let isEven = seed / UInt64(Disturbance.allCases.count) % 2 == 1
        let homes = (0..<48).map { isEven ? $0 % 3 : [0, 0, 0, 1, 1, 2][random.below(6)] }
        fleet = BalancedFleet(rig, admin, homes: homes)
        self.random = random
        (options.rate, options.delaySeconds, options.tolerancePercent) = (5, 1, 10)
    }

    package func run() -> SimulationReport {
        require("all devices connect") { fleet.devices.allSatisfy(\.isConfirmed) }
        let subscribers = fleet.devices.filter(\.isStored).map(\.client)
        for client in subscribers {
            _ = client.subscribe([client === subscribers[0] ? "#" : "data"], qos: .atLeastOnce)
        }
        require("all subscribe") { subscribers.allSatisfy { !$0.responses.isEmpty } }
        pass(.seconds(1))
        let surplus = (0..<4).reduce(0) { $0 + max(fleet.count(on: $1) - 12, 0) }
        fleet.isPublishing = true
        fleet.routing = random.chance(percent: 50) ? .roundRobin : .fewestConnections
        if disturbance == .clientsStayAway { fleet.routing = .never }
        if disturbance == .clientsComeBack { fleet.routing = .sameNode }
        let coordinator = random.below(4)
        if ask(.start(options), coordinator) == nil { journal.fail("the start was refused") }
        let count = 1 + random.below(6)
        require("clients move") { fleet.ends.count >= count }
        if fleet.ends.contains(where: { !fleet.shedding.contains($0.node) }) {
            journal.fail("a node shed clients while the load balancer saw it as ready")
        }
        let expected = disturb(coordinator)
        require("the run ends") { live.allSatisfy { ask(.show, $0)?.isRunning != true } }
        fleet.isPublishing = false
        pass(.seconds(2))
        checkOutcome(expected, surplus: surplus)
        if disturbance == .clientsStayAway { pass(.seconds(80)) }
        checkMessages()
        var report = SimulationReport(seed: seed, digest: rig.digest)
        report.counts = [
            ("\(disturbance)", 1), ("seconds", rig.milliseconds / 1_000),
            ("disconnects", fleet.ends.count),
        ]
        report.failures = journal.failures
        return report
    }

    /// Returns how the run must end.
    private func disturb(_ coordinator: Int) -> RebalanceRun.Phase {
        switch disturbance {
        case .nothing: break
        case .clientsStayAway, .clientsComeBack: return .incomplete
        case .coordinatorDies:
            victim = coordinator
            rig.kill(coordinator, losesPower: true)
        case .targetRestarts:
            victim = 3
            rig.kill(3, losesPower: false)
            pass(.milliseconds(random.below(4_000)))
            rig.revive(3)
        case .partition, .pause:
            let node = random.chance(percent: 50) ? coordinator : random.below(4)
            victim = node
            if disturbance == .pause { rig.paused = [node] } else { rig.cutOff = [node] }
            pass(.milliseconds(random.below(5_000)))
            (rig.paused, rig.cutOff) = ([], [])
        case .stop:
            // Only one node is told.
            let node = random.below(4)
            guard var run = ask(.show, node) else { break }
            run.end(.stopped, at: rig.wallTime)
            _ = ask(.merge(run), node)
            return .stopped
        }
        return .completed
    }

    // MARK: Checks

    private func checkOutcome(_ expected: RebalanceRun.Phase, surplus: Int) {
        for node in live where ask(.show, node)?.phase != expected {
            journal.fail("node \(node) is not \(expected): \(ask(.show, node)?.detail ?? "no run")")
        }
        if !fleet.shedding.isEmpty { journal.fail("nodes \(fleet.shedding) are still not ready") }
        let counts = live.map(fleet.count)
        let mean = fleet.devices.count / counts.count
        if expected == .completed, counts.contains(where: { abs($0 - mean) > 1 }) {
            journal.fail("the run completed with \(counts) clients")
        }
        if expected != .completed, fleet.ends.count > surplus - (expected == .stopped ? 1 : 0) {
            journal.fail("\(fleet.ends.count) disconnects for a surplus of \(surplus)")
        }
        let times = fleet.ends.filter { $0.node != victim }.map(\.time)
        if zip(times, times.dropFirst(2 * options.rate)).contains(where: { $1 - $0 < .seconds(1) })
        {
            journal.fail("the rate was exceeded")
        }
    }

    private func checkMessages() {
        let first = fleet.devices[0].client
        let wills = first.received.filter { $0.topic == "wills" }.map(\.payload)
        for device in fleet.devices where !device.nodes.contains(victim ?? -1) {
            guard wills.contains(device.client.clientID) == device.isConfirmed else { continue }
            let fault = device.isConfirmed ? "is back, but its will came" : "is gone without a will"
            journal.fail("\(device.client.clientID) \(fault)")
        }
        let owed = Set(first.acknowledged.filter { !$0.value.isFailure }.keys)
        if owed.isEmpty { journal.fail("no message was acknowledged") }
        fleet.routing = .roundRobin
        require("every persistent session has every acknowledged message") {
            fleet.devices.filter(\.isStored).allSatisfy {
                owed.isSubset(of: $0.client.received.map(\.payload))
            }
        }
    }

    // MARK: Running

    private var live: [Int] { (0..<rig.options.nodes).filter { !rig.dead.contains($0) } }

    private func ask(_ request: RebalanceRequest, _ node: Int) -> RebalanceRun? {
        let first = rig.workers(of: node).lowerBound
        return RebalanceRun(admin.respond(admin.post(.rebalance(request), to: first), by: first))
    }

    private func require(_ what: String, _ holds: () -> Bool) {
        let end = rig.now + .seconds(120)
        while !holds() {
            guard rig.now < end else { return journal.fail("not in time: \(what)") }
            pass(.milliseconds(100))
        }
    }

    private func pass(_ span: Duration) {
        let end = rig.now + span
        while rig.now < end {
            rig.step()
            _ = rig.reviveEnded()
            fleet.act(&random)
        }
    }
}
