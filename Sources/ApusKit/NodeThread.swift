import Base
import FoundationEssentials
import Glibc
import NodeRuntime
import NodeServices
import NodeSetup
import Policy
import SinkRuntime
import Sinks

/// The thread that starts an embedded node, owns it while it runs, and releases it.
struct NodeThread {
    /// Receives the bound addresses, or the reason why the node did not start.
    typealias Started = CheckedContinuation<Result<[String: String], ApusNode.Failure>, Never>

    private let embedded: ApusNode.Configuration
    private let lifetime: NodeLifetime

    init(_ embedded: ApusNode.Configuration, _ lifetime: NodeLifetime) {
        self.embedded = embedded
        self.lifetime = lifetime
    }

    func start(_ started: Started) {
        let hasStarted = DetachedThread.start(name: "apus") {
            do throws(ApusNode.Failure) {
                try run(started)
            } catch {
                started.resume(returning: .failure(error))
            }
            lifetime.finish()
        }
        if hasStarted { return }
        started.resume(returning: .failure(ApusNode.Failure(.host, "cannot start a thread")))
        lifetime.finish()
    }

    /// Returns when the node has stopped. Throws only before `started` has been resumed.
    private func run(_ started: Started) throws(ApusNode.Failure) {
        let (configuration, warnings) = try EmbeddedOptions.load(embedded)
        let log = EmbeddedLog(level: EventLevel(configuration.log.level), output: embedded.log)
        defer { log.close() }
        let assembly = try attempt { try NodeAssembly(configuration, environment(log)) }
        defer { assembly.stop() }
        for warning in warnings + assembly.access.warnings + assembly.certificates.warnings {
            log.write(.warning, warning)
        }
        addExtensions(to: &assembly.options, assembly.access)
        let sinks = SinkEnvironment(
            assembly.adminGateway, assembly.environment, configuration.sinks,
            memoryLimit: { [limits = assembly.options.limits] in limits.current.memory }
        ) {
            [connectors = embedded.connectors] definition, context throws(ConnectorFailure) in
            try CustomSinkConnector(definition, context, among: connectors)
        }
        try attempt { try assembly.startServices([SinkService(sinks)]) }
        lifetime.prepare(assembly.adminGateway)
        let node = try startNode(assembly, configuration)
        lifetime.run(node.handle, drainTimeout: configuration.shutdown.drainTimeout)
        let addresses = node.listeners.map { ($0.name, $0.address.text) }
        for (name, address) in addresses { log.write(.notice, "listener \(name): \(address)") }
        assembly.awaitLoginRequirement()
        started.resume(returning: .success(Dictionary(addresses) { first, _ in first }))
        node.join()
        log.write(.notice, "stopped")
    }

    private func addExtensions(to options: inout NodeOptions, _ access: AccessControl) {
        if let custom = embedded.authenticator {
            options.authenticator = CustomAuthenticator(custom: custom, builtIn: access)
        }
        if let custom = embedded.authoriser {
            options.authoriser = CombinedAuthoriser(custom: custom, builtIn: access)
        }
        if let throttler = embedded.throttler { options.throttler = throttler }
        options.sinks += embedded.eventSinks
    }

    private func environment(_ log: EmbeddedLog) -> NodeEnvironment {
        NodeEnvironment(
            wallTime: { Self.wallTime }, log: { log.write($0, $1) },
            logEvent: { log.write($0.level, $0.text) }, membershipChanged: { handle($0) })
    }

    /// Stops the node where `apus serve` would restart or exit its process.
    private func handle(_ change: NodeEnvironment.MembershipChange) {
        switch change {
        case .fenced, .recovered, .rejoining: lifetime.end(.restartRequired, isGraceful: false)
        case .left: lifetime.end(.removed, isGraceful: true)
        case .removed: lifetime.end(.removed, isGraceful: false)
        }
    }

    private func startNode(
        _ assembly: NodeAssembly, _ configuration: Configuration
    ) throws(ApusNode.Failure) -> Node {
        let notice = assembly.options.notice
        let location = try attempt {
            try NodeLocator(configuration).wait(notice: notice) { lifetime.reason != nil }
        }
        do throws(NodeStartError) {
            return try assembly.startNode(
                at: location, process: getpid(), splitPolicy: embedded.splitPolicy)
        } catch {
            switch lifetime.reason {
            case .restartRequired:
                throw ApusNode.Failure(.unavailable, "the cluster ended this start; start again")
            case .removed:
                throw ApusNode.Failure(
                    .host,
                    "this node is no longer a member of its cluster; to join again, start with "
                        + "a new data directory, and keep \(configuration.dataDirectory)")
            case .requested, nil:
                throw ApusNode.Failure(error.isInConfiguration ? .configuration : .host, "\(error)")
            }
        }
    }

    private func attempt<Value>(_ body: () throws -> Value) throws(ApusNode.Failure) -> Value {
        do { return try body() } catch { throw ApusNode.Failure(.configuration, "\(error)") }
    }

    private static var wallTime: WallTime {
        WallTime(milliseconds: UInt64(max(Date().timeIntervalSince1970, 0) * 1_000))
    }
}
