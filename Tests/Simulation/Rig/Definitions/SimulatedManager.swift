import Base
import Policy
import Queues

/// Takes the place of one process's threads that manage queues. All nodes compete for the queues of
/// a sink after each of its changes, which real owners do only during a failover.
final class SimulatedManager {
    let port: SimulatedRequestPort
    private let rig: Rig
    private let node: Int
    private var supervisor = DefinitionSupervisor()
    private var changes: [(run: ProcedureRun<SimulatedChange>, end: Instant)] = []
    private var sinks: [Versioned<StoredConnector>] = []
    private var reviewsAt = Instant.zero

    init(_ rig: Rig, node: Int) {
        self.rig = rig
        self.node = node
        port = SimulatedRequestPort(rig, worker: rig.workers(of: node).upperBound - 1, channel: 1)
    }

    var configuration: StoredConfiguration { rig.configuration(of: node).snapshot }

    func begin(_ change: SimulatedChange) {
        changes.append((ProcedureRun(change), rig.now + ManagementLimits.operationTime))
    }

    /// Returns the definitions whose requests have succeeded.
    func act(_ random: inout SeededRandom) -> [any ManagedDefinition] {
        let configuration = configuration
        _ = supervisor.poll(port, configuration, now: rig.now, wallTime: rig.wallTime)
        if rig.now >= reviewsAt { reviewSinks(&random) }
        var confirmed: [any ManagedDefinition] = []
        for var change in exchange(&changes, with: []) {
            if rig.now >= change.end {
                change.run.cancel(port)
            } else if change.run.poll(port, configuration, now: rig.now) != nil {
                changes.append(change)
            } else if case .reconciling(let reconciler, let record?) = change.run.work,
                !reconciler.isSuperseded
            {
                confirmed.append(record)
            }
        }
        return confirmed
    }

    private func reviewSinks(_ random: inout SeededRandom) {
        reviewsAt = rig.now + .milliseconds(100 + random.below(400))
        let before = exchange(
            &sinks, with: configuration.connectors.filter { !$0.record.isDeleted })
        for sink in sinks where !before.contains(sink) || random.chance(percent: 10) {
            for queue in 0..<sink.record.partitions {
                begin(.showing((sink.record, sink.revision), queue: queue, port.address))
            }
        }
    }
}
