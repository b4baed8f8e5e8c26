import Base
import Policy

/// All node options as typed values. Defaults are defined here. Names, ranges and descriptions are
/// in `OptionTable`.
package struct Configuration: Equatable, Sendable {
    /// The kernel interface that the event loops use for I/O events.
    package enum Poller: String, CaseIterable, Sendable {
        case auto
        case epoll
        case uring = "io_uring"
    }

    /// When one thread runs all event loops.
    package enum LoopCarrying: String, CaseIterable, Sendable {
        case auto
        case never
        case alternate
    }

    /// A way to authenticate a client.
    package enum AuthenticationMethod: String, CaseIterable, Sendable {
        case password
        case store
        case certificate
        case jwt
        case http
        case postgres
        case anonymous

        /// Whether `ExternalAccess` provides the method.
        var isExternal: Bool {
            switch self {
            case .jwt, .http, .postgres: true
            case .password, .store, .certificate, .anonymous: false
            }
        }
    }

    /// Where anonymous clients may connect from.
    package enum AnonymousAccess: String, CaseIterable, Sendable {
        case loopback
        case everywhere
    }

    /// The format of log lines.
    package enum LogFormat: String, CaseIterable, Sendable {
        case text
        case json
    }

    /// The lowest severity that is logged.
    package enum LogLevel: String, CaseIterable, Sendable {
        case debug
        case info
        case notice
        case warning
        case error
    }

    /// Where the broker keeps acknowledged data.
    package enum Storage: String, CaseIterable, Sendable {
        case disk
        case memory
    }

    /// How to treat clients of a tenant that is not configured.
    package enum UnknownTenants: String, CaseIterable, Sendable {
        case accept
        case refuse
    }

    /// Empty means the host's name.
    package var nodeName = ""
    package var dataDirectory = "./data"
    package var storage = Storage.disk
    /// The number of event loops. 0 means one per processor available to the process.
    package var loops = 0
    package var pinsLoops = true
    package var carryLoops = LoopCarrying.auto
    package var gatherEvents = EventGathering.auto
    package var directDelivery = true
    package var poller = Poller.auto
    package var fsync = Fsync()
    package var syncInterval = Duration.zero
    package var listeners: [ListenerConfiguration] = []
    package var cluster = Cluster()
    package var authentication = Authentication()
    package var authorisation = Authorisation()
    package var tenancy = Tenancy()
    package var limits = Limits()
    package var log = Log()
    package var webhooks = WebhookConfiguration()
    package var sinks = SinkConfiguration()
    package var shutdown = Shutdown()
    package var admin = Admin()
    package var sysTopicsInterval = Duration.seconds(10)
    package var sysTopicsTenant = TenantName.standard.text

    package init() {}

    /// The configured address at which other nodes reach this node. It may be a DNS name or a
    /// wildcard, which `NodeLocator` resolves to an address. Nil for a standalone node.
    package var nodeEndpoint: SeedAddress? {
        guard let listening = listeners.first(where: { $0.kind == .links }) else { return nil }
        return SeedAddress(cluster.address) ?? listening.endpoint
    }

    /// Which stores sync to disk before they acknowledge.
    package struct Fsync: Equatable, Sendable {
        package var dist = true
        package var inbox = true
        package var retain = true
        package var system = true
    }

    /// Cluster membership and replication options.
    package struct Cluster: Equatable, Sendable {
        /// The `links` addresses of the initial members that bootstrap the cluster, including this
        /// node. Empty for a standalone node.
        package var nodes: [SeedAddress] = []
        /// Seed nodes of a running cluster that this node joins.
        package var join: [SeedAddress] = []
        /// The address advertised to other nodes. If empty, the address of `listeners.links` is
        /// used.
        package var address = ""
        /// The address advertised to clients, which must lead to this node only. Empty if none is
        /// advertised.
        package var clientAddress = ""
        /// 0 means that a full node redirects no CONNECT.
        package var redirectAbovePercent = 0
        /// The path of the cluster key file, or empty if there is none.
        package var keyFile = ""
        /// Further keys that other nodes may use, during a rotation.
        package var acceptedKeyFiles: [String] = []
        package var isInsecure = false
        package var balancer = BalancerConfiguration()
        /// How often each range is verified. Zero disables the schedule.
        package var verifyInterval = Duration.seconds(86_400)
        package var closeClientsAfter = Duration.seconds(8)
        package var role = NodeRole.full
        package var voters = 3
        package var replicas = 7
        /// This node's failure domain, or empty if it names none.
        package var zone = ""
        /// The initial number of ranges of each store. 0 derives it from the number of loops.
        package var distRanges = 0
        package var inboxRanges = 0
        package var retainRanges = 0

        /// Returns whether `text` is a valid zone: up to 63 printable characters without spaces.
        package static func isZone(_ text: String) -> Bool {
            text.utf8.count <= 63 && text.utf8.allSatisfy { $0 > 32 && $0 < 127 }
        }

        /// Returns whether `text` is a valid Server Reference: printable and without spaces [MQTT5
        /// 4.11].
        package static func isClientAddress(_ text: String) -> Bool {
            !text.isEmpty && text.utf8.count <= 255 && text.utf8.allSatisfy { $0 > 32 && $0 != 127 }
        }
    }

    /// Authentication options.
    package struct Authentication: Equatable, Sendable {
        package var order = [AuthenticationMethod.anonymous]
        package var anonymous = AnonymousAccess.loopback
        /// Not an option. True if the operator has set `order` or `anonymous`.
        package var isExplicit = false
        /// The path of the password file, or empty if there is none.
        package var passwordFile = ""
        /// The path of the ban file, or empty if there is none.
        package var banFile = ""
        package var certificateUser = CertificateUserField.commonName
        package var ignoresEmptyUsername = false
        package var refusesEmptyPassword = false
        /// 0 stands for `auto`.
        package var hashThreads = 0
        package var hashQueue = 1_024
        package var jwt = JWTConfiguration()
        /// A cached login would let a device return after its revocation, and then stay.
        package var http = CallbackConfiguration(cacheTime: .zero)
        package var postgres = PostgresConfiguration()

        /// `auto` is at least two threads, so that one slow hash does not delay every login.
        package func hashThreadCount(processors: Int) -> Int {
            hashThreads == 0 ? min(max(processors, 2), 64) : hashThreads
        }
    }

    /// Authorization options.
    package struct Authorisation: Equatable, Sendable {
        /// The path of the rule file. If empty, everything is allowed.
        package var file = ""
        package var format = AccessFormat.apus
        package var deniedPublish = DeniedPublish.auto
        package var http = CallbackConfiguration(cacheTime: .seconds(30))
    }

    /// The configured tenants, and how a client's tenant is determined.
    package struct Tenancy: Equatable, Sendable {
        package var fromUsername = true
        /// Not an option. True if the operator has set `fromUsername`, which then also applies to
        /// the clients of a login service.
        package var isFromUsernameExplicit = false
        package var fromCertificate = TenantRule.CertificateField.none
        package var map = TenantMap()
        /// The name of a tenant, or empty if there is no fallback.
        package var fallback = ""
        package var isRequired = false
        package var unknown = UnknownTenants.accept
        package var defaults = TenantOverrides()
        package var tenants: [TenantName: TenantOverrides] = [:]

        package var rule: TenantRule {
            var rule = TenantRule()
            rule.fromUsername = fromUsername
            rule.serviceVerifiesPrefix = isFromUsernameExplicit
            rule.fromCertificate = fromCertificate
            rule.map = fromCertificate == .authority ? map.byAuthority ?? map : map
            rule.fallback = TenantName(fallback)
            rule.isRequired = isRequired
            rule.checksPrefix = isRequired || unknown == .refuse
            return rule
        }
    }

    /// Limits that apply to the whole node.
    package struct Limits: Equatable, Sendable {
        /// 0 means unlimited.
        package var connections = 0
        package var connectRate = 0
        /// The memory limit in bytes. 0 means most of the memory of the host or its cgroup.
        package var memory = 0
        package var memoryHighPercent = 80
        package var loopLag = Duration.milliseconds(500)
        package var bytesBeforeConnect = 131_072
        package var diskReserve = 268_435_456
        /// Budget in bytes for all queued messages of the node; nil is `auto`.
        package var queuedBytes: Int?
        /// 0 derives the limit from the size of the disk.
        package var streamBytes = 0

        /// `queuedBytes` as the option table reads and writes it: 0 is `auto`.
        var queuedBytesOption: Int {
            get { queuedBytes ?? 0 }
            set { queuedBytes = newValue == 0 ? nil : newValue }
        }
    }

    /// Logging options. The log is written to standard error.
    package struct Log: Equatable, Sendable {
        package var level = LogLevel.info
        package var format = LogFormat.text
        package var events = LogLevel.notice
    }

    /// Graceful shutdown options.
    package struct Shutdown: Equatable, Sendable {
        package var drainTimeout = Duration.seconds(30)
        package var disconnectRate = NodeDefaults.disconnectRate
    }

    /// Options of the HTTP API.
    package struct Admin: Equatable, Sendable {
        /// The path of the API key file. If empty, the API is served on loopback only.
        package var apiKeyFile = ""
        /// Whether any listener has a login method, so that the API needs a key even without a key
        /// file. Derived by the decoder, also from the listeners that a store node does not open.
        package var protectsLogins = false
        package var bodyBytesMax = 12_582_912
        package var servesBifroMQ = false
    }
}
