import Base

/// The identity of a client, as authorization sees it.
public struct ClientIdentity: Equatable, Sendable {
    public var tenant: TenantName
    /// The user name. Empty for an anonymous client.
    public var user: String
    public var clientID: String
    /// The client's address, or nil for a Unix socket.
    package var address: IPAddress?
    /// The client's address as text, formatted on demand. Empty for a Unix socket.
    public var peerAddress: String {
        get { address.map { $0.description } ?? "" }
        set { address = IPAddress(peerAddress: newValue) }
    }
    public var isSuperuser: Bool
    /// The attributes that the authenticator passed on.
    public var attributes: [String: String]
    /// Nil if no built-in authenticator identified the client. Not compared by `==`.
    package var login: Login?
    /// In a call of `judge`: cancelled when the verdict is no longer awaited. Not compared by `==`.
    package var cancellation: Cancellation?
    /// Another node has accepted the login, with its own files and options. Not compared by `==`.
    package var isFromOtherNode = false
    /// The name of the client's listener. Nil if it was stored before `ClusterVersion.definitions`.
    /// Not compared by `==`.
    package var listener: String?
    /// See `ListenerRenames`. Not stored, and not compared by `==`.
    var formerListener: String?
    /// Not compared by `==`.
    package var purpose = Purpose.connection

    /// What permissions are wanted for. It decides how much of the login must still be valid.
    package enum Purpose: UInt8, Sendable {
        /// A connection, or its will.
        case connection
        /// It belongs to the user, and outlasts the credentials and a ban for flapping.
        case delayedMessage
        /// What a persistent session may read. Only the operator's rules count, because the client
        /// may return with another password or token. They also judge the will of a client that may
        /// no longer connect.
        case queue
    }

    public init(_ principal: Principal, clientID: String, peerAddress: String) {
        self.init(principal, clientID: clientID, address: IPAddress(peerAddress: peerAddress))
    }

    package init(
        _ principal: Principal, clientID: String, address: IPAddress?, listener: String? = nil
    ) {
        self.listener = listener
        tenant = principal.tenant
        user = principal.user
        isSuperuser = principal.isSuperuser
        attributes = principal.attributes
        self.clientID = clientID
        self.address = address
        login = principal.login
    }

    public static func == (left: Self, right: Self) -> Bool {
        left.tenant == right.tenant && ExactName(left.user) == ExactName(right.user)
            && ExactName(left.clientID) == ExactName(right.clientID)
            && left.address == right.address && left.isSuperuser == right.isSuperuser
            && left.attributes == right.attributes
    }
}

/// An action that needs authorization.
public enum AccessAction: Equatable, Sendable {
    case connect
    case publish(topic: String, qos: UInt8, retain: Bool)
    /// The filter excludes the `$share` prefix and the group name.
    case subscribe(filter: String, qos: UInt8)
    case unsubscribe(filter: String)
    /// Receive a message that matches one of the client's subscriptions.
    case receive(topic: String, qos: UInt8)
}

/// The result of authorizing an action.
public enum AccessVerdict: Equatable, Sendable {
    /// The action is allowed. If `needsDeliveryCheck` is true, some topics of the filter are
    /// denied, so each delivery must be checked.
    case allowed(needsDeliveryCheck: Bool)
    case denied(reason: String)
    /// The rules could not be evaluated. Treated as denied, unless the tenant's settings say
    /// otherwise.
    case failed(reason: String)
}

/// Called once with the verdict, from any thread.
public typealias AccessCompletion = @Sendable (AccessVerdict) -> Void

/// A client's permissions, computed once per connection where possible.
public enum Permissions: Sendable {
    /// Everything is allowed, so packets are not checked.
    case everything
    /// Rules that the event loop evaluates itself. Clients with the same rules share one instance.
    case compiled(CompiledPermissions)
    /// The authorizer is called for every connect, publish, subscribe and unsubscribe. It is called
    /// for a delivery only if the SUBSCRIBE was allowed with `needsDeliveryCheck`. A delivery does
    /// not wait: if the verdict is not returned immediately, the delivery is denied.
    case ask
}

/// Decides what clients may do.
public protocol Authoriser: Sendable {
    /// Increases whenever the rules change. The event loops then fetch permissions again and
    /// re-authorize active subscriptions, queued messages and wills.
    var epoch: UInt64 { get }

    /// Returns a client's permissions. Called on an event loop at CONNECT and after the rules
    /// change.
    func permissions(for client: ClientIdentity) -> Permissions

    /// Authorizes one action of a client whose permissions are `ask`. Returns the verdict
    /// immediately, or returns nil and later calls `completion` exactly once.
    func judge(
        _ action: AccessAction, of client: ClientIdentity,
        _ completion: @escaping AccessCompletion
    ) -> AccessVerdict?
}
