import Base
import Broker
import EventLoops
import Foundation
import Policy

/// Listens to the operator while a node serves: signals, and systemd's watchdog.
///
/// Runs on a thread of its own, which is the only one that touches it after `start`, and ends with
/// the process.
final class ServeControl: @unchecked Sendable {
    /// How long loops may take to end after they were told to stop.
    private static let stopTime = Duration.seconds(10)

    private let node: NodeHandle
    private let access: AccessControl
    private let admin: AdminPorts
    private let certificates: CertificateStore
    private let log: ProcessLog
    private let systemd: SystemdLink
    private let sinks: [any EventSink]
    private let readAgain: @Sendable () -> ConfigurationDecoder.Outcome
    /// What is in force: options that need a restart keep their values.
    private var configuration: Configuration
    /// Turns of the loops when the watchdog last looked.
    private var turns: [UInt64] = []
    /// When certificates were last looked at.
    private var certificatesSeen = Instant(nanoseconds: 0)

    init(
        _ configuration: Configuration, _ node: NodeHandle, _ access: AccessControl,
        _ admin: AdminPorts, _ certificates: CertificateStore, _ log: ProcessLog,
        _ systemd: SystemdLink,
        _ sinks: [any EventSink],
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
        self.readAgain = readAgain
    }

    func start() {
        let thread = Thread { self.run() }
        thread.name = "control"
        thread.start()
    }

    private func run() {
        // Three looks in the time that systemd grants: one may be late.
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

    /// Says that the node is alive if every loop has taken a turn since it was last asked to.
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
            // What was asked of this life is for the next one to hear.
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
        // Nothing ends it sooner: further signals are taken and change nothing.
        while Clocks.boot < end { _ = ProcessSignal.next(within: end - Clocks.boot) }
        log.write(.error, "event loops did not stop in time")
        log.flush()
        _exit(ServeExit.stuck.rawValue)
    }

    // MARK: Reload

    private func reload() {
        systemd.reloading()
        defer { systemd.ready() }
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
        // Loops that sleep would judge their sessions by the old rules until they wake. Removed
        // users and new bans take effect even if another file is broken.
        node.wake()
        do throws(PolicyFileError) {
            try admin.reload(fresh)
            report(.reloaded(subject: "API keys"))
        } catch {
            report(.reloadFailed(subject: "API keys", reason: "\(error)"))
        }
        log.set(fresh.log.level)
        node.setSysTopics(interval: fresh.sysTopicsInterval)
        sayWhatWaits(fresh)
        configuration.shutdown = fresh.shutdown
        node.limits.replace(
            with: NodeLimits(
                fresh, memory: ProcessMemory.available, descriptorLimit: DescriptorLimit.current))
    }

    /// Names what was changed and takes hold at the next start only.
    private func sayWhatWaits(_ fresh: Configuration) {
        let names = ConfigurationPages.changes(from: configuration, to: fresh)
            .filter { $0.change == .restart }.map(\.name)
        guard !names.isEmpty else { return }
        log.write(.notice, "changes that require a restart: " + names.joined(separator: ", "))
    }

    /// Once a day, at the start and after a reload.
    private func reportCertificates() {
        certificatesSeen = Clocks.boot
        for event in certificates.expiring(Clocks.wall) { report(event) }
    }

    private func report(_ event: NodeEvent) {
        let record = EventRecord(
            milliseconds: Clocks.wall.milliseconds, tenant: "", subject: nil, event: .node(event))
        for sink in sinks where sink.wanted.contains(record.event.kind) {
            sink.receive([record])
        }
    }
}
