import Base
import EventLoops
import Glibc
import NodeRuntime
import NodeServices
import NodeSetup
import Policy

/// Handles signals, renewed certificates and the systemd watchdog while a node is serving.
///
/// Runs on its own thread until the process exits. After `start`, only that thread accesses this
/// object.
final class ServeControl: @unchecked Sendable {
    /// How long the loops may take to exit after they are asked to stop, or after they last closed
    /// a connection.
    private static let stopTime = Duration.seconds(10)

    private let node: NodeHandle
    private let assembly: NodeAssembly
    private let admin: AdminControl
    private let log: ProcessLog
    private let systemd: SystemdLink
    private let readAgain: @Sendable () -> ConfigurationDecoder.Outcome
    /// The effective configuration. Options that need a restart keep their original values.
    private var configuration: Configuration
    /// The configuration of the last reload that succeeded completely, or of the start.
    private var lastApplied: Configuration
    /// The turn count of each loop at the last watchdog check.
    private var turns: [UInt64] = []

    init(
        _ configuration: Configuration, _ node: NodeHandle, _ assembly: NodeAssembly,
        _ admin: AdminControl, _ log: ProcessLog, _ systemd: SystemdLink,
        _ readAgain: @escaping @Sendable () -> ConfigurationDecoder.Outcome
    ) {
        self.configuration = configuration
        lastApplied = configuration
        self.node = node
        self.assembly = assembly
        self.admin = admin
        self.log = log
        self.systemd = systemd
        self.readAgain = readAgain
    }

    func start() { DetachedThread.start(name: "control") { self.run() } }

    private func run() {
        // Check three times per watchdog timeout, so that one late check does no harm.
        let interval = systemd.watchdogTime.map { $0 / 3 } ?? .seconds(3_600)
        assembly.reportExpiringCertificates()
        var nextWatch = Clocks.boot + interval
        var nextRenewal = assembly.certificates.watchesFiles ? Clocks.boot : .distantFuture
        while true {
            let (now, due) = (Clocks.boot, min(nextWatch, nextRenewal))
            switch ProcessSignal.next(within: now < due ? due - now : .zero) {
            case nil: break
            case .reload: reload()
            case .terminate: return drain()
            }
            if Clocks.boot >= nextRenewal {
                assembly.renewCertificates(node)
                nextRenewal = Clocks.boot + CertificateStore.watchInterval
            }
            guard Clocks.boot >= nextWatch else { continue }
            watch()
            nextWatch = Clocks.boot + interval
        }
    }

    /// Notifies the systemd watchdog if every loop has completed a turn since it was last woken.
    private func watch() {
        let now = node.probeLoops()
        let areAlive = turns.isEmpty || zip(now, turns).allSatisfy { $0 != $1 }
        turns = now
        if areAlive { systemd.alive() }
        if Clocks.boot - assembly.certificatesCheckedAt >= .seconds(86_400) {
            assembly.reportExpiringCertificates()
        }
    }

    private func drain() {
        guard SelfRestart.prevent() else {
            // A restart is in progress. Raise the signal again, so that the restarted process
            // handles it.
            _ = kill(getpid(), SIGTERM)
            return
        }
        let span = configuration.shutdown.drainTimeout
        log.write(
            .notice,
            "stopping: disconnecting clients for up to \(span); send another signal to stop "
                + "immediately")
        systemd.stopping()
        node.drain()
        let start = Clocks.boot
        while Clocks.boot < start + span {
            if ProcessSignal.next(within: start + span - Clocks.boot) == .terminate { break }
        }
        log.write(.warning, "disconnecting the remaining clients")
        node.stop()
        // Closing a million sockets takes longer than one timeout.
        var connections = Int.max
        while node.load.connections < connections {
            connections = node.load.connections
            let end = Clocks.boot + Self.stopTime
            // Wait for the full stop timeout. Further signals are consumed and ignored.
            while Clocks.boot < end { _ = ProcessSignal.next(within: end - Clocks.boot) }
        }
        log.write(.error, "event loops did not stop in time")
        log.flush()
        _exit(ServeExit.stuck.rawValue)
    }

    // MARK: Reload

    private func reload() {
        systemd.reloading()
        defer { systemd.ready() }
        admin.beginReload()
        var warnings: [String] = []
        let results = applyConfiguration(warnings: &warnings)
        admin.endReload(results, warnings: warnings)
    }

    /// Returns an event for each part that was reloaded or failed.
    private func applyConfiguration(warnings: inout [String]) -> [NodeEvent] {
        let outcome = readAgain()
        for warning in outcome.warnings { log.write(.warning, "\(warning)") }
        for error in outcome.errors { log.write(.error, "\(error)") }
        if let error = outcome.errors.first {
            let event = assembly.report(.reloadFailed(subject: "configuration", reason: "\(error)"))
            admin.monitor.reloaded(nil, [event])
            return [event]
        }
        let fresh = outcome.configuration
        let results = assembly.reload(fresh, node)
        admin.monitor.reloaded(fresh, results)
        admin.set(fresh.log)
        for notice in [restartNotice(fresh)].compactMap({ $0 }) + assembly.access.postponedLogins {
            log.write(.notice, notice)
            warnings.append(notice)
        }
        for warning in accessWarnings(fresh) {
            log.write(.warning, warning)
            warnings.append(warning)
        }
        let hasFailed = results.contains { if case .reloadFailed = $0 { true } else { false } }
        if !hasFailed { lastApplied = fresh }
        configuration.shutdown = fresh.shutdown
        return results
    }

    private func accessWarnings(_ fresh: Configuration) -> [String] {
        let requiresLogins = assembly.access.loginRequirement.isInForce
        let closed = requiresLogins ? StartLines.closedDefault(fresh) : nil
        return LiftedRestrictions.all(from: lastApplied, to: fresh, requiresLogins: requiresLogins)
            + [closed].compactMap { $0 }
    }

    /// Names the changed options that take effect only after a restart.
    private func restartNotice(_ fresh: Configuration) -> String? {
        let names = ConfigurationPages.changes(from: configuration, to: fresh)
            .filter { $0.change == .restart }.map(\.name)
        guard !names.isEmpty else { return nil }
        return "changes that require a restart: " + names.joined(separator: ", ")
    }
}
