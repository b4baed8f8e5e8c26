import Base
import Broker
import EventLoops
import Glibc
import Integrations
import Policy

/// Handles signals and the systemd watchdog while a node is serving.
///
/// Runs on its own thread until the process exits. After `start`, only that thread accesses this
/// object.
final class ServeControl: @unchecked Sendable {
    /// How long the loops may take to exit after they are asked to stop.
    private static let stopTime = Duration.seconds(10)

    private let node: NodeHandle
    private let access: AccessControl
    private let admin: AdminPorts
    private let certificates: CertificateStore
    private let log: ProcessLog
    private let systemd: SystemdLink
    private let sinks: [any EventSink]
    private let webhooks: Webhooks
    private let readAgain: @Sendable () -> ConfigurationDecoder.Outcome
    /// The effective configuration. Options that need a restart keep their original values.
    private var configuration: Configuration
    /// The turn count of each loop at the last watchdog check.
    private var turns: [UInt64] = []
    /// When certificate expiry was last checked.
    private var certificatesSeen = Instant(nanoseconds: 0)

    init(
        _ configuration: Configuration, _ node: NodeHandle, _ access: AccessControl,
        _ admin: AdminPorts, _ certificates: CertificateStore, _ log: ProcessLog,
        _ systemd: SystemdLink,
        _ sinks: [any EventSink], _ webhooks: Webhooks,
        _ readAgain: @escaping @Sendable () -> ConfigurationDecoder.Outcome
    ) {
        self.configuration = configuration
        self.node = node
        self.access = access
        self.admin = admin
        self.certificates = certificates
        self.log = log
        self.systemd = systemd
        self.sinks = sinks
        self.webhooks = webhooks
        self.readAgain = readAgain
    }

    func start() {
        admin.control.nodeStarted(node)
        DetachedThread.start(name: "control") { self.run() }
    }

    private func run() {
        // Check three times per watchdog timeout, so that one late check does no harm.
        let interval = systemd.watchdogTime.map { $0 / 3 } ?? .seconds(3_600)
        reportCertificates()
        var nextWatch = Clocks.boot + interval
        while true {
            let now = Clocks.boot
            switch ProcessSignal.next(within: now < nextWatch ? nextWatch - now : .zero) {
            case nil: break
            case .reload: reload()
            case .terminate: return drain()
            }
            guard Clocks.boot >= nextWatch else { continue }
            watch()
            nextWatch = Clocks.boot + interval
        }
    }

    /// Notifies the systemd watchdog if every loop has completed a turn since it was last woken.
    private func watch() {
        let now = node.turns
        let areAlive = turns.isEmpty || zip(now, turns).allSatisfy { $0 != $1 }
        turns = now
        node.wake()
        if areAlive { systemd.alive() }
        if Clocks.boot - certificatesSeen >= .seconds(86_400) { reportCertificates() }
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
        let end = Clocks.boot + Self.stopTime
        // Wait for the full stop timeout. Further signals are consumed and ignored.
        while Clocks.boot < end { _ = ProcessSignal.next(within: end - Clocks.boot) }
        log.write(.error, "event loops did not stop in time")
        log.flush()
        _exit(ServeExit.stuck.rawValue)
    }

    // MARK: Reload

    private func reload() {
        systemd.reloading()
        defer { systemd.ready() }
        admin.control.beginReload()
        defer { admin.control.endReload() }
        let outcome = readAgain()
        for warning in outcome.warnings { log.write(.warning, "\(warning)") }
        for error in outcome.errors { log.write(.error, "\(error)") }
        if let error = outcome.errors.first {
            return report(.reloadFailed(subject: "configuration", reason: "\(error)"))
        }
        let fresh = outcome.configuration
        do throws(TLSError) {
            try certificates.reload(fresh.listeners)
            node.recheckCertificates()
            for warning in certificates.warnings { log.write(.warning, warning) }
            report(.reloaded(subject: "certificates"))
            reportCertificates()
        } catch {
            report(.reloadFailed(subject: "certificates", reason: "\(error)"))
        }
        do throws(PolicyFileError) {
            try access.reload(fresh)
            for warning in access.warnings { log.write(.warning, warning) }
            report(.reloaded(subject: "users, rules and tenants"))
        } catch {
            report(.reloadFailed(subject: "users, rules and tenants", reason: "\(error)"))
        }
        // Wake idle loops, which would otherwise keep authorizing their sessions by the old rules.
        // Do so even after a failed reload, because removed users and new bans still take effect.
        node.wake()
        do throws(PolicyFileError) {
            try admin.reload(fresh)
            report(.reloaded(subject: "API keys"))
        } catch {
            report(.reloadFailed(subject: "API keys", reason: "\(error)"))
        }
        reloadWebhooks(fresh.webhooks)
        admin.control.set(fresh.log)
        node.setSysTopics(interval: fresh.sysTopicsInterval)
        logOptionsNeedingRestart(fresh)
        configuration.shutdown = fresh.shutdown
        node.limits.replace(
            with: NodeLimits(
                fresh, memory: ProcessMemory.available, descriptorLimit: DescriptorLimit.current))
    }

    private func reloadWebhooks(_ options: WebhookConfiguration) {
        do throws(PolicyFileError) {
            try webhooks.reload(options)
            if !options.urls.isEmpty { report(.reloaded(subject: "webhooks")) }
        } catch {
            report(.reloadFailed(subject: "webhooks", reason: "\(error)"))
        }
    }

    /// Logs the changed options that take effect only after a restart.
    private func logOptionsNeedingRestart(_ fresh: Configuration) {
        let names = ConfigurationPages.changes(from: configuration, to: fresh)
            .filter { $0.change == .restart }.map(\.name)
        guard !names.isEmpty else { return }
        log.write(.notice, "changes that require a restart: " + names.joined(separator: ", "))
    }

    /// Reports certificates that are about to expire. Called at startup, after a reload, and once a
    /// day.
    private func reportCertificates() {
        certificatesSeen = Clocks.boot
        for event in certificates.expiring(Clocks.wall) { report(event) }
    }

    private func report(_ event: NodeEvent) {
        admin.control.note(event)
        let record = EventRecord(
            milliseconds: Clocks.wall.milliseconds, tenant: "", subject: nil, event: .node(event))
        for sink in sinks where sink.wanted.contains(record.event.kind) {
            sink.receive([record])
        }
    }
}
