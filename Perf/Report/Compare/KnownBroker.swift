import FoundationEssentials
import Glibc

/// A broker that `compare` can configure and start without a comparison file.
///
/// Apus has its defaults, and FlashMQ as many threads as Apus has loops. The others have their
/// queue limits raised so that they drop nothing under the presets.
package enum KnownBroker: String, CaseIterable, Sendable {
    case apus, mosquitto, flashmq, rabbitmq, nats, forwarder

    /// Parses `[NAME:]KIND[=PROGRAM][,OPTION=VALUE…]`. `generator` is the path of `apus-perf`,
    /// which is also the forwarder. `defaultLoops` is the number that `loops=auto` stands for.
    /// With TLS and `clientAuthorities`, clients need a certificate from a CA in that file.
    package static func spec(
        _ text: String, usesTLS: Bool, clientAuthorities: String? = nil, generator: String,
        defaultLoops: Int
    ) throws(ComparisonError) -> BrokerSpec {
        func failure(_ reason: String) -> ComparisonError {
            ComparisonError(subject: "--broker \(text)", reason: reason)
        }
        let parts = text.split(separator: ",").map { $0.split(separator: "=", maxSplits: 1) }
        let names = parts.first?.first?.split(separator: ":", maxSplits: 1) ?? []
        guard let kind = names.last.flatMap({ KnownBroker(rawValue: String($0)) }) else {
            let kinds = allCases.map(\.rawValue).joined(separator: ", ")
            throw failure("the kind must be one of \(kinds)")
        }
        let options = parts.dropFirst().map { $0.joined(separator: "=") }
        let nodes = value(of: "nodes", in: options).map { Int($0) ?? 0 }
        guard parts.dropFirst().allSatisfy({ $0.count == 2 }), kind.accepts(options) else {
            throw failure(
                "only apus takes options, in the form ,OPTION=VALUE; nats takes nodes, "
                    + "mosquitto takes nodelay=true or false, and flashmq takes loops")
        }
        let loopsText = value(of: "loops", in: options) ?? "auto"
        let loops = loopsText == "auto" ? defaultLoops : Int(loopsText)
        guard kind != .flashmq || loops ?? 0 > 0 else {
            throw failure("loops must be auto or a number above 0")
        }
        guard !usesTLS || [.apus, .mosquitto, .flashmq].contains(kind) else {
            throw failure("--tls works with apus, mosquitto and flashmq only")
        }
        let wanted = parts[0].count == 2 ? String(parts[0][1]) : nil
        guard let program = kind.find(wanted, generator: generator) else {
            throw failure("program not found; give its path as \(kind.rawValue)=PATH")
        }
        let tls = usesTLS ? kind.tlsSettings(clientAuthorities: clientAuthorities) : []
        var spec: BrokerSpec =
            switch kind {
            case .apus: apus(program, options, tls, loops: loops)
            case .mosquitto: mosquitto(program, tls, option: options.first)
            case .flashmq: flashMQ(program, tls, threads: loops ?? 1)
            case .rabbitmq: rabbitMQ(program)
            case .nats: nats(program, nodes: nodes ?? 1)
            case .forwarder: BrokerSpec(name: "", start: [program, "forwarder", "-p", "{port}"])
            }
        spec.name = String(names[0])
        spec.usesTLS = usesTLS
        spec.stores = kind.stores(with: options)
        // The data is discarded, so an orderly shutdown would only cost time.
        spec.endSeconds = 0.1
        if let reason = spec.fault { throw failure(reason) }
        return spec
    }

    private func accepts(_ options: [String]) -> Bool {
        switch self {
        case .apus: true
        case .nats: options.count <= 1 && options.allSatisfy { $0.hasPrefix("nodes=") }
        case .flashmq: options.count <= 1 && options.allSatisfy { $0.hasPrefix("loops=") }
        case .mosquitto: [[], ["nodelay=true"], ["nodelay=false"]].contains(options)
        case .rabbitmq, .forwarder: options.isEmpty
        }
    }

    /// The settings of a listener with TLS, in the broker's own notation.
    private func tlsSettings(clientAuthorities: String?) -> [String] {
        let (certificate, key) = ("{data}/certificate.pem", "{data}/key.pem")
        var settings: [String] = []
        switch self {
        case .apus:
            settings = ["address={host}:{port}", "keys=\(key)", "certificates=\(certificate)"]
            if let clientAuthorities {
                settings += ["clientCertificate=required", "authorities=\(clientAuthorities)"]
            }
            settings = settings.map { "listeners.tls." + $0 }
        case .mosquitto:
            // Started by root, mosquitto would switch to a user that cannot read the key.
            settings = ["certfile \(certificate)", "keyfile \(key)", "user root"]
            if let clientAuthorities {
                settings += ["require_certificate true", "cafile \(clientAuthorities)"]
            }
        case .flashmq:
            settings = ["fullchain \(certificate)", "privkey \(key)"]
            if let clientAuthorities {
                settings.append("client_verification_ca_file \(clientAuthorities)")
            }
        case .rabbitmq, .nats, .forwarder: break
        }
        return settings
    }

    private func stores(with options: [String]) -> String {
        switch self {
        case .apus: Self.apusStores(with: options)
        case .rabbitmq, .nats: "sessions and their messages, synced"
        case .mosquitto, .flashmq, .forwarder: "nothing"
        }
    }

    private static func apusStores(with options: [String]) -> String {
        func isOff(_ name: String) -> Bool {
            ["false", "no", "off"].contains(value(of: name, in: options)?.lowercased())
        }
        guard value(of: "storage", in: options)?.lowercased() != "memory" else { return "nothing" }
        let what =
            isOff("directDelivery")
            ? "sessions and their messages"
            : "sessions, and the messages that they have not acknowledged"
        return what + (isOff("fsync.inbox") ? ", not synced" : ", synced")
    }

    /// The last value of an option counts.
    private static func value(of name: String, in options: [String]) -> String? {
        options.last { $0.hasPrefix(name + "=") }.map { String($0.dropFirst(name.count + 1)) }
    }

    /// Returns the absolute path of the program. Without a path, it is looked for next to the
    /// generator and then on the PATH.
    private func find(_ wanted: String?, generator: String) -> String? {
        if self == .forwarder, wanted == nil { return generator }
        let name = wanted ?? (self == .rabbitmq || self == .nats ? rawValue + "-server" : rawValue)
        let path = ProcessInfo.processInfo.environment["PATH"] ?? ""
        let folders =
            [Self.folder(of: generator)] + path.split(separator: ":").map(String.init)
            + ["/usr/sbin"]
        let candidates = name.contains("/") ? [name] : folders.map { $0 + "/" + name }
        return candidates.first(where: FileManager.default.isExecutableFile)
            .map { URL(fileURLWithPath: $0).path }
    }

    private static func folder(of path: String) -> String {
        URL(fileURLWithPath: path).deletingLastPathComponent().path
    }

    /// The option `nodes` starts a cluster. All other options are passed with `--set`.
    private static func apus(
        _ program: String, _ options: [String], _ tls: [String], loops: Int?
    ) -> BrokerSpec {
        var spec = BrokerSpec(name: "", start: [program, "serve", "--data", "{data}/data"])
        spec.version = [program, "--version"]
        spec.nodes = Int(value(of: "nodes", in: options) ?? "1") ?? 0
        spec.loops = loops
        spec.poller = value(of: "poller", in: options)
        spec.readySeconds = 60
        var settings = tls.isEmpty ? ["listeners.tcp={host}:{port}"] : tls
        if spec.nodes > 1, spec.nodes <= BrokerSpec.nodesMax {
            let members = (1...spec.nodes).map { "127.0.0.\($0):{port2}" }.joined(separator: ",")
            settings += ["listeners.links={host}:{port2}", "cluster.nodes=\(members)"]
            spec.settleSeconds = 1
        }
        settings += options.filter { !$0.hasPrefix("nodes=") }
        spec.start += settings.flatMap { ["--set", $0] }
        return spec
    }

    /// Without TCP_NODELAY, mosquitto takes less CPU at saturation, but can delay a lone message.
    private static func mosquitto(
        _ program: String, _ tls: [String], option: String?
    ) -> BrokerSpec {
        var spec = BrokerSpec(name: "", start: [program, "-c", "{data}/mosquitto.conf"])
        var lines = ["listener {port} {host}"] + tls
        lines += [
            "allow_anonymous true", "max_inflight_messages 0",
            "max_queued_messages 0", "persistence false", "log_type error",
        ]
        func files(nodelay: Bool) -> [String: String] {
            ["mosquitto.conf": lines.joined(separator: "\n") + "\nset_tcp_nodelay \(nodelay)\n"]
        }
        spec.files = files(nodelay: option != "nodelay=false")
        if option == nil { spec.otherFiles = files(nodelay: false) }
        spec.version = [program, "-h"]
        spec.loops = 1
        return spec
    }

    private static func flashMQ(_ program: String, _ tls: [String], threads: Int) -> BrokerSpec {
        var spec = BrokerSpec(name: "", start: [program, "--config-file", "{data}/flashmq.conf"])
        var lines = [
            "thread_count \(threads)", "allow_anonymous true", "log_level error",
            "max_qos_msg_pending_per_client 65535", "max_qos_bytes_pending_per_client 1073741824",
            "client_max_write_buffer_size 268435456", "listen {", "protocol mqtt", "port {port}",
            "inet_protocol ip4", "inet4_bind_address {host}", "tcp_nodelay true",
        ]
        lines += tls
        spec.files = ["flashmq.conf": lines.joined(separator: "\n") + "\n}\n"]
        spec.version = [program, "--version"]
        spec.loops = threads
        return spec
    }

    /// JetStream keeps a replica on every node, and syncs a message before it is acknowledged.
    private static func nats(_ program: String, nodes: Int) -> BrokerSpec {
        var spec = BrokerSpec(name: "", start: [program, "-c", "{data}/nats.conf"])
        var lines = [
            "server_name: '{host}'", "listen: '{host}:{port3}'",
            "jetstream { store_dir: '{data}/data', sync_interval: always }",
            "mqtt { listen: '{host}:{port}', stream_replicas: \(nodes), max_ack_pending: 1000 }",
        ]
        if nodes > 1, nodes <= BrokerSpec.nodesMax {
            let routes = (1...nodes).map { "'nats://127.0.0.\($0):{port2}'" }.joined(separator: ",")
            lines.append("cluster { name: compare, listen: '{host}:{port2}', routes: [\(routes)] }")
            spec.settleSeconds = 8
        }
        spec.files = ["nats.conf": lines.joined(separator: "\n") + "\n"]
        spec.version = [program, "--version"]
        spec.nodes = nodes
        return spec
    }

    /// Persistent sessions get quorum queues, which sync a message before it is acknowledged.
    private static func rabbitMQ(_ program: String) -> BrokerSpec {
        // Erlang would start its port mapper as a daemon that outlives the run. One that is started
        // here belongs to the broker's process group.
        var spec = BrokerSpec(name: "", start: ["/bin/sh", "-c", "epmd & exec \"$0\"", program])
        spec.files = [
            "plugins": "[rabbitmq_mqtt].\n",
            "rabbitmq.conf": """
            listeners.tcp = none
            distribution.listener.interface = {host}
            mqtt.listeners.tcp.1 = {host}:{port}
            mqtt.tcp_listen_options.backlog = 4096
            mqtt.tcp_listen_options.nodelay = true
            mqtt.durable_queue_type = quorum
            mqtt.prefetch = 1000
            log.console = true
            log.console.level = warning
            log.file = false

            """,
        ]
        let path = ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin:/bin"
        spec.environment = [
            "PATH": folder(of: program) + ":" + path, "HOME": "{data}",
            "ERL_EPMD_ADDRESS": "{host}", "ERL_EPMD_PORT": "{port2}",
            "RABBITMQ_DIST_PORT": "{port3}", "RABBITMQ_NODENAME": "compare@localhost",
            "RABBITMQ_CONFIG_FILE": "{data}/rabbitmq.conf",
            "RABBITMQ_ENABLED_PLUGINS_FILE": "{data}/plugins",
            "RABBITMQ_MNESIA_BASE": "{data}/data", "RABBITMQ_LOG_BASE": "{data}/log",
            // Makes the start script replace itself with the broker.
            "RUNNING_UNDER_SYSTEMD": "true",
        ]
        spec.version = [folder(of: program) + "/rabbitmqctl", "version"]
        spec.readySeconds = 120
        spec.settleSeconds = 1
        return spec
    }
}
