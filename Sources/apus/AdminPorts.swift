import Admin
import Base
import Broker
import Policy

/// The HTTP listeners of a node. They all share the same API keys.
final class AdminPorts {
    private let state: AdminState
    let control: AdminControl
    private let certificates: CertificateStore
    private let log: ProcessLog
    private var servers: [AdminServer] = []
    /// The name and bound address of each listener, in configuration order.
    private(set) var listeners: [(name: String, address: String)] = []

    /// The caller reads `keys` beforehand, so that an invalid key file aborts startup before any
    /// port opens.
    init(
        _ configuration: Configuration, adminGateway: AdminGateway, keys: APIKeyTable,
        certificates: CertificateStore, log: ProcessLog, sinks: [any EventSink]
    ) throws(AdminError) {
        self.certificates = certificates
        self.log = log
        control = AdminControl(configuration.log, log: log, sinks: sinks)
        state = AdminState(
            version: Release.version, startedAtMilliseconds: Clocks.wall.milliseconds,
            keys: keys, bodyBytesMax: configuration.admin.bodyBytesMax, process: control.forAPI,
            certificates: certificates.contexts)
        for listener in configuration.listeners where listener.kind == .http {
            var options = AdminOptions(address: listener.address)
            options.proxyProtocol = listener.proxyProtocol
            options.trustedNetworks = listener.trustedNetworks
            options.servesBifroMQ = configuration.admin.servesBifroMQ
            options.tls = certificates.context(of: listener.name)
            options.logRefusal = { log.write(.notice, $0) }
            do throws(AdminError) {
                let server = try AdminServer(options, adminGateway: adminGateway, state: state)
                servers.append(server)
                listeners.append((listener.name, server.address))
            } catch {
                stop()
                throw error
            }
        }
    }

    /// Reloads the key file. If it is invalid, the old keys stay in effect.
    func reload(_ configuration: Configuration) throws(PolicyFileError) {
        for listener in configuration.listeners
        where listener.kind == .http
            && listener.usesTLS != (certificates.context(of: listener.name) != nil)
        {
            log.write(
                .warning, "listener \(listener.name): turning TLS on or off requires a restart")
        }
        state.reload(
            keys: try APIKeyTable.read(configuration.admin.apiKeyFile),
            bodyBytesMax: configuration.admin.bodyBytesMax)
    }

    func stop() {
        for server in servers { server.stop() }
        servers = []
    }
}
