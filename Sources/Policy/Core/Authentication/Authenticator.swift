import Base

/// The credentials and connection details of a client that is being authenticated.
public struct AuthenticationRequest: Sendable {
    /// 3 for MQTT 3.1, 4 for 3.1.1, 5 for 5.0.
    public var protocolVersion: UInt8 = 5
    public var clientID = ""
    public var username: String?
    public var password: [UInt8]?
    /// The client's address; nil for a Unix socket.
    package var address: IPAddress?
    /// The client's address as text, formatted on demand. Empty for a Unix socket.
    public var peerAddress: String {
        get { address.map { $0.description } ?? "" }
        set { address = IPAddress(peerAddress: newValue) }
    }
    /// The name of the listener that accepted the connection.
    public var listener = ""
    /// The tenant configured for the listener, if any.
    public var listenerTenant: TenantName?
    /// The verified client certificate, if TLS requested one.
    public var certificate: PeerCertificate?
    public var userProperties: [(name: String, value: String)] = []
    /// The MQTT 5 Authentication Method, if the client sent one. `data` is the Authentication Data.
    public var method: String?
    public var data: [UInt8] = []
    /// The reason why the client is not treated as local although its socket is: it connects
    /// through a proxy, from a web page, or to a listener that other hosts can reach.
    package var notLocalReason: String?
    /// Cancelled when the connection closes. Slow work should check it before it starts.
    package var cancellation: Cancellation?

    public init() {}

    /// True if the client is connected directly from this host, over loopback or a Unix socket.
    package var isLocal: Bool { notLocalReason == nil && (address?.isLoopback ?? true) }
}

extension IPAddress {
    /// Returns nil for empty text, which stands for a Unix socket. Text that cannot be parsed
    /// becomes the unspecified address, so that it is never mistaken for a local address.
    init?(peerAddress text: String) {
        if text.isEmpty { return nil }
        self = IPAddress(text) ?? IPAddress(high: 0, low: 0)
    }
}

/// The fields of a client certificate that TLS has already verified.
public struct PeerCertificate: Equatable, Sendable {
    public var commonName = ""
    /// Nil unless the subject has several common names, of which `commonName` is the last.
    package var firstCommonName: String?
    public var organization = ""
    public var organizationalUnit = ""
    /// The DNS names, email addresses and URIs of the subject alternative name, in order.
    public var alternativeNames: [String] = []
    /// SHA-256 of the certificate.
    public var fingerprint: [UInt8] = []
    /// Empty if a proxy has verified the certificate.
    package var der: [UInt8] = []
    /// The fingerprints of each CA in the verified chain, nearest first, if they name the tenant.
    package var authorities: [[UInt8]] = []
    /// In seconds since 1970; 0 if a proxy has verified the certificate.
    package var expiresAtSeconds: UInt32 = 0

    public init() {}
}

/// The identity of an authenticated client.
public struct Principal: Hashable, Sendable {
    public var tenant: TenantName
    /// The user name. Empty for an anonymous client.
    public var user: String
    /// If true, the client bypasses all authorization rules.
    public var isSuperuser: Bool
    /// Extra values that the authenticator passes on, for example to the authorizer.
    public var attributes: [String: String]
    /// What the login adds to CONNACK. Not compared by `==`.
    public var connack: ConnackAdditions?
    /// Nil if no built-in authenticator identified the client. Not compared by `==`.
    package var login: Login?

    public init(
        tenant: TenantName, user: String, isSuperuser: Bool = false,
        attributes: [String: String] = [:]
    ) {
        self.tenant = tenant
        self.user = user
        self.isSuperuser = isSuperuser
        self.attributes = attributes
    }

    public static func == (left: Self, right: Self) -> Bool {
        left.tenant == right.tenant && ExactName(left.user) == ExactName(right.user)
            && left.isSuperuser == right.isSuperuser && left.attributes == right.attributes
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(tenant)
        hasher.combine(ExactName(user))
    }
}

/// The reason why authentication failed. `text` is logged and is never sent to the client.
public struct AuthenticationRefusal: Equatable, Sendable {
    /// An MQTT 5 reason code. MQTT 3.x clients receive the closest return code.
    public var reasonCode: UInt8
    public var text: String
    /// The option that the log names as the cause, if it is not the usual one for `reasonCode`.
    /// Empty if no option is the cause.
    package var option: String?
    package private(set) var serverReference: String?
    /// The client's tenant and user, if it was refused although its login is valid.
    package var principal: Principal?

    public init(reasonCode: UInt8, text: String) {
        self.reasonCode = reasonCode
        self.text = text
    }

    package func naming(option: String) -> Self {
        var refusal = self
        refusal.option = option
        return refusal
    }

    /// Sends an MQTT 5 client to another server. An MQTT 3.x client is refused.
    public static func redirect(to server: String, isPermanent: Bool = false) -> Self {
        var refusal = Self(reasonCode: isPermanent ? 0x9D : 0x9C, text: "redirected by the login")
        refusal.serverReference = ConnackAdditions.allows([server]) ? server : ""
        return refusal
    }

    public static func badUserOrPassword(_ text: String) -> Self {
        Self(reasonCode: 0x86, text: text)
    }

    public static func notAuthorized(_ text: String) -> Self { Self(reasonCode: 0x87, text: text) }

    public static func serverBusy(_ text: String) -> Self { Self(reasonCode: 0x89, text: text) }

    public static func unavailable(_ text: String) -> Self { Self(reasonCode: 0x88, text: text) }

    public static func banned(_ text: String) -> Self { Self(reasonCode: 0x8A, text: text) }

    public static func badMethod(_ text: String) -> Self { Self(reasonCode: 0x8C, text: text) }
}

/// The result of an authentication step.
public enum AuthenticationResult: Sendable {
    /// The client is authenticated. In enhanced authentication, `data` is sent in CONNACK (or in
    /// the final AUTH).
    case accepted(Principal, data: [UInt8] = [])
    case refused(AuthenticationRefusal)
    /// Enhanced authentication continues: `data` is sent to the client, and the client's response
    /// is passed to the exchange.
    case challenge(data: [UInt8], any AuthenticationExchange)
    /// The request carries no credentials that this authenticator handles. The next authenticator
    /// is tried.
    case notMine
}

/// Called once with the result, from any thread.
public typealias AuthenticationCompletion = @Sendable (AuthenticationResult) -> Void

/// Decides whether a client may connect, and with which identity.
///
/// Methods are called on an event loop and must not block. Slow work must run elsewhere and report
/// through the completion.
public protocol Authenticator: Sendable {
    /// The enhanced authentication methods that this authenticator supports.
    var methods: [String] { get }

    /// Returns the result immediately, or returns nil and later calls `completion` exactly once.
    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult?
}

extension Authenticator {
    public var methods: [String] { [] }
}

/// An enhanced authentication in progress. The connection holds the exchange and releases it on
/// close.
public protocol AuthenticationExchange: Sendable {
    /// Handles the data of the client's AUTH packet. Follows the same contract as
    /// `Authenticator.authenticate`.
    func receive(
        _ data: [UInt8], _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult?
}
