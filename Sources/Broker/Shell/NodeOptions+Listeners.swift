import Base
import EventLoops
import KV
import Policy
import WebSocket

/// Derives the options of loops and listeners from the configuration.
extension NodeOptions {
    /// Sets up the client listeners with their TLS contexts, and everything else that the loops
    /// need from the configuration. `random` comes from the operating system.
    package init(
        _ configuration: Configuration, access: AccessControl, certificates: CertificateStore,
        random: UInt64
    ) {
        self.init()
        let served = configuration.listeners.filter(\.kind.isForClients)
        loops = LoopOptions(
            poller: PollerKind(configuration.poller),
            workers: configuration.loops == 0
                ? LoopGroup.defaultWorkerCount : configuration.loops)
        // With fewer loops than processors, unpinned loops wake up more cheaply, next to their
        // clients.
        loops.pinsThreads =
            configuration.pinsLoops && loops.workers >= LoopGroup.processorCount
        rangeCounts = RangeCounts(configuration.cluster, loops: loops.workers)
        role = configuration.cluster.role
        zone = configuration.cluster.zone
        verifyInterval = configuration.cluster.verifyInterval
        name = configuration.nodeName
        if name.isEmpty { name = NodeName.derived(fromHost: HostLookup.hostName) }
        if configuration.gathersEvents == false { loops.gatherMax = .zero }
        loops.alwaysGathers = configuration.gathersEvents == true
        // Each listener has its own limit.
        loops.tls.handshakesMax = served.filter(\.kind.usesTLS).reduce(0) { $0 + $1.handshakes }
        loops.handshakeTime = served.map(\.connectTimeout).max() ?? loops.handshakeTime
        limits = NodeLimitStore(
            NodeLimits(
                configuration, memory: ProcessMemory.available,
                descriptorLimit: DescriptorLimit.current))
        // Without a configured limit, the control group's applies, and the kernel's socket buffers
        // count against it.
        if configuration.limits.memory == 0 {
            measureMemory = { ProcessMemory.resident.map { $0 + ProcessMemory.socketBuffers } }
        }
        listeners = served.map { Listener($0, tls: certificates.context(of: $0.name)) }
        ticketSecrets = certificates.isEmpty ? nil : certificates.ticketSecrets
        configurationStore = access.store
        authenticator = access
        authoriser = access
        seed = random
    }
}

extension NodeOptions {
    /// Opens the data directory, unless storage is in memory. The node then takes its identity from
    /// the directory. `boot` reads a monotonic clock.
    package mutating func openStore(
        _ configuration: Configuration, process: Int32,
        notice: @escaping @Sendable (String) -> Void = { _ in },
        boot: @escaping @Sendable () -> Instant
    ) throws(StoreError) {
        guard configuration.storage == .disk else { return }
        let directory = try DataDirectory(
            configuration.dataDirectory,
            newNode: initialMemberID(configuration) ?? Self.newID(seed), process: process)
        let begins = try enterCluster(directory, configuration.cluster, notice: notice)
        let workers = loops.workers
        let rangeCounts = rangeCounts
        let initialMembers = begins ? self.initialMembers.keys.sorted() : []
        let votersMax = votersMax
        var storage = NodeStoreOptions(directory: directory, now: boot)
        storage.syncInterval = configuration.syncInterval
        storage.restart = restartAfterDamage
        let opened = try NodeStore(storage, loops: workers + 1) { node in
            // A joining node gets its ranges from the other nodes.
            guard begins else { return [] }
            return Self.initialRanges(
                perStore: rangeCounts, node: node, workers: workers,
                initialMembers: initialMembers,
                votersMax: votersMax)
        }
        if let damage = opened.discardedDamage {
            notice("the state store was damaged and is being rebuilt from other nodes: \(damage)")
        }
        // After `clusterInit`, save the member list, so that the next start does not reject this
        // data as unable to join.
        if begins, !configuration.cluster.join.isEmpty { try directory.save(self.initialMembers) }
        node = opened.directory.identity.node
        epoch = opened.directory.identity.epoch
        store = opened
        cluster?.node = node
        cluster?.epoch = epoch
        consensus.seed = seed
        consensus.epoch = epoch
        consensus.workers = workers
        // A replica that receives a snapshot needs every log entry written in the meantime.
        let limit = configuration.limits.memory
        let memory = limit == 0 ? ProcessMemory.available ?? 0 : limit
        consensus.logMemoryMax = max(consensus.logMemoryMax, memory / 8)
        let syncs: [(StoreKind, Bool)] = [
            (.dist, configuration.fsync.dist), (.inbox, configuration.fsync.inbox),
            (.retain, configuration.fsync.retain), (.system, configuration.fsync.system),
        ]
        consensus.relaxedStores = Set(syncs.filter { !$0.1 }.map(\.0))
        guard isFront else { return }
        consensus.relaxedStores.insert(.system)
        load.relyOnPeerStorage()
    }
}

extension NodeOptions.Listener {
    init(_ configuration: ListenerConfiguration, tls: TLSContextStore?) {
        var socket = ListenerOptions(address: ListenerAddress(configuration.address))
        socket.backlog = configuration.backlog
        if configuration.proxyProtocol {
            socket.proxy = ProxyOptions(trusted: configuration.trustedNetworks)
            socket.proxy?.certificates = ClientCertificates(configuration.proxyCertificate)
        }
        socket.tls = tls
        socket.handshakeTime = configuration.connectTimeout
        self.init(
            name: configuration.name, socket: socket, tenant: TenantName(configuration.tenant))
        connectTimeout = configuration.connectTimeout
        limits = ListenerLimits(configuration)
        if configuration.kind.isWebSocket {
            upgrade = UpgradeOptions(configuration)
        }
    }
}

extension PollerKind {
    init(_ poller: Configuration.Poller) {
        switch poller {
        case .auto: self = .automatic
        case .epoll: self = .epoll
        case .uring: self = .uring
        }
    }
}

extension ClientCertificates {
    init(_ option: ListenerConfiguration.ClientCertificate) {
        switch option {
        case .none: self = .none
        case .optional: self = .optional
        case .required: self = .required
        }
    }
}

extension TLSServerOptions {
    /// The TLS options of a listener that uses TLS.
    init(_ listener: ListenerConfiguration) throws(TLSError) {
        let password = try Self.password(in: listener.keyPasswordFile)
        self.init(
            certificates: zip(listener.certificates, listener.keys).map {
                TLSCertificateFiles(chain: $0, key: $1, keyPassword: password)
            },
            protocols: listener.kind == .tls ? ["mqtt"] : ["http/1.1"])
        if !listener.alpn.isEmpty { protocols = listener.alpn }
        minimumVersion =
            switch listener.minimumTLS {
            case .tls12: .v1_2
            case .tls13: .v1_3
            }
        clientCertificates = ClientCertificates(listener.clientCertificate)
        clientAuthorities = listener.authorities.isEmpty ? nil : listener.authorities
        revocationLists = listener.revocationLists
        ciphers = listener.ciphers.isEmpty ? nil : listener.ciphers.joined(separator: ":")
        cipherSuites =
            listener.cipherSuites.isEmpty ? nil : listener.cipherSuites.joined(separator: ":")
        groups = listener.groups.isEmpty ? nil : listener.groups.joined(separator: ":")
        handshakesMax = listener.handshakes
    }

    /// The first line of the file; nil without a file.
    private static func password(in path: String) throws(TLSError) -> String? {
        if path.isEmpty { return nil }
        do throws(FileError) {
            let bytes = try FileBytes.read(path, limit: 4_096)
            return String(decoding: bytes.prefix { !"\r\n".utf8.contains($0) }, as: UTF8.self)
        } catch {
            throw TLSError(
                file: path, problem: error.problem,
                remedy: "provide a file that contains the key password")
        }
    }
}

extension Policy.PeerCertificate {
    /// Extracts the fields that authenticators and tenant rules need from a certificate that TLS
    /// has verified.
    init(_ certificate: EventLoops.PeerCertificate) {
        self.init()
        commonName = certificate.commonName ?? ""
        organization = certificate.organization ?? ""
        organizationalUnit = certificate.organizationalUnit ?? ""
        alternativeNames = certificate.alternativeNames
        fingerprint = Digest.sha256(certificate.der)
    }

    /// A certificate that a trusted proxy has verified. The other fields are unknown.
    init(proxiedCommonName: String) {
        self.init()
        commonName = proxiedCommonName
    }
}
