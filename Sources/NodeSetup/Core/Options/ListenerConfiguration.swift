import Base

/// The configuration of one listener.
package struct ListenerConfiguration: Equatable, Sendable {
    /// The protocol that the listener serves.
    package enum Kind: String, CaseIterable, Sendable {
        case tcp
        case tls
        case ws
        case wss
        case http
        case gossip
        case links

        package var usesTLS: Bool { self == .tls || self == .wss }
        package var isWebSocket: Bool { self == .ws || self == .wss }
        /// True if the listener accepts MQTT clients.
        package var isForClients: Bool { self == .tcp || self == .tls || isWebSocket }

        package var standardPort: UInt16 {
            switch self {
            case .tcp: 1883
            case .tls: 8883
            case .ws: 8083
            case .wss: 8084
            case .http: 8091
            case .gossip: 7946
            case .links: 7947
            }
        }
    }

    /// Whether a client must present a certificate.
    package enum ClientCertificate: String, CaseIterable, Sendable {
        case none
        case optional
        case required
    }

    /// The oldest TLS version that is accepted.
    package enum TLSVersion: String, CaseIterable, Sendable {
        case tls12 = "1.2"
        case tls13 = "1.3"
    }

    /// The most data in a TLS record. `auto` chooses by each connection's traffic.
    package enum RecordBytes: String, CaseIterable, Sendable {
        case auto
        case bytes512 = "512"
        case bytes1024 = "1024"
        case bytes1400 = "1400"
        case bytes4096 = "4096"
        case bytes16384 = "16384"

        /// Nil for `auto`.
        package var count: Int? { Int(rawValue) }
    }

    /// The listener's unique name. A name such as `tcp` or `tls` also implies the kind.
    package var name: String
    package var kind: Kind
    /// The configured address. Only `links` and `gossip` listeners may use a DNS name.
    package var endpoint: SeedAddress
    /// The default tenant of the listener's clients, and the only one of their certificates. Empty
    /// for none.
    package var tenant = ""
    /// The login methods. If empty, `authentication.order` applies.
    package var authentication: [Configuration.AuthenticationMethod] = []
    /// Whether each client's user replaces the client ID that it has sent.
    package var takesUserAsClientID = false
    /// Not an option. `OpenListeners` sets it to replace `authentication.anonymous`, which counts
    /// only if the listener has methods of its own.
    var anonymous: Configuration.AnonymousAccess?
    package var backlog = 4_096
    // For these limits, 0 means unlimited.
    package var connections = 0
    package var connectRate = 0
    package var connectionsPerAddress = 0
    package var connectRatePerAddress = 0
    package var connectTimeout = Duration.seconds(10)
    package var proxyProtocol = false
    /// Whether the PROXY header may, or must, name a client certificate.
    package var proxyCertificate = ClientCertificate.none
    package var trustedNetworks: [IPNetwork] = []
    /// HTTP proxies that may name a client in `X-Forwarded-For`, but not with the PROXY protocol.
    package var trustedForwarders: [IPNetwork] = []
    /// The WebSocket URL path. If empty, `/mqtt` and `/` are served.
    package var path = ""
    package var headerBytes = 32_768
    package var origins: [String] = []
    package var requiresSubprotocol = true
    package var certificates: [String] = []
    package var keys: [String] = []
    package var intermediates = ""
    /// The file with the password of the private keys, or empty for none.
    package var keyPasswordFile = ""
    // If empty, OpenSSL's defaults apply.
    package var ciphers: [String] = []
    package var cipherSuites: [String] = []
    package var groups: [String] = []
    package var clientCertificate = ClientCertificate.none
    package var authorities = ""
    package var revocationLists: [String] = []
    package var minimumTLS = TLSVersion.tls12
    /// 0 derives the limit from the node's memory.
    package var handshakes = 0
    /// The default for `tls` and `wss`. An HTTP listener has too few connections to gain from it.
    package var isCompact: Bool
    package var recordBytes = RecordBytes.auto
    /// The application protocols. If empty, the kind's standard name is used.
    package var alpn: [String] = []
    package var watchesCertificates = true

    package init(name: String, kind: Kind, address: ListenAddress? = nil) {
        self.name = name
        self.kind = kind
        isCompact = kind.usesTLS
        endpoint = .address(address ?? .ip(.v4Loopback, port: kind.standardPort))
    }

    /// True if clients connect with TLS. An HTTP listener uses TLS if it has a certificate or key.
    package var usesTLS: Bool {
        kind.usesTLS || kind == .http && !(certificates.isEmpty && keys.isEmpty)
    }

    /// Whether an MQTT client may, or must, have a certificate, wherever its TLS ends.
    package var certificateDemand: ClientCertificate {
        if proxyCertificate != .none { return proxyCertificate }
        return kind.usesTLS ? clientCertificate : .none
    }

    /// The paths of all files that the listener's TLS context is built from.
    package var tlsFiles: [String] {
        (certificates + keys + revocationLists + [intermediates, authorities, keyPasswordFile])
            .filter { !$0.isEmpty }
    }

    /// The address to bind. A name counts as a wildcard until `NodeLocator` has resolved it.
    package var address: ListenAddress {
        get { endpoint.literal ?? .ip(IPAddress(high: 0, low: 0), port: endpoint.port ?? 0) }
        set { endpoint = .address(newValue) }
    }

    /// The default listeners, used if no source configures a listener.
    package static let standard = [
        ListenerConfiguration(name: "tcp", kind: .tcp),
        ListenerConfiguration(name: "ws", kind: .ws),
        ListenerConfiguration(name: "http", kind: .http),
    ]
}
