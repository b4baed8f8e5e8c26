import Base
import Broker
import EventLoops
import KV
import NodeServices
import NodeSetup
import Policy

/// Builds a node from its configuration, and owns the parts that live as long as it does: access
/// control, certificates and services. `apus serve` and `ApusKit` both use it.
///
/// ```
///   init -> startServices -> startNode -> reload ... -> (Node.join) -> stop
/// ```
/// One thread calls `init`, the start methods and `stop`; it must call `stop` even if a start
/// fails. Once `startNode` has returned, one other thread may call `reload` and
/// `reportExpiringCertificates`.
package final class NodeAssembly {
    package let environment: NodeEnvironment
    package let access: AccessControl
    package let certificates: CertificateStore
    package let adminGateway: AdminGateway
    /// The program may change these until `startNode`.
    package var options: NodeOptions
    /// Called on another thread when the node learns that its cluster requires logins. The program
    /// may change it until `startNode`.
    package var loginsAreRequired: @Sendable () -> Void = {}
    /// When `reportExpiringCertificates` last ran.
    package private(set) var certificatesCheckedAt = Instant(nanoseconds: 0)
    /// The services that have started.
    private var services: [any NodeService] = []
    private let loginKeeper: LoginRequirementKeeper

    /// Reads the files of access control and TLS. A failure leaves no thread running.
    package init(
        _ configuration: Configuration, _ environment: NodeEnvironment
    ) throws(NodeStartError) {
        self.environment = environment
        let access = try NodeStartError.inConfiguration {
            try AccessControl(
                configuration, external: environment.externalAccess,
                processors: LoopGroup.defaultWorkerCount,
                wallTime: environment.wallTime, random: { SecureRandom.bytes($0) })
        }
        self.access = access
        do throws(NodeStartError) {
            certificates = try NodeStartError.inConfiguration {
                try CertificateStore(configuration)
            }
        } catch {
            access.stop()
            throw error
        }
        adminGateway = AdminGateway(configuration: access.store, access: access)
        options = NodeOptions(
            configuration, access: access, certificates: certificates,
            random: SecureRandom.uint64())
        loginKeeper = LoginRequirementKeeper(
            access.loginRequirement, adminGateway, log: environment.log)
        options.adminGateway = adminGateway
        loadLoginRequirement(configuration)
        connectLog(configuration.log)
        connectMembership()
        reviewCertificateBans(configuration)
    }

    private func loadLoginRequirement(_ configuration: Configuration) {
        guard configuration.storage == .disk else { return }
        let directory = configuration.dataDirectory
        let isAlone = !configuration.listeners.contains { $0.kind == .links }
        access.loginRequirement.load(
            from: directory,
            knowledge: isAlone || DataDirectory.belongsToMember(directory) ? .saved : .unknown)
    }

    private func connectLog(_ levels: Configuration.Log) {
        options.sinks = [
            LogEventSink(
                atLeast: EventLevel(levels.events), clock: { EventLoop.clock },
                write: environment.logEvent)
        ]
        options.log = environment.log
        options.notice = { [log = environment.log, adminGateway] text in
            log(.notice, text)
            adminGateway.note(obstacle: text)
        }
    }

    private func connectMembership() {
        let changed = environment.membershipChanged
        options.nodeWasFenced = { changed(.fenced) }
        options.hasRecovered = { changed(.recovered) }
        options.mustRejoin = { changed(.rejoining(reason: $0)) }
        options.hasLeft = { changed(.left) }
        options.isRemoved = { changed(.removed) }
        options.restartProcess = environment.restartProcess
    }

    // MARK: Start and stop

    /// Starts the services in order, up to the first that fails.
    package func startServices(_ list: [any NodeService]) throws(NodeStartError) {
        for service in list {
            try service.start()
            services.append(service)
        }
    }

    /// Blocks until the node serves clients, or until `AdminGateway.cancelStart`.
    package func startNode(
        at location: NodeLocator.Location, process: Int32, splitPolicy: (any SplitPolicy)? = nil
    ) throws(NodeStartError) -> Node {
        guard loginKeeper.start(onRequired: loginsAreRequired) else {
            throw NodeStartError(isInConfiguration: false, description: "cannot start a thread")
        }
        let node = try options.start(at: location, process: process, splitPolicy: splitPolicy)
        for service in services { service.nodeStarted() }
        return node
    }

    /// Waits a bounded time for the cluster to store that this node has logins. Call it before the
    /// start is announced, so that the next node to join finds the requirement. Any thread may.
    package func awaitLoginRequirement() { loginKeeper.settle() }

    /// Stops the services and the threads of access control. Call it once, when no loop is running.
    package func stop() {
        for service in services { service.stop() }
        loginKeeper.stop()
        access.stop()
    }

    // MARK: Reload

    /// Applies a changed configuration to the running node. A part that fails does not keep the
    /// others from reloading. Reports an event for each part, and returns those events.
    package func reload(_ configuration: Configuration, _ node: NodeHandle) -> [NodeEvent] {
        var results = [reloadCertificates(configuration, node), reloadAccess(configuration, node)]
        if let result = reloadClusterKeys(configuration) { results.append(result) }
        for service in services {
            let subject = service.reloadSubject
            do {
                guard try service.reload(configuration) == .applied else { continue }
                results.append(report(.reloaded(subject: subject)))
            } catch {
                results.append(report(.reloadFailed(subject: subject, reason: "\(error)")))
            }
        }
        awaitLoginRequirement()
        node.setSysTopics(interval: configuration.sysTopicsInterval)
        node.limits.replace(
            with: NodeLimits(
                configuration, memory: ProcessMemory.available,
                descriptorLimit: DescriptorLimit.current))
        return results
    }

    /// Returns nil if the keys have not changed.
    private func reloadClusterKeys(_ configuration: Configuration) -> NodeEvent? {
        let subject = ReloadSubject.clusterKeys
        let rotation = KeyRotation(
            node: options.node, keyring: options.keyring, peers: options.peerDirectory,
            log: environment.log)
        do {
            return try rotation.reload(configuration) ? report(.reloaded(subject: subject)) : nil
        } catch {
            return report(.reloadFailed(subject: subject, reason: "\(error)"))
        }
    }

    private func reloadAccess(_ configuration: Configuration, _ node: NodeHandle) -> NodeEvent {
        let subject = ReloadSubject.access
        // Wake idle loops, which would otherwise keep authorizing their sessions by the old rules.
        // Do so even after a failed reload, because removed users and new bans still take effect.
        defer { node.wake() }
        do {
            try adoptAuthorityTenants(configuration)
            try access.reload(configuration)
        } catch {
            return report(.reloadFailed(subject: subject, reason: "\(error)"))
        }
        for warning in access.warnings { environment.log(.warning, warning) }
        reviewCertificateBans(configuration)
        return report(.reloaded(subject: subject))
    }

    /// Reports an event for each certificate or CRL that is about to expire.
    package func reportExpiringCertificates() {
        certificatesCheckedAt = EventLoop.clock
        for event in certificates.expiring(environment.wallTime()) { report(event) }
    }

    /// Passes an event to the sinks that want it, and returns it.
    @discardableResult
    package func report(_ event: NodeEvent) -> NodeEvent {
        let record = EventRecord(
            milliseconds: environment.wallTime().milliseconds, tenant: "", subject: nil,
            event: .node(event))
        for sink in options.sinks where sink.wanted.contains(record.event.kind) {
            sink.receive([record])
        }
        return event
    }
}
