import Base

private let tenant = WorkloadKind.outages.tenant

/// Checks which nodes serve clients, and that their readiness tells the truth.
///
/// From 10 s after the start of an outage until its end:
/// - The ready nodes are a fully connected majority, if there is one, and they stay the same.
/// - A ready node serves new clients, keeps its clients, and does not overstate the tolerated
///   failures.
/// - Any other node has no clients, and refuses a CONNECT at once.
///
/// A node that the outage spares is never fenced, and keeps its clients if a majority exists.
/// Splits and leader moves make no node unready.
final class ServiceChecker: Workload {
    static let settlingTime = Duration.seconds(10)

    private let world: World
    private let rig: Rig
    private let probes: [NodeProbe]
    /// The current outage, until the cluster has recovered from it.
    private var outage: Outage?
    /// Whether a fully connected majority has a voter of every range and a path to its quorum,
    /// wherever the voters are.
    private var canServe = true
    /// From this instant on, the cluster must be in a steady state.
    private var steadyFrom = Instant.distantFuture
    private var majority: [Int]?
    private var healsAt = 0
    /// When the cluster was last not whole.
    private var brokenAt = 0
    private var findings: Set<String> = []

    init(_ world: World) {
        self.world = world
        rig = world.rig
        probes = world.members.map { NodeProbe(world.rig, in: tenant, world.admin, node: $0) }
    }

    var isSettled: Bool { outage == nil && steadyFrom <= rig.now }

    private var obstacles: [String] {
        probes.compactMap { one in one.obstacles.first.map { "\(one.node): \($0)" } }
    }

    private func begin(_ outage: Outage) {
        self.outage = outage
        let (count, voters) = (probes.count, rig.options.votersMax)
        let outside = count - outage.largestGroup(of: count)
        canServe =
            2 * outside < count && outside < voters
            && count - outage.largestComponent(of: count) <= voters / 2
        steadyFrom = rig.now + Self.settlingTime
        healsAt = world.now + outage.fault.length
    }

    /// The cluster has recovered when all nodes have been ready for a second.
    private func followFault() {
        if outage == nil, let fault = world.history.active.first {
            begin(Outage(fault, among: probes.count))
        }
        if outage != nil, world.now >= healsAt { (steadyFrom, majority) = (.distantFuture, nil) }
        if !world.history.active.isEmpty
            || !probes.allSatisfy({ $0.isReady && $0.subscriber.actor.isSettled })
        {
            brokenAt = world.now
        }
        if steadyFrom == .distantFuture, world.now >= brokenAt + 1_000 {
            (outage, canServe, steadyFrom) = (nil, true, rig.now)
        }
        world.history.mustServe = outage != nil && canServe && rig.now >= steadyFrom
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        followFault()
        for node in world.history.fenced where outage?.spares(node) == true {
            fail("healthy node \(node) was declared dead", &journal)
        }
        for probe in probes {
            let hadClient = probe.subscriber.actor.subscribedSince != nil
            probe.subscriber.act(&random, &journal)
            if hadClient, probe.subscriber.actor.subscribedSince == nil, canServe || isPauseShort,
                outage?.spares(probe.node) != false || majority?.contains(probe.node) == true
            {
                fail("serving node \(probe.node) closed its clients", &journal)
            }
            if let outcome = probe.act(&random), probe.attemptBegan >= steadyFrom {
                check(outcome, of: probe, &journal)
            }
        }
        guard rig.now >= steadyFrom else { return }
        if let outage {
            checkMajority(outage, &journal)
        } else if !probes.allSatisfy(\.isReady) {
            fail("unready without an outage: \(obstacles)", &journal)
        }
    }

    /// Whether the outage alone tells if nodes serve. Otherwise that depends on where the voters
    /// are.
    private var isDecided: Bool { canServe || rig.options.votersMax == probes.count }

    /// A paused majority breaks no link, and its clients have nowhere to go. A node must keep them
    /// through a pause of about ten seconds, and so closes them only after 15.
    private var mayKeepClients: Bool {
        outage?.fault.kind == .pause && rig.now < steadyFrom + .seconds(6)
    }

    private var isPauseShort: Bool {
        outage.map { $0.fault.kind == .pause && $0.fault.length <= 12_000 } ?? false
    }

    private func check(_ outcome: NodeProbe.Outcome, of probe: NodeProbe, _ journal: inout Journal)
    {
        guard outage?.stopped.contains(probe.node) != true else { return }
        if probe.isReady || outage == nil {
            if outcome != .served { fail("ready node \(probe.node): \(outcome)", &journal) }
        } else if isDecided {
            if outcome != .refused { fail("unready node \(probe.node): \(outcome)", &journal) }
            if probe.subscriber.client.isConnected, !mayKeepClients {
                fail("unready node \(probe.node) keeps its clients", &journal)
            }
        }
    }

    private func checkMajority(_ outage: Outage, _ journal: inout Journal) {
        if let majority, probes.allSatisfy({ $0.isReady == majority.contains($0.node) }) { return }
        let ready = probes.filter(\.isReady).map(\.node)
        if let majority, isDecided {
            fail("the ready nodes changed from \(majority) to \(ready): \(obstacles)", &journal)
        }
        majority = ready
        if !outage.connects(ready) { fail("ready nodes \(ready) are not connected", &journal) }
        let spare = ready.count - (probes.count / 2 + 1)
        guard isDecided else { return }
        if spare < 0, canServe || !ready.isEmpty {
            fail("ready nodes \(ready) are no majority: \(obstacles)", &journal)
        }
        for probe in probes where probe.isReady && probe.toleratedFailures > max(spare, 0) {
            fail("node \(probe.node) overstates the tolerated failures", &journal)
        }
    }

    private func fail(_ text: String, _ journal: inout Journal) {
        if findings.insert(text).inserted { journal.fail("\(text), at \(rig.milliseconds)") }
    }
}
