import Base
import NodeServices
import NodeSetup
import Policy
import Queues

/// Runs the sinks and sources of the replicated configuration on this node.
///
/// ```
///   service: one thread ──> ConnectorSupervisor: one for each record
///                             ──> PartitionThread: one for each partition that this node owns
///                       ──> GroupLetterThread: one, if a group limits its deliveries
/// ```
/// Without sinks, its thread sleeps until the configuration changes. Otherwise it starts the thread
/// of each supervisor that is due, and watches the cluster for those that are quiet.
package final class SinkService: NodeService, Sendable {
    /// How long a stopped node waits for the connectors to close.
    private static let closeTime = Duration.seconds(2)

    package let reloadSubject = "sinks"
    private let environment: SinkEnvironment
    private let runtime: any ServiceRuntime
    private let wakeup: any Wakeup
    private let supervisors = Guarded<[ConnectorSupervisor]>([])
    /// Signalled when the sinks may begin.
    private let started: any Wakeup

    package init(_ environment: SinkEnvironment) {
        self.environment = environment
        runtime = environment.gateway.runtime
        wakeup = runtime.makeWakeup()
        started = runtime.makeWakeup()
    }

    package func start() throws(NodeStartError) {
        environment.gateway.connectors.onDrain { [supervisors] in Self.wake(supervisors) }
        environment.gateway.connectors.onMissingReport { [supervisors] queue in
            supervisors.withLock { $0 }.first { $0.alarmQueueID == queue }?.schedule
                .recordActivity()
        }
        let definitions = SupervisorThread(environment.gateway, stopped: environment.stopped)
        guard definitions.start(onRepair: { [started] in started.signal() }),
            runtime.start(name: "apus-sinks", { self.run() })
        else {
            throw NodeStartError(isInConfiguration: false, description: "cannot start a thread")
        }
    }

    package func nodeStarted() { started.signal() }

    package func reload(_ configuration: Configuration) -> ServiceReload { .unused }

    package func stop() {
        environment.stopped.cancel()
        started.signal()
        wakeup.signal()
        Self.wake(supervisors)
        let deadline = runtime.now + Self.closeTime
        while supervisors.withLock({ !$0.isEmpty }), runtime.now < deadline {
            runtime.wait(for: .milliseconds(5))
        }
    }

    private static func wake(_ supervisors: Guarded<[ConnectorSupervisor]>) {
        for supervisor in supervisors.withLock({ $0 }) { supervisor.schedule.wake() }
    }

    private func run() {
        while started.count == 0 { started.wait(after: 0, until: .distantFuture) }
        let store = environment.gateway.configuration
        var known = (revision: UInt64(0), records: [StoredConnector]())
        var watched: UInt64?
        var servesGroups = false
        // The revision of the sinks and sources that all have a supervisor.
        var supervised: UInt64?
        var cluster = ClusterWatch(environment.gateway)
        warnOfRestorePause(store.snapshot)
        while true {
            let seen = wakeup.count
            guard !environment.isStopping else { return endSupervisors() }
            let revision = refresh(&known, from: store.snapshot)
            if watched != revision, store.wait(for: revision + 1, { [wakeup] in wakeup.signal() }) {
                watched = revision
            }
            let needsThread = !servesGroups && !GroupLetterThread.groups(in: store.snapshot).isEmpty
            if needsThread { servesGroups = GroupLetterThread.start(environment) }
            if removeEnded() { supervised = nil }
            if supervised != known.revision, supervise(known.records) {
                supervised = known.revision
            }
            var due = startSupervisors()
            let all = supervisors.withLock { $0 }
            if !all.isEmpty {
                if cluster.hasChanged() { for one in all { one.schedule.recordActivity() } }
                due = min(due, cluster.dueAt)
            }
            let isComplete =
                supervised == known.revision && watched == revision
                && (servesGroups || !needsThread)
            if !isComplete { due = min(due, runtime.now + SinkLimits.reviewInterval) }
            wakeup.wait(after: seen, until: due)
        }
    }

    /// A quiet supervisor needs a thread once more, to stop its partitions.
    private func endSupervisors() {
        while true {
            let seen = wakeup.count
            removeEnded()
            let all = supervisors.withLock { $0 }
            guard !all.isEmpty else { return }
            for supervisor in all {
                guard case .waiting = supervisor.schedule.phase else { continue }
                if !start(supervisor) { supervisor.run() }
            }
            wakeup.wait(after: seen, until: runtime.now + SinkLimits.reviewInterval)
        }
    }

    private func warnOfRestorePause(_ configuration: StoredConfiguration) {
        guard !configuration.pausedByRestore.isEmpty else { return }
        environment.node.log(
            .warning,
            "sinks, sources and webhooks are paused since a restore or a migration; unless this "
                + "cluster is a trial, run `apus ctl cluster resume`")
    }

    /// Returns the revision of the whole configuration.
    private func refresh(
        _ known: inout (revision: UInt64, records: [StoredConnector]),
        from configuration: StoredConfiguration
    ) -> UInt64 {
        if known.revision != configuration.revision(of: .connector) {
            let records = configuration.connectors.map(\.record)
            wakeConcerned(byChangeFrom: known.records, to: records)
            known = (configuration.revision(of: .connector), records)
        }
        return configuration.revision
    }

    /// Wakes the supervisors of the changed records, and those of the sources of their tenants,
    /// which must not bring back what a sink has sent.
    private func wakeConcerned(byChangeFrom old: [StoredConnector], to new: [StoredConnector]) {
        var gone = Dictionary(old.map { ($0.key, $0) }) { $1 }
        var changed = new.filter { gone.removeValue(forKey: $0.key) != $0 }
        changed += gone.values
        let tenants = Set(changed.map(\.tenant))
        changed += new.filter { $0.role == .source && tenants.contains($0.tenant) }
        let keys = Set(changed.map(\.key))
        for supervisor in supervisors.withLock({ $0 }) where keys.contains(supervisor.record.key) {
            supervisor.schedule.wake()
        }
    }

    /// Makes a supervisor for each record whose name has none. Returns false if that has failed.
    private func supervise(_ records: [StoredConnector]) -> Bool {
        let taken = Set(supervisors.withLock { $0 }.map(\.record.key))
        for record in records where !record.isDeleted && !taken.contains(record.key) {
            let schedule = ReviewSchedule(runtime, service: wakeup)
            guard let supervisor = try? ConnectorSupervisor(record, environment, schedule) else {
                return false
            }
            supervisors.withLock { $0.append(supervisor) }
        }
        return true
    }

    /// Returns whether any supervisor had ended.
    @discardableResult
    private func removeEnded() -> Bool {
        let all = supervisors.withLock { $0 }
        let remaining = all.filter { $0.schedule.phase != .ended }
        supervisors.withLock { $0 = remaining }
        return remaining.count < all.count
    }

    /// Starts the supervisors that are due, and returns when the next one is.
    private func startSupervisors() -> Instant {
        let now = runtime.now
        var next = Instant.distantFuture
        for supervisor in supervisors.withLock({ $0 }) {
            guard case .waiting(let due) = supervisor.schedule.phase else { continue }
            if due > now {
                next = min(next, due)
            } else if !start(supervisor) {
                next = min(next, now + SinkLimits.reviewInterval)
            }
        }
        return next
    }

    private func start(_ supervisor: ConnectorSupervisor) -> Bool {
        supervisor.schedule.start { supervisor.run() }
    }
}
