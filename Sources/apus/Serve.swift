import Admin
import ArgumentParser
import Base
import Broker
import EventLoops
import FoundationEssentials
import Glibc
import Integrations
import KV
import Policy

/// The exit codes of `apus serve`. An invalid command line exits with 64.
///
/// | code | meaning |
/// |---|---|
/// | 0 | stopped on request, even if clients were disconnected at the drain timeout |
/// | 1 | the configuration, or a file that it references, is invalid |
/// | 2 | host error: address in use, poller, data directory or ready file |
/// | 3 | the event loops did not stop in time, which is a bug in Apus |
///
/// A violated invariant terminates the process with a signal, after writing the reason to standard
/// error.
enum ServeExit {
    static let configuration = ExitCode(1)
    static let machine = ExitCode(2)
    static let stuck = ExitCode(3)
}

/// Assembles a node and runs it until it is asked to stop.
enum Serve {
    /// `reload` reads all option sources again. It is called on SIGHUP.
    static func run(
        _ written: Configuration, readyFile: String?,
        reload: @escaping @Sendable () -> ConfigurationDecoder.Outcome
    ) throws {
        // Block signals before starting any thread, so that all threads inherit the mask.
        ProcessSignal.block()
        MainThread.restoreName(program: CommandLine.arguments[0])
        let configuration = written.fittingWildcards()
        let log = ProcessLog(configuration.log)
        defer { log.flush() }
        let descriptorLimit = DescriptorLimit.raise()
        let access = try accessControl(configuration, log)
        defer { access.stop() }
        let certificates = try attempt(log, ServeExit.configuration) { () throws(TLSError) in
            try CertificateStore(configuration.listeners)
        }
        let keys = try attempt(log, ServeExit.configuration) { () throws(PolicyFileError) in
            try APIKeyTable.read(configuration.admin.apiKeyFile)
        }
        for warning in access.warnings + keys.warnings.messages { log.write(.warning, warning) }
        var options = NodeOptions(
            configuration, access: access, certificates: certificates,
            random: SecureRandom.uint64())
        options.sinks = [eventLog(configuration.log, log)]
        let adminGateway = AdminGateway(configuration: access.store)
        options.adminGateway = adminGateway
        let metrics = try WebhookMetrics(in: adminGateway.serviceMetrics)
        let webhooks = try webhooks(configuration, options.platformEvents, metrics, log)
        defer { webhooks.stop() }
        // Start the HTTP listeners early, because a node may wait a long time for the rest of its
        // cluster.
        let admin = try attempt(log, ServeExit.machine) { () throws(AdminError) in
            try AdminPorts(
                configuration, adminGateway: adminGateway, keys: keys, certificates: certificates,
                log: log, sinks: options.sinks)
        }
        defer { admin.stop() }
        options.notice = { text in
            log.write(.notice, text)
            adminGateway.note(obstacle: text)
        }
        let systemd = SystemdLink(ProcessInfo.processInfo.environment, pid: getpid())
        let startWatch = StartWatch(log, systemd) { adminGateway.obstacle }
        let node = try start(&options, configuration, log)
        startWatch.end()
        let report = NodeReport(node, options, admin)
        StartLines.write(
            log, configuration, report, certificates.warnings, node.pollerReason, descriptorLimit)
        ServeControl(
            written, node.handle, access, admin, certificates, log, systemd, options.sinks,
            webhooks,
            reload
        ).start()
        if let readyFile { try tell(readyFile, report, node, log) }
        systemd.ready()
        node.join()
        log.write(.notice, "stopped")
    }

    /// Waits as long as necessary for DNS names and other nodes, then starts the loops.
    private static func start(
        _ options: inout NodeOptions, _ configuration: Configuration, _ log: ProcessLog
    ) throws -> Node {
        let notice = options.notice
        let location = try attempt(log, ServeExit.configuration) { () throws(ClusterError) in
            // Check the cluster key file first, so that an invalid one aborts startup before any
            // waiting.
            _ = try NodeOptions.links(configuration)
            return try NodeAddress.locate(configuration, log, notice: notice)
        }
        handleMembership(&options, configuration, log)
        do throws(NodeStartError) {
            return try options.start(at: location, process: getpid())
        } catch {
            log.write(.error, "\(error)")
            throw error.isInConfiguration ? ServeExit.configuration : ServeExit.machine
        }
    }

    /// Sets how the process reacts when the node is fenced, recovered or removed.
    private static func handleMembership(
        _ options: inout NodeOptions, _ configuration: Configuration, _ log: ProcessLog
    ) {
        options.nodeWasFenced = {
            SelfRestart.begin(log, "the other nodes have declared this node dead")
        }
        options.hasRecovered = { SelfRestart.begin(log, "range recovery has finished") }
        options.restartAfterDamage = { SelfRestart.begin(log, $0) }
        options.hasLeft = {
            log.write(.notice, "other nodes have taken over; this node is leaving the cluster")
            _ = kill(getpid(), SIGTERM)
        }
        options.isRemoved = { Removal.end(configuration.dataDirectory, log) }
    }

    private static func accessControl(
        _ configuration: Configuration, _ log: ProcessLog
    ) throws -> AccessControl {
        let loader = ExternalAccessLoader(
            .init(
                wallTime: { Clocks.wall }, now: { Clocks.boot },
                warn: { log.write(.warning, $0.escapedForLog) }))
        return try attempt(log, ServeExit.configuration) { () throws(PolicyFileError) in
            try AccessControl(
                configuration, external: { loader.load($0) }, wallTime: { Clocks.wall },
                random: { SecureRandom.bytes($0) })
        }
    }

    /// Writes the ready file. If that fails, stops the node, because the parent process would never
    /// learn that it is ready.
    private static func tell(
        _ readyFile: String, _ report: NodeReport, _ node: Node, _ log: ProcessLog
    ) throws {
        do {
            try attempt(log, ServeExit.machine) { () throws(FileError) in
                try ReadyFile.write(readyFile, report)
            }
        } catch {
            node.handle.stop()
            node.join()
            throw error
        }
    }

    private static func attempt<R, Failure: Error>(
        _ log: ProcessLog, _ code: ExitCode, _ body: () throws(Failure) -> R
    ) throws -> R {
        do {
            return try body()
        } catch {
            log.write(.error, "\(error)")
            throw code
        }
    }

    private static func webhooks(
        _ configuration: Configuration, _ hub: PlatformEventHub, _ metrics: WebhookMetrics,
        _ log: ProcessLog
    ) throws -> Webhooks {
        try attempt(log, ServeExit.configuration) { () throws(PolicyFileError) in
            try Webhooks(
                configuration.webhooks, hub: hub, metrics: metrics, clock: { Clocks.boot },
                wallTime: { Clocks.wall },
                log: { log.write($0, $1) })
        }
    }

    private static func eventLog(
        _ options: Configuration.Log, _ log: ProcessLog
    ) -> LogEventSink {
        LogEventSink(
            atLeast: EventLevel(options.events), clock: { Clocks.boot },
            write: { log.write($0.level, $0.text, fields: $0.record.logFields) })
    }
}

/// The system clocks. Only Shell code may read them.
enum Clocks {
    static var boot: Instant { EventLoop.clock }

    static var wall: WallTime {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return WallTime(
            milliseconds: UInt64(max(now.tv_sec, 0)) * 1_000 + UInt64(now.tv_nsec) / 1_000_000)
    }
}
