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
/// Without sinks, its thread sleeps until the configuration changes.
package final class SinkService: NodeService, Sendable {
    /// How long a stopped node waits for the connectors to close.
    private static let closeTime = Duration.seconds(2)

    package let reloadSubject = "sinks"
    private let environment: SinkEnvironment
    private let runtime: any ServiceRuntime
    private let wakeup: any Wakeup
    private let supervisors = Guarded<[StoredKey: any Wakeup]>([:])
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

    private static func wake(_ supervisors: Guarded<[StoredKey: any Wakeup]>) {
        for supervisor in supervisors.withLock({ $0 }).values { supervisor.signal() }
    }

    private func run() {
        while started.count == 0 { started.wait(after: 0, until: .distantFuture) }
        let store = environment.gateway.configuration
        var known = (revision: UInt64(0), records: [StoredConnector]())
        var watched: UInt64?
        var servesGroups = false
        warnOfRestorePause(store.snapshot)
        while true {
            let seen = wakeup.count
            guard !environment.isStopping else { return }
            let revision = refresh(&known, from: store.snapshot)
            if watched != revision, store.wait(for: revision + 1, { [wakeup] in wakeup.signal() }) {
                watched = revision
            }
            let needsThread = !servesGroups && !GroupLetterThread.groups(in: store.snapshot).isEmpty
            if needsThread { servesGroups = GroupLetterThread.start(environment) }
            let isComplete =
                known.records.allSatisfy(supervise) && watched == revision
                && (servesGroups || !needsThread)
            let retryAt = runtime.now + SinkLimits.reviewInterval
            wakeup.wait(after: seen, until: isComplete ? .distantFuture : retryAt)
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
        let all = supervisors.withLock { $0 }
        for record in changed { all[record.key]?.signal() }
    }

    /// Starts the record's supervisor unless its name has one. Returns false if that has failed.
    private func supervise(_ record: StoredConnector) -> Bool {
        guard !record.isDeleted, supervisors.withLock({ $0[record.key] == nil }) else {
            return true
        }
        let own = runtime.makeWakeup()
        supervisors.withLock { $0[record.key] = own }
        let hasStarted = runtime.start(name: "apus-sinks") { [self] in
            try? ConnectorSupervisor(record, environment, own).run()
            supervisors.withLock { $0[record.key] = nil }
            wakeup.signal()
        }
        if !hasStarted { supervisors.withLock { $0[record.key] = nil } }
        return hasStarted
    }
}
