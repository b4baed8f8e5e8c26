import Base

/// All options: parsing by name, the reference page, `apus check` and `--print-config` come from
/// these rows. Settings of tenants have their own table (`SettingTable`) and stand under
/// `tenantDefaults` and `tenants.NAME`.
package enum OptionTable {
    package static let rows: [OptionRow<Configuration>] =
        processRows + clusterRows + accessRows + limitRows + operationRows

    private static let processRows: [OptionRow<Configuration>] = [
        .text(
            "dataDirectory", \.dataDirectory, "a path", .restart,
            "Directory for everything that must survive a restart; created if missing."
        ) { !$0.isEmpty },
        .choice(
            "storage", \.storage, .restart,
            "Keep data on disk, or in memory only: then nothing survives a restart."),
        .integer(
            "loops", \.loops, 0...1_024, zero: "auto", .restart,
            "Threads with an event loop each; auto is one per processor that the process may use."),
        .flag(
            "pinLoops", \.pinsLoops, .restart,
            "Pin loops to CPUs if there are as many; switch off where other programs share them."
        ),
        .flag(
            "gatherEvents", \.gathersEvents, .restart,
            "Busy loops gather events for up to 250 us (750 with 1,000 clients): less CPU."),
        .choice(
            "poller", \.poller, .restart,
            "The kernel's interface for socket events; auto chooses one and logs which."),
        .flag(
            "fsync.dist", \.fsync.dist, .restart,
            "Sync the routes of subscriptions to disk before they are acknowledged."),
        .flag(
            "fsync.inbox", \.fsync.inbox, .restart,
            "Sync stored sessions and messages before PUBACK; if off, a power cut may lose them."),
        .flag(
            "fsync.retain", \.fsync.retain, .restart,
            "Sync retained messages to disk before they are acknowledged."),
        .flag(
            "fsync.system", \.fsync.system, .restart,
            "Sync changes of the cluster's membership to disk before they are acknowledged."),
        .duration(
            "syncInterval", \.syncInterval, .zero...(.milliseconds(100)), .restart,
            "Least time between two syncs, for disks with few IOPS or a price for each: writes "
                + "that come meanwhile share the next one."),
    ]

    private static let clusterRows: [OptionRow<Configuration>] = [
        .list(
            "cluster.nodes", \.cluster.nodes, "addresses or names with a port", .restart,
            "The `links` listeners of all nodes that a new cluster starts with, the same on each.",
            print: \.description, parse: { SeedAddress($0) }),
        .list(
            "cluster.join", \.cluster.join, "addresses or names with a port", .restart,
            "Seed nodes: the `links` listeners of one or more nodes of a running cluster that "
                + "this node joins. A DNS name may have many addresses.",
            print: \.description, parse: { SeedAddress($0) }),
        .text(
            "cluster.address", \.cluster.address, "an address or a name with a port", .restart,
            "The address advertised to other nodes. By default that of `listeners.links`; for a "
                + "wildcard there, the node finds its own address."
        ) { SeedAddress($0) != nil },
        .text(
            "cluster.clientAddress", \.cluster.clientAddress, "a host, perhaps with a port",
            .restart,
            "The address advertised to clients, which must lead to this node alone. Nodes that "
                + "stop redirect their MQTT 5 clients there (server reference)."
        ) { Configuration.Cluster.isClientAddress($0) },
        .text(
            "cluster.keyFile", \.cluster.keyFile, "a path", .restart,
            "Shared secret of 32 random bytes or more; authenticates and encrypts node traffic."
        ),
        .flag(
            "cluster.insecure", \.cluster.isInsecure, .restart,
            "Allow unencrypted, unauthenticated traffic between machines."),
        .integer(
            "cluster.voters", \.cluster.voters, 1...7, .restart,
            "Voting replicas of each range in a new cluster, an odd number, the same on each node: "
                + "of 3 one may fail, of 5 two."),
        .integer(
            "cluster.replicas", \.cluster.replicas, 1...255, .restart,
            "Nodes of a new cluster that replicate routes and retained messages, `cluster.voters` "
                + "at least; the same on each node. Further nodes ask them for every publish."),
    ]

    private static let accessRows: [OptionRow<Configuration>] = [
        .list(
            "authentication.order", \.authentication.order,
            "password, certificate, anonymous", .reload,
            "Methods in the order tried; the first that knows the kind of credentials decides.",
            print: \.rawValue, parse: { .init(rawValue: $0) }),
        .choice(
            "authentication.anonymous", \.authentication.anonymous, .reload,
            "Where anonymous clients may connect from. The user name that they give counts only "
                + "if `order` has nothing but `anonymous`."),
        .text(
            "authentication.passwordFile", \.authentication.passwordFile, "a path", .reload,
            "Users with hashed passwords, made by `apus passwd`; mosquitto's files are read too."),
        .choice(
            "authentication.certificateUser", \.authentication.certificateUser, .reload,
            "The field of the client certificate that holds the user name."),
        .text(
            "authentication.banFile", \.authentication.banFile, "a path", .reload,
            "Banned client ids, users, addresses and networks."),
        .integer(
            "authentication.hashThreads", \.authentication.hashThreads, 1...64, .restart,
            "Threads that verify password hashes."),
        .integer(
            "authentication.hashQueue", \.authentication.hashQueue, 1...1_000_000, .restart,
            "Passwords that may wait to be verified; more are answered with server busy."),
        .text(
            "authorisation.file", \.authorisation.file, "a path", .reload,
            "Access rules (ACL); without a file everything is allowed."),
        .choice(
            "authorisation.format", \.authorisation.format, .reload,
            "The format of that file; `mosquitto` reads an `acl_file` with mosquitto's meaning."),
        .flag(
            "tenancy.fromUsername", \.tenancy.fromUsername, .reload,
            "Take the tenant from user names of the form `tenant/user`. With "
                + "`authorisation.format: mosquitto` the default is false, unless `tenants` or "
                + "`tenancy.unknown: refuse` is set."),
        .choice(
            "tenancy.fromCertificate", \.tenancy.fromCertificate, .reload,
            "The field of the client certificate that names the tenant."),
        .choice(
            "tenancy.unknown", \.tenancy.unknown, .reload,
            "Whether clients of tenants that are not configured may connect."),
    ]

    private static let limitRows: [OptionRow<Configuration>] = [
        .integer(
            "limits.connections", \.limits.connections, 0...100_000_000, zero: "unlimited",
            .reload, "Maximum connections of the whole node."),
        .integer(
            "limits.connectRate", \.limits.connectRate, 0...10_000_000, zero: "unlimited", .reload,
            "Maximum new connections per second of the whole node."),
        .bytes(
            "limits.memory", \.limits.memory, 0...(1 << 50), zero: "auto", .reload,
            "Memory the node may use; auto is that of the machine or its control group (cgroup)."),
        .integer(
            "limits.memoryHighPercent", \.limits.memoryHighPercent, 10...100, .reload,
            "Share of `limits.memory` above which connections are refused and publishers slowed."),
        .duration(
            "limits.loopLag", \.limits.loopLag, .milliseconds(10)...(.seconds(60)), .reload,
            "Lag of an event loop above which it refuses new connections."),
        .bytes(
            "limits.diskReserve", \.limits.diskReserve, 0...1_152_921_504_606_846_976, .reload,
            "Free disk space below which messages that would be stored are refused."),
        .bytes(
            "limits.queuedBytes", \.limits.queuedBytesOption, 0...(1 << 60), zero: "auto", .reload,
            "Budget for the messages queued for all persistent sessions and shared groups on a "
                + "node; auto is half of the data disk, or a quarter of limits.memory with "
                + "storage: memory. Near the budget the largest backlogs are refused first."),
        .bytes(
            "limits.bytesBeforeConnect", \.limits.bytesBeforeConnect, 1_024...268_435_456, .reload,
            "Maximum size of a CONNECT packet, which comes before authentication."),
    ]

    private static let operationRows: [OptionRow<Configuration>] = [
        .choice("log.level", \.log.level, .reload, "The lowest severity that is logged."),
        .choice("log.format", \.log.format, .restart, "The format of log lines."),
        .choice(
            "log.events", \.log.events, .restart, "The lowest severity of events that are logged."),
        .duration(
            "shutdown.drainTimeout", \.shutdown.drainTimeout, .zero...(.seconds(3_600)), .reload,
            "How long a stopping node waits for its clients to leave."),
        .integer(
            "shutdown.disconnectRate", \.shutdown.disconnectRate, 1...10_000_000, .reload,
            "Clients disconnected per second at shutdown, so that not all reconnect at once."),
        .text(
            "admin.apiKeyFile", \.admin.apiKeyFile, "a path", .reload,
            "API keys, made by `apus apikey`; without them the API is served on loopback only."),
        .bytes(
            "admin.bodyBytesMax", \.admin.bodyBytesMax, 1_024...268_435_456, .reload,
            "Maximum size of a request body of the HTTP API."),
        .duration(
            "sysTopicsInterval", \.sysTopicsInterval, .zero...(.seconds(86_400)), .reload,
            "How often the $SYS topics are published; 0 is never."),
        .text(
            "sysTopicsTenant", \.sysTopicsTenant, "a tenant's name", .restart,
            "The tenant whose clients may read the $SYS topics."
        ) { TenantName($0) != nil },
    ]

    /// Options of one listener, under `listeners.NAME`.
    package static let listenerRows: [OptionRow<ListenerConfiguration>] =
        connectionRows + secureRows

    private static let connectionRows: [OptionRow<ListenerConfiguration>] = [
        .choice(
            "kind", \.kind, .restart,
            "The protocol; a listener named like one of these needs no `kind`."
        ),
        .address(
            "address", \.endpoint, .restart,
            "The address to listen on; loopback by default. Port 0 lets the kernel choose. "
                + "`links` and `gossip` also take a DNS name."),
        .text(
            "tenant", \.tenant, "a tenant's name", .restart,
            "The tenant of clients that neither user name nor certificate assigns to one."
        ) { TenantName($0) != nil },
        .integer(
            "backlog", \.backlog, 1...65_535, .restart,
            "Length of the kernel's queue of connections to be accepted (listen backlog)."),
        .integer(
            "connections", \.connections, 0...100_000_000, zero: "unlimited", .restart,
            "Maximum connections of the listener."),
        .integer(
            "connectRate", \.connectRate, 0...10_000_000, zero: "unlimited", .restart,
            "Maximum new connections per second of the listener."),
        .integer(
            "connectionsPerAddress", \.connectionsPerAddress, 0...100_000_000, zero: "unlimited",
            .restart,
            "Maximum connections from one client address; an IPv6 /64 network counts as one."),
        .integer(
            "connectRatePerAddress", \.connectRatePerAddress, 0...10_000_000, zero: "unlimited",
            .restart, "Maximum new connections per second from one client address."),
        .duration(
            "connectTimeout", \.connectTimeout, .milliseconds(100)...(.seconds(600)), .restart,
            "Time for TLS handshake, WebSocket upgrade and CONNECT together."),
        .flag(
            "proxyProtocol", \.proxyProtocol, .restart,
            "Take client addresses from the PROXY protocol (version 1 or 2) of a load balancer."),
        .list(
            "trustedNetworks", \.trustedNetworks, "networks such as 10.0.0.0/8", .restart,
            "Proxies whose PROXY header or `X-Forwarded-For` is trusted.", print: \.description,
            parse: { IPNetwork($0) }),
        .text(
            "path", \.path, "a path that begins with /", .restart,
            "The only URL path of the WebSocket; if unset, `/mqtt` and `/` are served."
        ) { $0.hasPrefix("/") },
        .bytes(
            "headerBytes", \.headerBytes, 1_024...1_048_576, .restart,
            "Maximum size of the HTTP header of a WebSocket upgrade, cookies included."),
        .list(
            "origins", \.origins, "origins such as https://example.org", .restart,
            "Origins of web pages that may open a WebSocket. If unset, all may, but only pages "
                + "from this machine count as local clients.",
            print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
    ]

    private static let secureRows: [OptionRow<ListenerConfiguration>] = [
        .list(
            "certificates", \.certificates, "paths", .reload,
            "Certificate chains in PEM form; with several, the client's server name (SNI) chooses. "
                + "One name may have both an ECDSA and an RSA certificate.",
            print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
        .list(
            "keys", \.keys, "paths", .reload,
            "Private keys of the certificates in PEM form, in the same order.",
            print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
        .text(
            "keyPasswordFile", \.keyPasswordFile, "a path", .reload,
            "A file whose first line is the password of encrypted private keys."),
        .list(
            "ciphers", \.ciphers, "OpenSSL cipher names or patterns", .reload,
            "Ciphers for TLS 1.2, in order of preference; by default those of OpenSSL.",
            print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
        .list(
            "cipherSuites", \.cipherSuites, "names such as TLS_AES_128_GCM_SHA256", .reload,
            "Cipher suites for TLS 1.3, in order of preference; by default those of OpenSSL.",
            print: { $0 }, parse: { $0.isEmpty ? nil : $0 }),
        .choice(
            "clientCertificate", \.clientCertificate, .restart,
            "Whether clients must present a certificate (mutual TLS)."),
        .text(
            "authorities", \.authorities, "a path", .reload,
            "CA certificates that client certificates are verified against, in PEM form."),
        .list(
            "revocationLists", \.revocationLists, "paths", .reload,
            "Certificate revocation lists (CRLs), in PEM form. If any is given, each CA that "
                + "issues client certificates needs one.", print: { $0 },
            parse: { $0.isEmpty ? nil : $0 }),
        .choice("minimumTLS", \.minimumTLS, .restart, "The oldest TLS version that is accepted."),
        .integer(
            "handshakes", \.handshakes, 1...1_000_000, .restart,
            "Maximum concurrent TLS handshakes of the listener on one loop; more are refused."),
    ]
}
