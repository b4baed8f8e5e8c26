import Base
import Policy

/// The table of all node options. Parsing, the reference page, `apus check` and `--print-config`
/// are all driven by these rows. Tenant settings have their own table (`SettingTable`) and appear
/// under `tenantDefaults` and `tenants.NAME`.
package enum OptionTable {
    package static let rows: [OptionRow<Configuration>] =
        processRows + clusterRows + BalancerConfiguration.rows + accessRows + limitRows
        + WebhookConfiguration.rows + SinkConfiguration.rows + operationRows

    /// Errors name the units among the valid values. The reference page names them only once.
    static let sizeUnits = " (with KiB, MiB, GiB, KB, MB, GB)"
    static let durationUnits = " (with ms, s, m, h, d)"

    /// The options of a node and of a listener whose defaults suit nearly everybody. The reference
    /// page lists them last.
    package static let tuningNames: Set<String> = [
        "loops", "pinLoops", "carryLoops", "gatherEvents", "directDelivery", "poller", "fsync.dist",
        "fsync.inbox", "fsync.retain", "fsync.system", "syncInterval", "cluster.closeClientsAfter",
        "cluster.verifyInterval", "cluster.ranges.inbox", "cluster.ranges.dist",
        "cluster.ranges.retain", "cluster.replicas", "cluster.balancer.enabled",
        "cluster.balancer.splitLoad", "cluster.balancer.splitBytes", "cluster.balancer.rangesMax",
        "authentication.hashThreads", "authentication.hashQueue", "limits.memoryHighPercent",
        "limits.loopLag", "limits.bytesBeforeConnect", "webhooks.batchSize", "webhooks.batchDelay",
        "shutdown.disconnectRate", "backlog", "headerBytes", "handshakes", "recordBytes", "compact",
    ]

    private static let processRows: [OptionRow<Configuration>] = [
        .text(
            "dataDirectory", \.dataDirectory, "a path", .restart,
            "Directory for all data that must survive a restart. Created if missing."
        ) { !$0.isEmpty },
        .choice(
            "storage", \.storage, .restart,
            "Whether data is kept on disk or only in memory. With `memory`, nothing survives a "
                + "restart."),
        .integer(
            "loops", \.loops, 0...1_024, zero: "auto", .restart,
            "Number of event loop threads. `auto` is one per CPU that the process may use."),
        .flag(
            "pinLoops", \.pinsLoops, .restart,
            "Pin each loop to a CPU if there are as many loops as CPUs. Disable this if other "
                + "programs share the CPUs."
        ),
        .choice(
            "carryLoops", \.carryLoops, .restart,
            "With `auto`, one thread runs all loops while the load is light, which saves CPU. "
                + "With `never`, each loop stays on its own thread. `alternate` changes between "
                + "the two every few milliseconds, and is only for tests."),
        .gathering(
            "gatherEvents", \.gatherEvents, .restart,
            "Let a loop with many active clients read at most once in this time, which saves CPU "
                + "and disk syncs, and adds latency. `auto`, or `true`, uses 1 to 2 ms on a busy "
                + "node. While a client needs low latency, it delays only the others' writes."),
        .flag(
            "directDelivery", \.directDelivery, .restart,
            "Send a QoS 1 message straight to a persistent subscriber that is online, and store it "
                + "only if the subscriber does not acknowledge it quickly. With `false`, every "
                + "such message is stored first."),
        .choice(
            "poller", \.poller, .restart,
            "Kernel interface for socket I/O. `auto` chooses one and logs the choice."),
        .flag(
            "fsync.dist", \.fsync.dist, .restart,
            "Sync subscription routes to disk before they are acknowledged."),
        .flag(
            "fsync.inbox", \.fsync.inbox, .restart,
            "Sync persistent sessions and their messages to disk before PUBACK. If disabled, a "
                + "power failure may lose them."),
        .flag(
            "fsync.retain", \.fsync.retain, .restart,
            "Sync retained messages to disk before they are acknowledged."),
        .flag(
            "fsync.system", \.fsync.system, .restart,
            "Sync cluster membership changes to disk before they are acknowledged."),
        .duration(
            "syncInterval", \.syncInterval, .zero...(.milliseconds(100)), .restart,
            "Minimum time between two disk syncs; writes that arrive in between share the next "
                + "one. Useful for disks with few IOPS or a cost per operation."),
    ]

    private static let clusterRows: [OptionRow<Configuration>] = [
        .text(
            "node.name", \.nodeName,
            "up to 63 letters, digits, `.`, `-` and `_`; not a number or `self`", .restart,
            "The name of this node in the log, the API and `apus ctl`. Defaults to the host name.",
            where: { NodeName.isValid($0) }),
        .list(
            "cluster.nodes", \.cluster.nodes, "addresses or names with a port", .restart,
            "The `links` addresses of all initial members of a new cluster. Must be the same on "
                + "every node.",
            print: \.description, parse: { SeedAddress($0) }),
        .list(
            "cluster.join", \.cluster.join, "addresses or names with a port", .restart,
            "Seed nodes: the `links` addresses of one or more nodes of a running cluster to join. "
                + "A DNS name may resolve to several addresses.",
            print: \.description, parse: { SeedAddress($0) }),
        .text(
            "cluster.address", \.cluster.address, "an address or a name with a port", .restart,
            "The address advertised to other nodes. Defaults to the address of `listeners.links`; "
                + "if that is a wildcard, the node detects its own address."
        ) { SeedAddress($0) != nil },
        .text(
            "cluster.clientAddress", \.cluster.clientAddress, "a host with an optional port",
            .restart,
            "The address advertised to clients, which must lead to this node only. Other nodes "
                + "redirect their MQTT 5 clients to it when they stop or rebalance "
                + "(Server Reference)."
        ) { Configuration.Cluster.isClientAddress($0) },
        .integer(
            "cluster.redirectAbovePercent", \.cluster.redirectAbovePercent, 0...1_000,
            zero: "never", .reload,
            "While this node has this many percent more clients than the mean, it redirects each "
                + "new MQTT 5 client once to the `cluster.clientAddress` of an emptier node."),
        .text(
            "cluster.keyFile", \.cluster.keyFile, "a path", .reload,
            "File with a shared secret of at least 32 random bytes, which authenticates and "
                + "encrypts traffic between nodes. Setting or removing the option needs a restart."
        ),
        .list(
            "cluster.acceptedKeyFiles", \.cluster.acceptedKeyFiles, "paths", .reload,
            "Files with further keys that this node accepts from other nodes, but does not use "
                + "itself. With them, you can replace the cluster key without an outage.",
            print: { $0 }, parse: { $0.isEmpty || $0.utf8.contains { $0 < 0x20 } ? nil : $0 }),
        .flag(
            "cluster.insecure", \.cluster.isInsecure, .restart,
            "Allow unencrypted, unauthenticated traffic between nodes on different hosts."),
        .choice(
            "cluster.role", \.cluster.role, .restart,
            "A `front` node serves clients, stores no sessions, routes or retained messages, and "
                + "needs no lasting disk. A `store` node stores them, and opens no MQTT listener. "
                + "A `full` node does both."),
        .text(
            "cluster.zone", \.cluster.zone, "up to 63 ASCII characters without spaces", .restart,
            "The failure domain of this node, such as a rack or an availability zone. The "
                + "replicas and voters of each range are spread over as many zones as possible.",
            where: { Configuration.Cluster.isZone($0) }),
        .duration(
            "cluster.closeClientsAfter", \.cluster.closeClientsAfter,
            .seconds(1)...(.seconds(3_600)),
            .restart,
            "How long a node without a majority, or with a hung disk, keeps its clients. A longer "
                + "time rides out longer outages, and keeps clients on a cut-off node for longer."),
        .duration(
            "cluster.verifyInterval", \.cluster.verifyInterval, .zero...(.seconds(365 * 86_400)),
            .restart,
            "How often the replicas of each range that this node leads are read and compared. "
                + "0 disables the schedule."),
        .integer(
            "cluster.ranges.inbox", \.cluster.inboxRanges, 0...1_024, zero: "auto", .restart,
            "Number of ranges for sessions at the first start of a cluster or single node. "
                + "`auto` is one per loop, from 4 to 12 in a cluster and to 64 on a single node. "
                + "If initial members differ, the highest number applies."),
        .integer(
            "cluster.ranges.dist", \.cluster.distRanges, 0...256, zero: "auto", .restart,
            "The same for routes. `auto` is 4, or up to 16 on a large single node."),
        .integer(
            "cluster.ranges.retain", \.cluster.retainRanges, 0...256, zero: "auto", .restart,
            "The same for retained messages. `auto` is 4, or up to 16 on a large single node."),
        .integer(
            "cluster.voters", \.cluster.voters, 1...7, .restart,
            "Number of voting replicas per range in a new cluster. Must be odd and the same on "
                + "every node. 3 voters tolerate one failure, and 5 tolerate two."),
        .integer(
            "cluster.replicas", \.cluster.replicas, 1...255, .restart,
            "Number of nodes in a new cluster that replicate routes and retained messages, at "
                + "least `cluster.voters`. Must be the same on every node. Other nodes query "
                + "them for every publish."),
    ]

    private static let accessRows: [OptionRow<Configuration>] = [
        authenticationRows, JWTConfiguration.rows, CallbackConfiguration.authenticationRows,
        PostgresConfiguration.rows, authorisationRows, CallbackConfiguration.authorisationRows,
        tenancyRows,
    ].flatMap { $0 }

    private static let authenticationRows: [OptionRow<Configuration>] = [
        .list(
            "authentication.order", \.authentication.order,
            "password, store, certificate, jwt, http, postgres, anonymous", .reload,
            "Authentication methods in the order in which they are tried. The first one that "
                + "handles the client's kind of credentials decides. `store` stands for the users "
                + "that are managed through the API.",
            print: \.rawValue, parse: { .init(rawValue: $0) }
        ).defaulting(
            to: "`[anonymous]`, but no anonymous clients once any node has logins, unless "
                + "`authentication.anonymous` is set"),
        .choice(
            "authentication.anonymous", \.authentication.anonymous, .reload,
            "Where anonymous clients may connect. `loopback` admits local clients of a listener "
                + "on loopback or a Unix socket. Their user name is used only if "
                + "`anonymous` is the only method of all listeners and of `order`."),
        .text(
            "authentication.passwordFile", \.authentication.passwordFile, "a path", .reload,
            "Password file, created by `apus passwd`. mosquitto password files are also accepted."),
        .choice(
            "authentication.certificateUser", \.authentication.certificateUser, .reload,
            "The field of the client certificate that holds the user name."),
        .flag(
            "authentication.ignoreEmptyUsername", \.authentication.ignoresEmptyUsername, .reload,
            "Treat an empty user name as none, so that `password` and `store` pass the client on."),
        .flag(
            "authentication.refuseEmptyPassword", \.authentication.refusesEmptyPassword, .reload,
            "Let `password` and `store` refuse an empty or absent password, even if it matches."),
        .text(
            "authentication.banFile", \.authentication.banFile, "a path", .reload,
            "File of banned client IDs, users, addresses and networks."),
        .integer(
            "authentication.hashThreads", \.authentication.hashThreads, 0...64, zero: "auto",
            .restart,
            "Number of threads that verify password hashes. `auto` is one per CPU that the "
                + "process may use, and at least 2."),
        .integer(
            "authentication.hashQueue", \.authentication.hashQueue, 1...1_000_000, .restart,
            "Maximum number of passwords waiting for verification. Beyond it, clients of the "
                + "tenant and address with the most waiting get Server busy."),
    ]

    private static let authorisationRows: [OptionRow<Configuration>] = [
        .text(
            "authorisation.file", \.authorisation.file, "a path", .reload,
            "File of access rules (ACL). Without it and without stored rules, all is allowed."),
        .choice(
            "authorisation.format", \.authorisation.format, .reload,
            "Format of `authorisation.file`. `mosquitto` reads an `acl_file` with mosquitto's "
                + "semantics."),
        .choice(
            "authorisation.deniedPublish", \.authorisation.deniedPublish, .reload,
            "What follows a denied publish in MQTT 3.x or with QoS 0. `drop` acknowledges it, and "
                + "keeps the connection. `auto` is `drop` for rules in mosquitto's format, and "
                + "otherwise `disconnect`."),
    ]

    private static let tenancyRows: [OptionRow<Configuration>] = [
        .flag(
            "tenancy.fromUsername", \.tenancy.fromUsername, .reload,
            "Take the tenant from user names of the form `tenant/user`. A login service must name "
                + "the tenant itself, unless you set this option to `true`."
        ).defaulting(
            to: "`true`, but `false` with `authorisation.format: mosquitto` unless `tenants` or "
                + "`tenancy.unknown: refuse` is set"),
        .choice(
            "tenancy.fromCertificate", \.tenancy.fromCertificate, .reload,
            "The field of the client certificate that names the tenant, or with `authority` its "
                + "CA. A login is refused if that is missing or unusable; see "
                + "Docs/Secure/TENANTS.md."),
        OptionRow(
            name: "tenancy.map", valid: "a mapping of values to tenants, or a list of VALUE=TENANT",
            change: .reload,
            reason: "The tenant for each value of the certificate field, a token's claim or a "
                + "callback's answer. If it has entries, all other values are unusable.",
            read: { .list($0.tenancy.map.items) },
            write: { $0.tenancy.map.replace(items: $1.items) }),
        .text(
            "tenancy.fallback", \.tenancy.fallback, "a tenant name", .reload,
            "The tenant of all logins whose own is missing or unusable. They share its topics."
        ) { TenantName($0) != nil },
        .flag(
            "tenancy.required", \.tenancy.isRequired, .reload,
            "Refuse a login if nothing names its tenant, instead of using `default`."),
        .choice(
            "tenancy.unknown", \.tenancy.unknown, .reload,
            "Whether clients of tenants that are not configured may connect."),
    ]

    private static let limitRows: [OptionRow<Configuration>] = [
        .integer(
            "limits.connections", \.limits.connections, 0...100_000_000, zero: "unlimited",
            .reload, "Maximum number of connections on the node."),
        .integer(
            "limits.connectRate", \.limits.connectRate, 0...10_000_000, zero: "unlimited", .reload,
            "Maximum number of new connections per second on the node."),
        .bytes(
            "limits.memory", \.limits.memory, 0...(1 << 50), zero: "auto", .reload,
            "Memory that the node may use. `auto` is the memory of the host or of its cgroup."),
        .integer(
            "limits.memoryHighPercent", \.limits.memoryHighPercent, 10...100, .reload,
            "Percentage of `limits.memory` above which new connections are refused and "
                + "publishers are slowed down."),
        .duration(
            "limits.loopLag", \.limits.loopLag, .milliseconds(10)...(.seconds(60)), .reload,
            "Event loop lag above which the loop refuses new connections."),
        .bytes(
            "limits.diskReserve", \.limits.diskReserve, 0...1_152_921_504_606_846_976, .reload,
            "Minimum free disk space. Below it, messages that would need to be stored are "
                + "refused."),
        .bytes(
            "limits.queuedBytes", \.limits.queuedBytesOption, 0...(1 << 60), zero: "auto", .reload,
            "Budget for the messages queued for all persistent sessions and shared groups on a "
                + "node. `auto` is half of the data disk, or a quarter of `limits.memory` with "
                + "`storage: memory`. Near the budget, messages for the largest backlogs are "
                + "refused first."),
        .bytes(
            "limits.streamBytes", \.limits.streamBytes, 0...(1 << 60), zero: "auto", .reload,
            "Maximum sum of `keep.bytes` of all streams. `auto` is a tenth of the data disk but at "
                + "least 1 GiB, or an eighth of `limits.memory` with `storage: memory`."),
        .bytes(
            "limits.bytesBeforeConnect", \.limits.bytesBeforeConnect, 1_024...268_435_456, .reload,
            "Maximum size of a CONNECT packet, which is read before authentication."),
    ]

    private static let operationRows: [OptionRow<Configuration>] = [
        .choice("log.level", \.log.level, .reload, "The lowest severity that is logged."),
        .choice("log.format", \.log.format, .restart, "The format of log lines."),
        .choice(
            "log.events", \.log.events, .reload, "The lowest severity of events that are logged."),
        .duration(
            "shutdown.drainTimeout", \.shutdown.drainTimeout, .zero...(.seconds(3_600)), .reload,
            "How long a stopping node waits for its clients to disconnect."),
        .integer(
            "shutdown.disconnectRate", \.shutdown.disconnectRate, 1...10_000_000, .reload,
            "Number of clients disconnected per second at shutdown, so that they do not all "
                + "reconnect at once."),
        .text(
            "admin.apiKeyFile", \.admin.apiKeyFile, "a path", .reload,
            "API key file, created by `apus apikey`. Without it, the API is served on loopback "
                + "only, and a node with logins generates `admin.key` in its data directory."),
        .bytes(
            "admin.bodyBytesMax", \.admin.bodyBytesMax, 1_024...268_435_456, .reload,
            "Maximum size of an HTTP API request body."),
        .flag(
            "admin.bifromqAPI", \.admin.servesBifroMQ, .restart,
            "Also serve the HTTP API of BifroMQ 2.0 and 4.0, on the same listeners and with the "
                + "same keys. See Docs/Reference/BIFROMQ-API.md."),
        .duration(
            "sysTopicsInterval", \.sysTopicsInterval, .zero...(.seconds(86_400)), .reload,
            "How often the $SYS topics are published. 0 disables them."),
        .text(
            "sysTopicsTenant", \.sysTopicsTenant, "a tenant name", .restart,
            "The tenant whose clients may read the $SYS topics."
        ) { TenantName($0) != nil },
    ]
}
