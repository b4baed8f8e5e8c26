import Base
import NodeRuntime
import NodeSetup

/// The lines that are logged when a node starts serving.
enum StartLines {
    static func write(
        _ log: ProcessLog, _ configuration: Configuration, _ report: NodeReport,
        _ certificateWarnings: [String], _ pollerReason: String?, _ descriptorLimit: UInt64,
        requiresLogins: Bool
    ) {
        log.write(
            .notice,
            "apus \(report.version), node \(report.node) (\(report.name)), process \(report.pid): "
                + "\(report.loops) loops on \(report.poller), open file limit \(descriptorLimit)",
            fields: [
                ("version", .text(report.version)), ("node", .number(Int(clamping: report.node))),
                ("name", .text(report.name)), ("pid", .number(Int(report.pid))),
                ("loops", .number(report.loops)), ("poller", .text(report.poller)),
                ("openFileLimit", .number(Int(clamping: descriptorLimit))),
            ])
        if let pollerReason { log.write(.notice, "poller: \(pollerReason)") }
        log.write(.notice, storage(configuration))
        if configuration.cluster.role == .store {
            log.write(.notice, "cluster.role: store; this node opens no MQTT listener")
        }
        for (name, address) in report.listeners {
            let listener = configuration.listeners.first { $0.name == name }
            write(log, name, address, listener)
        }
        // The cluster loop opens the gossip listener, so it is not in `report.listeners`.
        for listener in configuration.listeners where listener.kind == .gossip {
            write(log, listener.name, listener.endpoint.description, listener)
        }
        for line in consoleLines(configuration, report) { log.write(.notice, line) }
        for line in AccessSummary.lines(configuration) { log.write(.notice, line) }
        if configuration.generatesAPIKey { log.write(.notice, generatedKey(configuration)) }
        if requiresLogins, let notice = closedDefault(configuration) { log.write(.warning, notice) }
        if !configuration.requiresAPIKey, !requiresLogins, missingHTTP(configuration) == nil {
            log.write(
                .notice,
                "API: no key is required, so every process on this host is an administrator; set "
                    + "admin.apiKeyFile before you put a proxy in front of it")
        }
        for warning in certificateWarnings + AccessSummary.warnings(configuration) {
            log.write(.warning, warning)
        }
        let resources = HostReader.read(
            directory: configuration.dataDirectory, descriptorLimit: descriptorLimit)
        for finding in Preflight.findings(resources, configuration) {
            log.write(.warning, "preflight: \(finding)")
        }
    }

    static func generatedKey(_ configuration: Configuration, because owner: String = "the node")
        -> String
    {
        "the API and /metrics require a key, because \(owner) has logins; the node keeps a "
            + "generated key in \(GeneratedKey.path(in: configuration.dataDirectory)). Give "
            + "scripts and scrapers a key from 'apus ctl keys create'"
    }

    /// What a node without logins does in a cluster that requires them.
    static func closedDefault(_ configuration: Configuration) -> String? {
        guard !configuration.admin.protectsLogins,
            configuration.listeners.contains(where: {
                $0.kind.isForClients && configuration.hasDefaultMethod($0)
            })
        else { return nil }
        return "anonymous clients are refused, because the cluster requires logins; set "
            + "authentication.order, or run 'apus ctl cluster login-requirement --clear'"
    }

    /// Configuring an MQTT listener turns off the default HTTP listener, which is easy to miss.
    static func missingHTTP(_ configuration: Configuration) -> String? {
        guard !configuration.listeners.contains(where: { $0.kind == .http }) else { return nil }
        return "no HTTP listener, so the web console, 'apus ctl', health checks and metrics are "
            + "off; to use them, set listeners.http to 127.0.0.1:8091"
    }

    private static func consoleLines(_ configuration: Configuration, _ report: NodeReport)
        -> [String]
    {
        if let notice = missingHTTP(configuration) { return [notice] }
        return report.listeners.compactMap { name, address in
            // A browser can neither open a Unix socket nor send a PROXY header.
            guard let listener = configuration.listeners.first(where: { $0.name == name }),
                listener.kind == .http, !listener.proxyProtocol, !address.hasPrefix("unix:"),
                let colon = address.lastIndex(of: ":")
            else { return nil }
            let start = "web console on \(listener.usesTLS ? "https" : "http")://"
            return ["", "0.0.0.0", "[::]"].contains(address[..<colon])
                ? "\(start)localhost\(address[colon...])/ and on this host's other addresses"
                : "\(start)\(address)/"
        }
    }

    private static func storage(_ configuration: Configuration) -> String {
        guard configuration.storage == .disk else {
            return
                "storage: memory; sessions, subscriptions and retained messages are lost when the "
                + "process exits"
        }
        guard configuration.cluster.role.storesData else {
            return "cluster.role: front; other nodes keep the data, and "
                + "\(configuration.dataDirectory) is emptied at every start"
        }
        let fsync = configuration.fsync
        let relaxed = [
            ("dist", fsync.dist), ("inbox", fsync.inbox), ("retain", fsync.retain),
            ("system", fsync.system),
        ].filter { !$0.1 }.map(\.0)
        let text = "data is kept in \(configuration.dataDirectory)"
        return relaxed.isEmpty
            ? text + ", synced before it is acknowledged"
            : text
                + "; fsync is off for \(relaxed.joined(separator: ", ")): a power failure may lose "
                + "acknowledged data"
    }

    private static func write(
        _ log: ProcessLog, _ name: String, _ address: String, _ listener: ListenerConfiguration?
    ) {
        var text = "listener \(name): "
        let path = listener.flatMap { $0.path.hasPrefix("/") ? $0.path : nil } ?? "/mqtt"
        switch listener?.kind {
        case .tls: text += "MQTT over TLS on \(address)"
        case .ws: text += "MQTT over WebSocket on \(address)\(path)"
        case .wss: text += "MQTT over WebSocket and TLS on \(address)\(path)"
        case .http:
            let scheme = listener?.usesTLS == true ? "https" : "http"
            text += "API, health and metrics on \(scheme)://\(address)"
        case .links: text += "links from other nodes on \(address)"
        case .gossip: text += "gossip on \(address), UDP and TCP"
        case .tcp, nil: text += "MQTT on \(address)"
        }
        if listener?.proxyProtocol == true { text += ", behind a PROXY header" }
        if let tenant = listener?.tenant, !tenant.isEmpty { text += ", tenant \(tenant)" }
        log.write(.notice, text, fields: [("listener", .text(name)), ("address", .text(address))])
    }
}
