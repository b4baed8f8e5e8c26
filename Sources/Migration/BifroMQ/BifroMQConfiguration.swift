import ConfigurationFiles
import NodeSetup
import Policy

/// Converts BifroMQ's standalone.yml to the configuration of a single node.
///
/// BifroMQ's logins are decided by a plugin, so the result admits only stored users. Each option
/// is converted, belongs to a disabled listener, or is named in a warning.
package struct BifroMQConfiguration {
    private static let listeners: [(kind: String, port: UInt32, usesTLS: Bool)] = [
        ("tcp", 1883, false), ("tls", 1884, true), ("ws", 8080, false), ("wss", 8443, true),
    ]

    package private(set) var warnings = [
        "logins and permissions come from a plugin, so only stored users can log in; add them with "
            + "'apus ctl users import', after you have restricted their topics with "
            + "'apus ctl rules import'",
        "BifroMQ accepts a load balancer's PROXY header on any port; if yours sends one, set "
            + "proxyProtocol and trustedNetworks on its listeners",
        "the defaults of tenant settings differ; see Docs/Compare/FROM-BIFROMQ.md",
    ]
    private var lines: [String] = []
    private var options: BifroMQOptions
    /// The prefix of the MQTT options, which changed with BifroMQ 4.0.
    private let server: String
    private let directory: String

    package var text: String { lines.joined(separator: "\n") + "\n" }

    /// `directory` is where BifroMQ finds certificates with relative paths.
    package init(_ bytes: [UInt8], path: String, directory: String) throws {
        try ForeignFile.refuse(bytes, path: path, except: .bifroMQConfiguration)
        let root = try ConfigurationFile.parse(
            bytes, path: path, allowsNestedLists: true)
        guard case .map(let sections, _) = root,
            sections.contains(where: { $0.name.hasSuffix("Config") || $0.name.hasSuffix("FQN") })
        else {
            throw PolicyFileError(
                path: path, problem: "has no section such as mqttServiceConfig",
                remedy: "name BifroMQ's standalone.yml")
        }
        guard !sections.contains(where: { ["tcpPort", "tcpEnabled", "host"].contains($0.name) })
        else {
            throw PolicyFileError(
                path: path, problem: "has the layout of BifroMQ 1, which cannot be converted",
                remedy: "translate it as in Docs/Compare/FROM-BIFROMQ.md")
        }
        options = BifroMQOptions(root)
        server =
            sections.contains { $0.name == "mqttServerConfig" }
            ? "mqttServerConfig." : "mqttServiceConfig.server."
        self.directory = directory
        try addListeners()
        try addAPI()
        lines += ["authentication:", "  order: [store]"]
        for (name, section, option) in [
            ("maxConnPerSec", "limits", "connectRate"),
            ("maxDisconnPerSec", "shutdown", "disconnectRate"),
            ("maxMsgByteSize", "tenantDefaults", "MaxUserPayloadBytes"),
        ] {
            if let value = try options.number(server + name) {
                lines += ["\(section):", "  \(option): \(value)"]
            }
        }
        warnings += options.unread.map {
            "\($0.escapedForLog) is not converted: \(Self.advice($0))"
        }
        let result = try ConfigurationFile.parse(text, path: path)
        if let error = ConfigurationDecoder.decode([result]).errors.first {
            throw PolicyFileError(path: path, problem: "cannot be converted", remedy: error.problem)
        }
    }

    private mutating func addListeners() throws(OptionError) {
        let isServing = try options.flag(server + "enable") ?? true
        let timeout = try options.number(server + "connTimeoutSec") ?? 20
        // The other listeners inherit this address.
        let commonHost = options.text(server + "tcpListener.host") ?? "0.0.0.0"
        lines.append("listeners:")
        for (kind, standardPort, usesTLS) in Self.listeners {
            let prefix = server + kind + "Listener."
            guard try options.flag(prefix + "enable") ?? !usesTLS, isServing,
                let tls = usesTLS ? try tlsLines(prefix + "sslConfig.", kind) : []
            else {
                options.discard(prefix)
                if !usesTLS { lines.append("  \(kind): off") }
                continue
            }
            let host = options.text(prefix + "host") ?? commonHost
            let port = try options.number(prefix + "port") ?? standardPort
            let address =
                (host == "localhost" ? "127.0.0.1" : host.contains(":") ? "[\(host)]" : host)
                + ":\(port)"
            lines +=
                [
                    "  \(kind):", "    address: \(address.quotedForJSON)",
                    "    connectTimeout: \(timeout)s",
                ] + tls
            if kind.hasPrefix("ws") {
                lines.append(
                    "    path: " + (options.text(prefix + "wsPath") ?? "/mqtt").quotedForJSON)
            }
        }
    }

    /// Returns nil if the listener cannot be converted.
    private mutating func tlsLines(_ prefix: String, _ kind: String) throws(OptionError)
        -> [String]?
    {
        let modes = ["NONE": "none", "OPTIONAL": "optional", "REQUIRE": "required"]
        let mode =
            try options.value(prefix + "clientAuth", "NONE, OPTIONAL or REQUIRE") {
                modes[$0.uppercased()]
            } ?? "optional"
        let authorities = file(prefix + "trustCertsFile")
        guard let chain = file(prefix + "certFile"), let key = file(prefix + "keyFile"),
            authorities != nil || mode != "required"
        else {
            warnings.append(
                "\(kind)Listener is not converted: it needs certFile and keyFile, and with "
                    + "clientAuth REQUIRE also trustCertsFile")
            return nil
        }
        let own = ["    certificates: [\(chain)]", "    keys: [\(key)]"]
        guard let authorities, mode != "none" else { return own }
        return own + ["    authorities: \(authorities)", "    clientCertificate: \(mode)"]
    }

    private mutating func file(_ name: String) -> String? {
        options.text(name).map { ($0.hasPrefix("/") ? $0 : directory + "/" + $0).quotedForJSON }
    }

    /// The port also serves the console and `apus ctl`, which can do more than BifroMQ's API.
    private mutating func addAPI() throws(OptionError) {
        let port = try options.number("apiServerConfig.httpPort") ?? 8091
        lines.append("  http: \"127.0.0.1:\(port)\"")
        guard try options.flag("apiServerConfig.enable") ?? true else {
            return options.discard("apiServerConfig.")
        }
        lines += ["admin:", "  bifromqAPI: true"]
        warnings.append("the HTTP API listens on loopback; other hosts need admin.apiKeyFile")
    }

    private static func advice(_ name: String) -> String {
        let known: KeyValuePairs = [
            "FQN": "Apus loads no Java plugins", "Threads": "see the option loops",
            "dataPathRoot": "Apus cannot read that data; see the option dataDirectory",
            "fsyncWAL": "see the options below fsync",
            "EngineConfig.type": "see the "
                + "option storage",
            "PerRange": "see cluster.voters and cluster.replicas",
            "maxConnBandwidth": "see InBoundBandWidth and OutBoundBandWidth",
            "maxContentLength": "see admin.bodyBytesMax", "apiServerConfig": "see listeners.http",
            "clusterConfig": "this is a single node; see Docs/Run/CLUSTER.md",
            "rpc": "see listeners.links and cluster.keyFile",
        ]
        return known.first { name.contains($0.key) }?.value ?? "Apus has no such option"
    }
}
