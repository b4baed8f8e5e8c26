import Base
import CommandLines
import Connectors
import EventLoops
import FoundationEssentials
import Glibc
import Integrations
import NodeRuntime
import NodeServices
import NodeSetup
import SinkRuntime

/// The exit codes of `apus serve`. An invalid command line exits with 64.
///
/// | code | meaning |
/// |---|---|
/// | 0 | stopped on request, even if clients were disconnected at the drain timeout |
/// | 1 | the configuration, or a file that it references, is invalid |
/// | 2 | host error: address in use, poller, data directory or ready file |
/// | 3 | the event loops did not stop in time, which is a bug in Apus |
/// | 4 | the node is no longer a member of its cluster, so a restart does not help |
///
/// A violated invariant terminates the process with a signal, after writing the reason to standard
/// error.
enum ServeExit {
    static let configuration = ExitCode(1)
    static let machine = ExitCode(2)
    static let stuck = ExitCode(3)
    static let removed = ExitCode(4)
}

/// Runs a node with its services until it is asked to stop.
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
        let loader = ExternalAccessLoader(
            .init(
                wallTime: { Clocks.wall }, now: { Clocks.boot }, database: PostgresPool.make,
                warn: { log.write(.warning, $0.escapedForLog) }))
        let assembly = try attempt(configuration, log) { () throws(NodeStartError) in
            try NodeAssembly(configuration, environment(configuration, loader, log))
        }
        defer { assembly.stop() }
        let admin = try attempt(configuration, log) { () throws(NodeStartError) in
            try startServices(assembly, configuration, loader, log)
        }
        let systemd = SystemdLink(ProcessInfo.processInfo.environment, pid: getpid())
        let startWatch = StartWatch(log, systemd) { [gateway = assembly.adminGateway] in
            gateway.obstacle
        }
        let node = try attempt(configuration, log) { () throws(NodeStartError) in
            try startNode(assembly, configuration, log)
        }
        admin.control.nodeStarted(node.handle)
        startWatch.end()
        let report = NodeReport(node, assembly.options, admin)
        StartLines.write(
            log, configuration, report, assembly.certificates.warnings, node.pollerReason,
            descriptorLimit, requiresLogins: assembly.access.loginRequirement.isInForce)
        admin.control.monitor.start(listeners: report.listeners)
        ServeControl(written, node.handle, assembly, admin.control, log, systemd, reload).start()
        assembly.awaitLoginRequirement()
        if let readyFile { try write(readyFile, report, node, log) }
        systemd.ready()
        node.join()
        log.write(.notice, "stopped")
    }

    /// Creates and starts the services. The HTTP listeners open before the node, which may wait a
    /// long time for the rest of its cluster.
    private static func startServices(
        _ assembly: NodeAssembly, _ configuration: Configuration, _ loader: ExternalAccessLoader,
        _ log: ProcessLog
    ) throws(NodeStartError) -> AdminPorts {
        try NodeStartError.inConfiguration {
            try loader.registerMetrics(in: assembly.adminGateway.serviceMetrics)
        }
        let admin = try AdminPorts(configuration, assembly, log)
        for warning in assembly.access.warnings + admin.warnings { log.write(.warning, warning) }
        let webhooks = try WebhookService(configuration, assembly)
        try assembly.startServices([admin, webhooks, SinkService(configuration, assembly)])
        return admin
    }

    private static func environment(
        _ configuration: Configuration, _ loader: ExternalAccessLoader, _ log: ProcessLog
    ) -> NodeEnvironment {
        var environment = NodeEnvironment(
            wallTime: { Clocks.wall }, log: { log.write($0, $1) },
            logEvent: { log.write($0.level, $0.text, fields: $0.record.logFields) },
            membershipChanged: { handle($0, configuration.dataDirectory, log) })
        environment.externalAccess = { loader.load($0) }
        environment.restartProcess = { SelfRestart.begin(log, $0) }
        return environment
    }

    private static func handle(
        _ change: NodeEnvironment.MembershipChange, _ dataDirectory: String, _ log: ProcessLog
    ) {
        switch change {
        case .fenced: SelfRestart.begin(log, "the other nodes have declared this node dead")
        case .recovered: SelfRestart.begin(log, "range recovery has finished")
        case .rejoining(let reason): SelfRestart.begin(log, reason)
        case .left:
            log.write(.notice, "other nodes have taken over; this node is leaving the cluster")
            _ = kill(getpid(), SIGTERM)
        case .removed: Removal.end(dataDirectory, log)
        }
    }

    /// Waits as long as necessary for DNS names and other nodes, then starts the loops.
    private static func startNode(
        _ assembly: NodeAssembly, _ configuration: Configuration, _ log: ProcessLog
    ) throws(NodeStartError) -> Node {
        let location = try NodeStartError.inConfiguration {
            // Check the cluster key file first, so that an invalid one aborts startup before any
            // waiting.
            _ = try ClusterKeyFiles.read(configuration)
            for text in ClusterKeyCheck.warnings(configuration.cluster) {
                log.write(.warning, text)
            }
            return try NodeAddress.locate(configuration, log, notice: assembly.options.notice)
        }
        return try assembly.startNode(at: location, process: getpid())
    }

    /// Writes the ready file. If that fails, stops the node, because the parent process would never
    /// learn that it is ready.
    private static func write(
        _ readyFile: String, _ report: NodeReport, _ node: Node, _ log: ProcessLog
    ) throws {
        do {
            try ReadyFile.write(readyFile, report)
        } catch {
            log.write(.error, "\(error)")
            node.handle.stop()
            node.join()
            throw ServeExit.machine
        }
    }

    /// Logs a failure of `body`, and throws its exit code.
    private static func attempt<Value>(
        _ configuration: Configuration, _ log: ProcessLog,
        _ body: () throws(NodeStartError) -> Value
    ) throws -> Value {
        do {
            return try body()
        } catch {
            log.write(.error, "\(error)" + remedy(for: "\(error)", configuration))
            throw error.isInConfiguration ? ServeExit.configuration : ServeExit.machine
        }
    }

    /// Names the option of an address that cannot be bound. The layers that bind know no options.
    private static func remedy(for failure: String, _ configuration: Configuration) -> String {
        func mentions(_ text: String) -> Bool { failure.firstRange(of: text) != nil }
        let listener = configuration.listeners.last { listener in
            [": ", " (UDP): "].contains { mentions(" on \(listener.address)\($0)") }
        }
        let option = "listeners.\(listener?.name ?? "NAME").address"
        if mentions("Address already in use") {
            return "; stop the program that uses it, or change \(option)"
        }
        return mentions("Cannot assign requested address") ? "; change \(option)" : ""
    }
}
