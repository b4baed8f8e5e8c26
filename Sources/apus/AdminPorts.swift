import Admin
import AdminEndpoints
import Base
import EventLoops
import NodeRuntime
import NodeServices
import NodeSetup
import Policy

/// The HTTP listeners of a node. They all share the same API keys.
final class AdminPorts: NodeService {
    let reloadSubject = "API keys"
    let control: AdminControl
    /// Warnings about the key file as it was at startup.
    let warnings: [String]
    /// The name and bound address of each listener, in configuration order.
    private(set) var listeners: [(name: String, address: String)] = []
    private let configuration: Configuration
    private let state: AdminState
    private let ownKey: OwnKey
    private let access: AccessControl
    private let adminGateway: AdminGateway
    private let certificates: CertificateStore
    private let log: ProcessLog
    private var servers: [AdminServer] = []

    init(
        _ configuration: Configuration, _ assembly: NodeAssembly, _ log: ProcessLog
    ) throws(NodeStartError) {
        let keys = try NodeStartError.inConfiguration {
            try APIKeyTable.read(configuration.admin.apiKeyFile)
        }
        warnings = keys.warnings.messages
        self.configuration = configuration
        access = assembly.access
        adminGateway = assembly.adminGateway
        certificates = assembly.certificates
        self.log = log
        control = AdminControl(configuration, assembly, log: log)
        state = AdminState(
            version: Release.version, startedAtMilliseconds: Clocks.wall.milliseconds,
            keys: keys, bodyBytesMax: configuration.admin.bodyBytesMax, process: control.forAPI,
            certificates: certificates.contexts,
            requestLimits: Self.requestLimits(DescriptorLoan(assembly.options)),
            memory: assembly.options.load.large)
        ownKey = OwnKey(configuration, state, assembly.access.loginRequirement, log)
        assembly.options.directoryIsReady = { [ownKey] in
            guard let failure = ownKey.refresh()?.failure else { return }
            log.write(.error, "the API accepts only stored keys: \(failure)")
        }
        assembly.loginsAreRequired = { [ownKey, requirement = access.loginRequirement] in
            guard let key = ownKey.refresh(), !requirement.hasOwnLogins else { return }
            if let failure = key.failure {
                return log.write(.error, "the API accepts only stored keys: \(failure)")
            }
            log.write(.notice, StartLines.generatedKey(configuration, because: "the cluster"))
        }
    }

    private static func requestLimits(_ loan: DescriptorLoan) -> RequestLimits {
        var limits = RequestLimits()
        limits.descriptorRoom = { loan.room }
        limits.reportDescriptors = { loan.setCount($0) }
        limits.reportRecallableDescriptors = { loan.setRecallableCount($0) }
        return limits
    }

    func start() throws(NodeStartError) {
        for listener in configuration.listeners where listener.kind == .http {
            var options = AdminOptions(address: listener.address)
            options.proxyProtocol = listener.proxyProtocol
            options.trustedNetworks = listener.trustedNetworks
            options.servesBifroMQ = configuration.admin.servesBifroMQ
            options.tls = certificates.context(of: listener.name)
            options.logRefusal = { [log] in log.write(.notice, $0) }
            do throws(AdminError) {
                let server = try AdminServer(
                    options, routes: RouteTable.routes(for: options), adminGateway: adminGateway,
                    state: state)
                servers.append(server)
                listeners.append((listener.name, server.address))
            } catch {
                stop()
                throw NodeStartError(isInConfiguration: false, description: "\(error)")
            }
        }
    }

    /// Reloads the keys. If the key file is invalid, its old keys stay in effect, but new logins
    /// still close the API.
    func reload(_ configuration: Configuration) throws -> ServiceReload {
        for listener in configuration.listeners
        where listener.kind == .http
            && listener.usesTLS != (certificates.context(of: listener.name) != nil)
        {
            log.write(
                .warning, "listener \(listener.name): turning TLS on or off requires a restart")
        }
        let keys = Result { try APIKeyTable.read(configuration.admin.apiKeyFile) }
        let failure = reloadGeneratedKey(configuration, beside: (try? keys.get()) ?? state.keyTable)
        state.reload(keys: try keys.get(), bodyBytesMax: configuration.admin.bodyBytesMax)
        if let failure { throw failure }
        return .applied
    }

    /// Returns the reason why a key that is needed is missing.
    private func reloadGeneratedKey(_ fresh: Configuration, beside fileKeys: APIKeyTable)
        -> PolicyFileError?
    {
        // Old logins stay in force after a failed reload, and on a listener that needs a restart.
        let hasLogins = fresh.admin.protectsLogins || !access.inspector.isAnonymousOnly
        guard let key = ownKey.refresh(hasLogins: hasLogins, beside: fileKeys) else { return nil }
        if key.failure == nil {
            let owner = hasLogins ? "the node" : "the cluster"
            log.write(.notice, StartLines.generatedKey(configuration, because: owner))
        }
        return key.failure
    }

    func stop() {
        for server in servers { server.stop() }
        servers = []
    }
}
