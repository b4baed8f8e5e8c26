import Base
import Broker
import EventLoops
import KV
import NodeServices
import NodeSetup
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
        rangeCounts = RangeCounts(configuration, loops: loops.workers)
        role = configuration.cluster.role
        zone = configuration.cluster.zone
        verifyInterval = configuration.cluster.verifyInterval
        consensus.closeAfter = configuration.cluster.closeClientsAfter
        name = configuration.nodeName
        if name.isEmpty { name = NodeName.derived(fromHost: HostLookup.hostName) }
        direct.isEnabled = configuration.directDelivery
        wakeUps = WakeUpOptions(configuration.gatherEvents)
        loops.carrier = CarrierMode(configuration.carryLoops)
        loops.handshakeTime = served.map(\.connectTimeout).max() ?? loops.handshakeTime
        let nodeLimits = NodeLimits(
            configuration, memory: ProcessMemory.available, descriptorLimit: DescriptorLimit.current
        )
        limits = NodeLimitStore(nodeLimits)
        loops.tls.limitHandshakes(
            listeners: served.filter(\.kind.usesTLS).map(\.handshakes), memory: nodeLimits.memory,
            loops: loops.workers)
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
        guard configuration.storage == .disk else { return directoryIsReady() }
        let newNode = initialMemberID(configuration) ?? Self.newID(seed)
        let directory = try awaitingRoom(in: nil, notice) { () throws(StoreError) in
            try DataDirectory(configuration.dataDirectory, newNode: newNode, process: process)
        }
        directoryIsReady()
        let begins = try enterCluster(directory, configuration.cluster, notice: notice)
        let workers = loops.workers
        let rangeCounts = rangeCounts
        let initialMembers = begins ? self.initialMembers.keys.sorted() : []
        let votersMax = votersMax
        var storage = NodeStoreOptions(directory: directory, now: boot)
        storage.rocks.cacheBytes = min(storage.rocks.cacheBytes, limits.current.cacheBytesMax)
        storage.largeBytesMin = load.large.bytesMin
        storage.syncInterval = configuration.syncInterval
        storage.restart = restartProcess
        storage.logError = { [log] in log(.error, $0) }
        storage.retire = { [log, isRemoved] reason in
            log(.error, reason)
            isRemoved()
        }
        func firstRanges(_ node: NodeID) -> [RangeDescriptor] {
            // A joining node gets its ranges from the other nodes.
            guard begins else { return [] }
            return Self.initialRanges(
                perStore: rangeCounts, node: node, workers: workers,
                initialMembers: initialMembers,
                votersMax: votersMax)
        }
        let opened = try awaitingRoom(in: directory, notice) { () throws(StoreError) in
            try NodeStore(storage, loops: workers + 1, initial: firstRanges)
        }
        if let damage = opened.discardedDamage {
            notice("the state store was damaged and is being rebuilt from other nodes: \(damage)")
        }
        if let damage = opened.recovery.damage.first {
            log(
                .error,
                "LOG_DAMAGED \(damage); its replicas do not vote until other nodes rebuild them"
            )
        }
        // After `clusterInit`, save the member list, so that the next start does not reject this
        // data as unable to join.
        if begins, !configuration.cluster.join.isEmpty { try directory.save(self.initialMembers) }
        node = opened.directory.identity.node
        epoch = opened.directory.identity.epoch
        store = opened
        cluster?.node = node
        cluster?.epoch = epoch
        consensus.witness = opened.memory.witness
        configureConsensus(configuration)
    }

    /// Derives the options of the cluster loop, once the node has its epoch.
    private mutating func configureConsensus(_ configuration: Configuration) {
        consensus.seed = seed
        consensus.isFront = isFront
        consensus.epoch = epoch
        consensus.workers = loops.workers
        // A replica that receives a snapshot needs every log entry written in the meantime.
        let limit = configuration.limits.memory
        let memory = limit == 0 ? ProcessMemory.available ?? 0 : limit
        if memory > 0 {
            consensus.logMemoryMax = min(max(consensus.logMemoryMax, memory / 8), memory / 6)
        }
        let syncs: [(StoreKind, Bool)] = [
            (.dist, configuration.fsync.dist), (.inbox, configuration.fsync.inbox),
            (.retain, configuration.fsync.retain), (.system, configuration.fsync.system),
        ]
        consensus.relaxedStores = Set(syncs.filter { !$0.1 }.map(\.0))
        guard isFront else { return }
        consensus.relaxedStores.insert(.system)
        load.relyOnPeerStorage()
    }

    /// Repeats `open` while the disk or its quota has no room, because a supervisor would restart
    /// the process in a loop. An embedded node throws instead, so that its program can decide.
    private func awaitingRoom<Opened>(
        in directory: DataDirectory?, _ notice: (String) -> Void,
        _ open: () throws(StoreError) -> Opened
    ) throws(StoreError) -> Opened {
        var isFirstAttempt = true
        while true {
            do throws(StoreError) {
                return try open()
            } catch {
                guard error.kind == .full, restartProcess != nil else { throw error }
                if isFirstAttempt { notice("waiting for free space on the disk: \(error)") }
                isFirstAttempt = false
                BlockingPool.pause(FullDiskLimits.startRetryDelay)
                directory?.makeRoom(after: error)
            }
        }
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
        takesUserAsClientID = configuration.takesUserAsClientID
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

extension CarrierMode {
    init(_ carrying: Configuration.LoopCarrying) {
        switch carrying {
        case .auto: self = .automatic
        case .never: self = .never
        case .alternate: self = .alternating
        }
    }
}

extension Policy.PeerCertificate {
    /// Extracts the fields that authenticators and tenant rules need from a certificate that TLS
    /// has verified.
    init(_ certificate: EventLoops.PeerCertificate) {
        self.init()
        commonName = certificate.commonName ?? ""
        if certificate.firstCommonName != certificate.commonName {
            firstCommonName = certificate.firstCommonName ?? ""
        }
        organization = certificate.organization ?? ""
        organizationalUnit = certificate.organizationalUnit ?? ""
        alternativeNames = certificate.alternativeNames
        der = certificate.der
        fingerprint = Digest.sha256(der)
        expiresAtSeconds = max(UInt32(clamping: certificate.expiresAtSeconds), 1)
    }

    /// A certificate that a trusted proxy has verified. The other fields are unknown.
    init(proxiedCommonName: String) {
        self.init()
        commonName = proxiedCommonName
    }
}

extension WakeUpOptions {
    fileprivate init(_ gathering: EventGathering) {
        switch gathering {
        case .auto: self.init(isAutomatic: true)
        case .never: self.init()
        case .every(let interval): self.init(interval: interval)
        }
    }
}
