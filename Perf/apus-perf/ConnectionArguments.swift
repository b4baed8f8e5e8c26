import Base
import CommandLines
import EventLoops
import MQTT
import NodeSetup
import PerfLoad

/// Options for connecting to the broker. The short names match emqtt_bench's.
struct ConnectionArguments: ParsableArguments {
    @Option(
        name: [.short, .long], help: "Broker hosts, comma-separated, each with an optional :PORT.")
    var host = "127.0.0.1"

    @Option(name: [.short, .long], help: "Port (1883; 8883 with -S, 8083 with --ws, 8084 both).")
    var port: UInt16?

    @Option(name: [.customShort("V"), .customLong("version")], help: "Protocol level: 3, 4 or 5.")
    var version: UInt8 = 4

    @Option(name: [.customShort("u"), .long], help: "User name; may contain %i.")
    var username: String?

    @Option(name: [.customShort("P"), .long], help: "Password.")
    var password: String?

    @Option(help: "CSV file with a user and a password for each client.", completion: .file())
    var credentials: String?

    @Option(name: [.short, .customLong("keepalive")], help: "Keep alive, such as 60s.")
    var keepAlive = Seconds(300)

    @Option(
        name: [.customShort("R"), .customLong("connrate")],
        help: "Connections opened per second; 0 for no limit.")
    var connectsPerSecond = 0.0

    @Option(
        name: [.short, .long], help: "Milliseconds between two connections, instead of -R.")
    var interval: Seconds?

    @Option(help: "Maximum concurrent connection attempts on each loop.")
    var inFlightConnects = 64

    @Option(
        name: .customLong("num-retry-connect"), help: "Reconnect attempts for each client.")
    var retries = 0

    @Option(name: .customLong("ifaddr"), help: "Comma-separated source addresses, used in turn.")
    var sources: String?

    @Flag(name: [.customShort("S"), .customLong("ssl")], help: "Connects with TLS.")
    var usesTLS = false

    @Option(
        name: .customLong("cacertfile"), help: "PEM file of trusted CA certificates.",
        completion: .file())
    var authorities: String?

    @Option(
        name: .customLong("certfile"), help: "PEM file of the client certificate.",
        completion: .file())
    var certificate: String?

    @Option(
        name: .customLong("keyfile"), help: "PEM file of the client's private key.",
        completion: .file())
    var key: String?

    @Option(name: .customLong("server-name"), help: "Name expected in the server's certificate.")
    var serverName: String?

    @Option(help: "TLS key exchange group, such as X25519 or P-384.")
    var tlsGroup: String?

    @Flag(help: "A client that connects again asks to resume its TLS session.")
    var tlsResume = false

    @Flag(help: "Does not verify the server's certificate.")
    var insecure = false

    @Flag(name: .customLong("ws"), help: "Connects over WebSocket.")
    var usesWebSocket = false

    @Option(name: .customLong("ws-path"), help: "URL path of the WebSocket endpoint.")
    var webSocketPath = "/mqtt"

    /// Builds the connection settings from these arguments.
    func target() throws -> TargetOptions {
        let hosts = host.split(separator: ",").map { text -> (name: String, port: UInt16) in
            // An IPv6 address has several colons, and takes its port from -p.
            let parts = text.split(separator: ":", omittingEmptySubsequences: false)
            guard parts.count == 2, !text.hasPrefix("/"), let own = UInt16(parts[1]) else {
                return (String(text), chosenPort)
            }
            return (String(parts[0]), own)
        }
        let addresses = try hosts.map { host -> ListenerAddress in
            if host.name.hasPrefix("/") { return .unix(path: host.name) }
            return .ip(PeerAddress(try HostAddress.resolve(host.name), port: host.port))
        }
        var target = TargetOptions(addresses: addresses)
        guard let version = ProtocolVersion(rawValue: version) else {
            throw ValidationError("-V must be 3, 4 or 5")
        }
        target.version = version
        target.username = username.map { TextPattern($0) }
        target.password = password
        if let credentials {
            target.logins = try LoginFile.logins(
                FileBytes.read(credentials, limit: 256 << 20), path: credentials)
            guard !target.logins.isEmpty else {
                throw ValidationError("\(credentials) has no users")
            }
        }
        guard let keepAlive = UInt16(exactly: keepAlive.count) else {
            throw ValidationError("--keepalive must be at most 65535s")
        }
        target.keepAlive = keepAlive
        target.retries = retries
        target.serverName = serverName ?? hosts.first?.name ?? host
        if usesWebSocket { target.webSocketPath = webSocketPath }
        if usesTLS { target.tls = tlsOptions() }
        target.resumesTLS = usesTLS && tlsResume
        target.sources = try (sources ?? "").split(separator: ",").map { text in
            guard let address = IPAddress(text) else {
                throw ValidationError("--ifaddr: \(text) is not an IP address")
            }
            return address
        }
        return target
    }

    private var chosenPort: UInt16 {
        if let port { return port }
        switch (usesTLS, usesWebSocket) {
        case (false, false): return 1883
        case (true, false): return 8883
        case (false, true): return 8083
        case (true, true): return 8084
        }
    }

    private func tlsOptions() -> TLSClientOptions {
        var options = TLSClientOptions(authorities: authorities)
        options.verifiesServer = !insecure
        options.groups = tlsGroup
        if let certificate, let key {
            options.certificate = TLSCertificateFiles(chain: certificate, key: key)
        }
        return options
    }
}
