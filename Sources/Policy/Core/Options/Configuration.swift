import Base

/// Everything that an operator may choose, as values of their types. Defaults stand here; names,
/// ranges and reasons are in `OptionTable`.
package struct Configuration: Equatable, Sendable {
    /// Which of the kernel's interfaces the loops use.
    package enum Poller: String, CaseIterable, Sendable {
        case auto
        case epoll
        case uring = "io_uring"
    }

    /// Who is asked whether a client may connect.
    package enum AuthenticationMethod: String, CaseIterable, Sendable {
        case password
        case certificate
        case anonymous
    }

    /// For whom a name is not needed.
    package enum AnonymousAccess: String, CaseIterable, Sendable {
        case loopback
        case everywhere
    }

    /// How log lines look.
    package enum LogFormat: String, CaseIterable, Sendable {
        case text
        case json
    }

    /// How much of it is logged.
    package enum LogLevel: String, CaseIterable, Sendable {
        case debug
        case info
        case notice
        case warning
        case error
    }

    /// Where what clients are promised is kept.
    package enum Storage: String, CaseIterable, Sendable {
        case disk
        case memory
    }

    /// What becomes of clients of a tenant that is not configured.
    package enum UnknownTenants: String, CaseIterable, Sendable {
        case accept
        case refuse
    }

    package var dataDirectory = "./data"
    package var storage = Storage.disk
    /// 0: as many as the process may use processors.
    package var loops = 0
    package var pinsLoops = true
    package var gathersEvents = true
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
    package var shutdown = Shutdown()
    package var admin = Admin()
    package var sysTopicsInterval = Duration.seconds(10)
    package var sysTopicsTenant = TenantName.standard.text

    package init() {}

    /// Where other nodes reach this one, as configured: possibly a name or a wildcard, which
    /// `NodeLocator` replaces by an address. Nil for a node that is to stay alone.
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

    /// Which nodes are one broker.
    package struct Cluster: Equatable, Sendable {
        /// Where each node that founds the cluster listens for links, this one included; empty for
        /// a node alone.
        package var nodes: [SeedAddress] = []
        /// Nodes of a running cluster, which are asked to let this one in.
        package var join: [SeedAddress] = []
        /// Where others reach this node; empty if that is what `listeners.links` says.
        package var address = ""
        /// Where clients reach this node and no other; empty if they are not to know.
        package var clientAddress = ""
        /// Empty if there is none.
        package var keyFile = ""
        package var isInsecure = false
        package var voters = 3
        package var replicas = 7

        /// Printable and without a blank, as a server reference is [MQTT5 4.11].
        package static func isClientAddress(_ text: String) -> Bool {
            !text.isEmpty && text.utf8.count <= 255 && text.utf8.allSatisfy { $0 > 32 && $0 != 127 }
        }
    }

    /// Who may connect.
    package struct Authentication: Equatable, Sendable {
        package var order = [AuthenticationMethod.anonymous]
        package var anonymous = AnonymousAccess.loopback
        /// Empty if there is none.
        package var passwordFile = ""
        /// Empty if there is none.
        package var banFile = ""
        package var certificateUser = CertificateUserField.commonName
        package var hashThreads = 2
        package var hashQueue = 1_024
    }

    /// What clients may do.
    package struct Authorisation: Equatable, Sendable {
        /// Empty: everything is allowed.
        package var file = ""
        package var format = AccessFormat.apus
    }

    /// Which tenants there are, and how a client's is found.
    package struct Tenancy: Equatable, Sendable {
        package var fromUsername = true
        package var fromCertificate = TenantRule.CertificateField.none
        package var unknown = UnknownTenants.accept
        package var defaults = TenantOverrides()
        package var tenants: [TenantName: TenantOverrides] = [:]

        package var rule: TenantRule {
            var rule = TenantRule()
            rule.fromUsername = fromUsername
            rule.fromCertificate = fromCertificate
            return rule
        }
    }

    /// What the whole node admits.
    package struct Limits: Equatable, Sendable {
        /// 0 is no limit.
        package var connections = 0
        package var connectRate = 0
        /// 0: most of what the machine or its control group has.
        package var memory = 0
        package var memoryHighPercent = 80
        package var loopLag = Duration.milliseconds(500)
        package var bytesBeforeConnect = 131_072
        package var diskReserve = 268_435_456
        /// Budget in bytes for all queued messages of the node; nil is `auto`.
        package var queuedBytes: Int?

        /// `queuedBytes` as the option table reads and writes it: 0 is `auto`.
        var queuedBytesOption: Int {
            get { queuedBytes ?? 0 }
            set { queuedBytes = newValue == 0 ? nil : newValue }
        }
    }

    /// What is written to the log, which is standard error.
    package struct Log: Equatable, Sendable {
        package var level = LogLevel.info
        package var format = LogFormat.text
        package var events = LogLevel.notice
    }

    /// How the node stops.
    package struct Shutdown: Equatable, Sendable {
        package var drainTimeout = Duration.seconds(30)
        package var disconnectRate = 5_000
    }

    /// The HTTP API.
    package struct Admin: Equatable, Sendable {
        /// Empty: the API is served on loopback alone.
        package var apiKeyFile = ""
        package var bodyBytesMax = 12_582_912
    }
}
