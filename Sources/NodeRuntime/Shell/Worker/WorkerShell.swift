import Base
import Broker
import Cluster
import EventLoops
import KV
import MQTT
import Policy
import WebSocket

/// Connects a worker's Core to its event loop: passes events in, executes the actions that Core
/// requests, and moves mail.
///
/// One per loop, confined to its thread. Holds no policy: `Worker` decides what a connection may
/// do. This file handles events, `WorkerShell+Port` actions, and `WorkerShell+WebSocket` frames.
final class WorkerShell: LoopHandler, WorkerPort {
    /// The settings that a listener applies to its connections.
    struct ListenerTraits: Sendable {
        var name: String
        var tenant: TenantName?
        var takesUserAsClientID: Bool
        /// Set on WebSocket listeners.
        var upgrade: UpgradeOptions?
        /// Whether the listener uses TLS, so that a client may have presented a certificate.
        var usesTLS: Bool
        /// The memory of each connection's TLS state.
        /// The time allowed from accept to the end of CONNECT.
        var connectTimeout: Duration
        /// Shared by all loops.
        let gate: ListenerGate
        let limits: ListenerLimits
        /// Whether client addresses come from a PROXY header.
        var isRelayed: Bool
        /// Whether client certificates come from a PROXY header. The certificate of a TLS peer is
        /// then the proxy's, and identifies no client.
        var hasProxiedCertificates: Bool
        /// Set if other hosts can reach the listener. A sidecar or a tunnel then delivers their
        /// connections from a loopback address.
        var notLocalReason: String?

        init(_ listener: NodeOptions.Listener, seed: UInt64) {
            name = listener.name
            tenant = listener.tenant
            takesUserAsClientID = listener.takesUserAsClientID
            upgrade = listener.upgrade
            usesTLS = listener.socket.tls != nil
            connectTimeout = listener.connectTimeout
            gate = ListenerGate(listener.limits, seed: seed)
            limits = listener.limits
            isRelayed = listener.socket.proxy != nil
            hasProxiedCertificates = listener.socket.proxy.map { $0.certificates != .none } ?? false
            guard case .ip(let bound) = listener.socket.address, !bound.address.isLoopback
            else { return }
            notLocalReason =
                "listener \(name) is not bound to loopback; add a listener on 127.0.0.1 or a Unix "
                + "socket, or give the client a login"
        }
    }

    /// The loop owns this shell as its handler, and so outlives it. Per-message code accesses the
    /// loop through `withLoop`, which avoids reference counting.
    private let owner: Unmanaged<EventLoop>
    var loop: EventLoop { owner.takeUnretainedValue() }
    let listeners: [ListenerTraits]
    let access: AuthDispatcher
    let options: NodeOptions
    private(set) var worker: Worker!
    /// `worker`, for the calls of each read and turn. It avoids reference counting.
    private var unretainedWorker: Unmanaged<Worker>!

    /// The state of WebSocket connections. `stageOfSlot` maps a worker slot to an index in this
    /// slab, or to -1 for a plain connection.
    var stages = Slab<WebSocketStage>()
    var stageOfSlot: [Int32] = []
    /// Frames that the worker has sent to itself, to be handled in the next turn.
    private var selfMail = ByteWriter()
    /// The self-addressed frames currently being handled; otherwise empty. Swapped with `selfMail`.
    private var selfMailInProgress = ByteWriter()
    /// The maximum number of rounds of self-addressed mail before the loop polls its sockets again.
    private static let roundsMax = 4
    /// A loop does not report that it has handled mail, so a sender with paused publishers polls.
    private static let mailPollInterval = Duration.microseconds(200)
    var selfMailBytes: Int { selfMail.allocatedBytes + selfMailInProgress.allocatedBytes }
    private var armed = (timer: TimerID.none, deadline: Instant.distantFuture)
    private var hasDrained = false
    /// A stopping node waits until this instant for other nodes to take over as leaders.
    private var leadershipTransferDeadline = Instant.zero
    private static let leadershipTransferTimeMax: Duration = .seconds(3)
    /// The number of the final checkpoint of a draining node.
    private var lastCheckpoint: UInt64?
    /// The client of the state store, if there is a store.
    private var storePort: StateStoreClient?
    private var isReady = false
    /// Whether the last turn began after the worker became ready. Replaying the log at startup does
    /// not count as loop lag.
    private var wasReady = false
    /// Listeners that ran out of descriptors and have not accepted a connection since.
    private var exhausted: Set<Int> = []
    var webSocketOutput = WebSocketOutput()
    var admission = ConnectionAdmission()
    /// The links to the other nodes, if there are any.
    var links: LinkEndpoint?
    var nodeRegistryLinks = NodeRegistryLinks()
    /// The addresses of the cluster's nodes, as last saved to disk.
    var rememberedNodes: [NodeID: ListenAddress] = [:]
    /// Whether the node is leaving its cluster. `hasLeft` is set once no range on this loop needs
    /// its vote.
    var isLeaving = false
    var hasLeft = false
    private var trimPolicy = MemoryTrimPolicy()
    private(set) var machine = MachineWatch()
    /// When to next log that startup or shutdown is taking long.
    private var nextNotice = Instant.zero

    /// Token of the timer for memory measurement, on loop 0.
    private static let memoryToken: UInt64 = 1
    /// Token of the timer for the $SYS topics.
    private static let sysTimer: UInt64 = 2
    /// Token of the timer for write timeouts, which runs while the loop has clients.
    private static let writeTimer: UInt64 = 3
    private var hasWriteTimer = false
    /// Token of the timer for returning freed memory, which runs while the node has little room.
    private static let trimTimer: UInt64 = 4
    private var hasTrimTimer = false
    /// The $SYS topics are first published this soon after the node is ready.
    private static let sysStartInterval = Duration.milliseconds(10)

    init(
        loop: EventLoop, listeners: [ListenerTraits], access: AuthDispatcher, options: NodeOptions
    ) {
        owner = .passUnretained(loop)
        self.listeners = listeners
        self.access = access
        self.options = options
    }

    /// Flushes the last events, and the summaries of repeated events, to the log after the loop has
    /// stopped.
    deinit {
        if worker != nil { deliverEvents() }
        for case let log as LogEventSink in options.sinks { log.flush() }
    }

    @inline(__always)
    func withLoop<Result>(_ body: (EventLoop) -> Result) -> Result {
        owner._withUnsafeGuaranteedRef(body)
    }

    // MARK: LoopHandler: connections and bytes

    func started(_ loop: EventLoop) {
        if loop.worker == WorkerIndex(0), options.sysPublisher != nil {
            _ = loop.schedule(at: loop.now + Self.sysStartInterval, token: Self.sysTimer)
        }
        storePort = options.store?.storePort(of: loop.worker)
        worker = options.makeWorker(
            port: self, index: loop.worker, now: loop.now, loop.wallTime, source: options.store,
            storePort: storePort)
        unretainedWorker = .passUnretained(worker)
        worker.sendBuffer.buffers = options.store?.buffers
        worker.isStarting = options.store != nil && options.cluster != nil
        followSinks()
        // Wait until all workers are loaded, because once the node's epoch has begun, other nodes
        // rely on each of them.
        options.loaded?.pass()
        options.loaded?.wait()
        nextNotice = loop.now + .seconds(5)
        if loop.worker.rawValue == 0 { measureMemory() }
        links = options.cluster?.open(
            on: loop, owner: self, framing: LinkMailFraming(kind: MessageKind.linked.rawValue))
    }

    func accepted(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
    ) {
        beginTurn()
        if listener == listeners.count {
            links?.accepted(connection)
            return
        }
        if !exhausted.isEmpty, exhausted.remove(listener) != nil {
            worker.report(.acceptResumed(listener: listeners[listener].name))
        }
        let traits = listeners[listener]
        var name = Self.name(of: peer, traits)
        if traits.hasProxiedCertificates {
            name.certificate = loop.proxiedCommonName.map {
                Policy.PeerCertificate(proxiedCommonName: $0)
            }
        } else if traits.usesTLS {
            name.certificate = loop.peerCertificate(of: connection).map {
                Policy.PeerCertificate($0)
            }
            if name.certificate != nil, accessInspector?.rule.fromCertificate == .authority {
                name.certificate?.authorities = loop.peerAuthorities(of: connection)
            }
        }
        let slot = worker.accepted(
            ConnectionKey(connection.rawValue), listener: UInt16(listener), peer: name,
            connectDeadline: loop.acceptTime + traits.connectTimeout,
            isTooFast: admission.isTooFast(connection))
        loop.setSlot(connection, slot)
        guard slot >= 0 else {
            loop.close(connection, afterFlush: false)
            return
        }
        if !hasWriteTimer { armWriteTimer() }
        if let upgrade = traits.upgrade {
            addStage(slot, upgrade, listener: listener)
            // Set the input limit again, because the worker set it before the WebSocket state
            // existed.
            setInputLimit(
                ConnectionKey(connection.rawValue),
                max(worker.limits.bytesBeforeConnect, upgrade.headerBytesMax))
        }
    }

    func arrived(_ connection: ConnectionID, listener: Int, peer: PeerAddress) -> Bool {
        beginTurn()
        // Links from other nodes do not count as clients.
        guard listener < listeners.count else { return true }
        let traits = listeners[listener]
        let refusal = admission.enter(
            connection, traits, peer.ip, worker.limits, options.load, now: loop.now)
        if let refusal {
            worker.turnedAway(Self.name(of: peer, traits), because: refusal)
            return false
        }
        let pause = max(
            max(traits.gate.pauseAfterConnect(now: loop.now), worker.acceptPause),
            options.load.pauseAfterConnect(worker.limits, now: loop.now))
        if pause > .zero { loop.pauseAccepting(listener, for: pause) }
        return true
    }

    func left(_ connection: ConnectionID, listener: Int) {
        guard listener < listeners.count else { return }
        admission.leave(connection, listeners[listener].gate, options.load)
    }

    func acceptPaused(listener: Int, reason: AcceptPause) {
        switch reason {
        // Not reported: under the connect rate limit, pauses happen many times a second by design.
        case .asked: break
        case .exhausted(let errno):
            guard listener < listeners.count, exhausted.insert(listener).inserted else { return }
            worker.report(
                .acceptPaused(
                    listener: listeners[listener].name, reason: "errno \(errno)"))
        }
    }

    func turnedAway(listener: Int, peer: PeerAddress, reason: CloseReason) {
        guard listener < listeners.count else { return }
        beginTurn()
        let cause =
            switch Self.end(of: reason) {
            case .peerClosed: "closed by the client during the handshake"
            case .failed(let text): text
            case .refused(let cause): cause.text
            case .byUs, .inputLimit: "closed during the handshake"
            }
        let mayBeHealthCheck =
            switch reason {
            case .peerClosed, .reset, .timeout, .closedByUs: true
            case .handshakeFailed, .certificateRefused, .inputLimit: false
            }
        var refused: RefusalHistory.Certificate?
        if case .certificateRefused(_, let certificate, let isTrusted) = reason {
            refused = .init(Policy.PeerCertificate(certificate), hasTrustedChain: isTrusted)
        }
        worker.turnedAway(
            Self.name(of: peer, listeners[listener]), because: EventCause(cause),
            isRoutine: mayBeHealthCheck, certificate: refused)
    }

    static func name(of peer: PeerAddress, _ traits: ListenerTraits) -> PeerName {
        var name = PeerName(
            address: peer.ip, port: peer.port, listener: traits.name, tenant: traits.tenant)
        name.takesUserAsClientID = traits.takesUserAsClientID
        name.isRelayed = traits.isRelayed
        name.notLocalReason = traits.notLocalReason
        return name
    }

    func prefetch(slots: UnsafeBufferPointer<Int32>) { worker.prefetchSessions(slots) }

    func received(
        _ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        unretainedWorker._withUnsafeGuaranteedRef { deliver(bytes, from: connection, to: $0) }
    }

    @inline(never)
    private func deliver(
        _ bytes: UnsafeMutableRawBufferPointer, from connection: ConnectionID, to worker: Worker
    ) -> Int {
        beginTurn(worker)
        let slot = withLoop { $0.slot(of: connection) }
        // The process may have been stalled since the turn began.
        if links != nil { worker.recordRead(at: EventLoop.clock) }
        guard slot >= 0 else {
            // A link carries the deliveries and acknowledgements of many clients.
            withLoop { $0.expectInput(from: connection) }
            return links?.received(connection, bytes) ?? bytes.count
        }
        let stage = stage(of: slot)
        if stage >= 0 { return receiveFrames(connection, slot, stages[pointer: stage], bytes) }
        let consumed = worker.receive(slot, bytes)
        if consumed < bytes.count { expectPacket(connection, in: bytes, at: consumed) }
        return consumed
    }

    /// Tells the loop the size of an incomplete packet, so that it can read the rest in one piece.
    private func expectPacket(
        _ connection: ConnectionID, in bytes: UnsafeMutableRawBufferPointer, at offset: Int
    ) {
        let span = RawSpan(_unsafeBytes: UnsafeRawBufferPointer(bytes))
        let frame = FixedHeader.decode(span, offset: offset, maximumPacketSize: .max)
        if case .needMore(let size) = frame { withLoop { $0.expectPacket(connection, size: size) } }
    }

    func closed(_ connection: ConnectionID, reason: CloseReason) {
        beginTurn()
        let slot = loop.slot(of: connection)
        guard slot >= 0 else {
            links?.closed(connection, reason)
            return
        }
        let stage = stage(of: slot)
        var end = Self.end(of: reason)
        if stage >= 0 {
            end = stages[pointer: stage].pointee.end ?? end
            worker.commitPendingOutput(slot)
            stages.remove(stage)
            stageOfSlot[Int(slot)] = -1
        }
        worker.closed(slot, end)
    }

    static func end(of reason: CloseReason) -> ConnectionEnd {
        switch reason {
        case .peerClosed: .peerClosed
        case .reset(let code): .failed("connection error \(code)")
        case .closedByUs: .byUs
        case .inputLimit: .inputLimit
        case .handshakeFailed(let text), .certificateRefused(let text, _, _):
            .refused(.handshake(text))
        case .timeout: .failed("timeout")
        }
    }

    func outputDrained(_ connection: ConnectionID) {
        beginTurn()
        let slot = loop.slot(of: connection)
        if slot >= 0 {
            worker.outputDrained(slot)
        } else {
            links?.outputDrained(connection)
        }
    }

    func awaitsResponse(from connection: ConnectionID) -> Bool {
        let slot = withLoop { $0.slot(of: connection) }
        return slot < 0 ? links != nil : worker.awaitsAcknowledgements(slot)
    }

    // MARK: LoopHandler: timers, mail and the turn

    func fired(_ token: UInt64) {
        if token == Self.sysTimer { return publishSysTopics() }
        if token == Self.memoryToken { return measureMemory() }
        if token == Self.writeTimer { return checkWrites() }
        if token == Self.trimTimer {
            hasTrimTimer = false
            if let used = options.usedMemory { trimMemory(used: used) }
            return
        }
        if token == LinkEndpoint.timerToken {
            links?.fired()
            return
        }
        armed.timer = .none
        armed.deadline = .distantFuture
    }

    func mail(_ bytes: UnsafeRawBufferPointer, from sender: WorkerIndex) {
        beginTurn()
        if sender == .outside {
            if bytes.isEmpty {
                followSeeds()
                followSinks()
                if loop.worker.rawValue == 0, let store = options.store { followDisk(store.disk) }
            }
            worker.receiveOutside(bytes)
        } else {
            let address = WorkerAddress(node: options.node, worker: sender)
            guard let links else { return worker.mail(bytes, from: address) }
            worker.recordRead(at: EventLoop.clock)
            links.takeMail(bytes) { worker.mail($0, from: address) }
        }
    }

    func draining() {
        beginTurn()
        leadershipTransferDeadline = loop.now + Self.leadershipTransferTimeMax
        nextNotice = loop.now + .seconds(5)
        _ = options.adminGateway?.connectors.delaysShutdown(now: loop.now)
        worker.drain()
    }

    private func beginTurn() { beginTurn(worker) }

    // Per-turn methods take the worker as a parameter, because each read of the property costs
    // reference counting.

    private func beginTurn(_ worker: Worker) {
        withLoop { worker.beginTurn(now: $0.now, wallTime: $0.wallTime) }
    }

    func turnEnding() { unretainedWorker._withUnsafeGuaranteedRef { endTurn($0) } }

    @inline(never)
    private func endTurn(_ worker: Worker) {
        beginTurn(worker)
        let index = worker.address.worker
        if access.results.hasResults(for: index) || access.verdicts.hasResults(for: index) {
            takeAuthResults(worker)
        }
        if wasReady { worker.recordTurnDuration(withLoop { $0.turnLast }) }
        wasReady = isReady
        storePort?.deliver(to: worker.host)
        takeSelfMail(worker)
        var hasMore = worker.endTurn(hasRead: withLoop { $0.hasPolled })
        moveMail(worker)
        // Handle self-addressed mail now, so that a query to a range homed here gets its response
        // before the loop sleeps.
        var rounds = 1
        while !selfMail.isEmpty, rounds < Self.roundsMax {
            beginTurn(worker)
            takeSelfMail(worker)
            hasMore = worker.endTurn(hasRead: false)
            moveMail(worker)
            rounds += 1
        }
        if hasMore || !selfMail.isEmpty { withLoop { $0.requestTurn() } }
        if worker.waitsForMailRoom {
            withLoop { $0.requestTurn(by: $0.now + Self.mailPollInterval) }
        }
        if worker.isWakeUpReviewDue { reviewWakeUps(worker) }
        worker.closeTurnMetrics()
        armDeadline(worker)
        if worker.hasEvents { deliverEvents() }
        options.beats?.beat(withLoop { $0.worker })
        if !isReady, worker.isReady, options.configurationStore.isCurrent {
            isReady = true
            worker.isStarting = false
            options.readiness?.pass()
        }
        if isLeaving { leaveIfPossible() }
        if worker.isDraining, worker.isDrained, !hasDrained { finishDraining() }
        links?.endTurn()
    }

    private func reviewWakeUps(_ worker: Worker) {
        loop.limitWakeUps(to: worker.reviewWakeUps(isCarried: loop.isCarried))
        if worker.sendBuffer.mayHaveMail { loop.requestTurn() }
    }

    private func takeSelfMail(_ worker: Worker) {
        guard !selfMail.isEmpty else { return }
        swap(&selfMail, &selfMailInProgress)
        let frames = selfMailInProgress.bytes
        worker.mail(frames, from: worker.address)
        // Free the buffer if a traffic spike has made it large.
        if frames.count > RangeLimits.keptBytesMax { selfMailInProgress = ByteWriter() }
        selfMailInProgress.removeAll()
    }

    /// Completes a drain. First waits for other nodes to take over this node's leaderships, so that
    /// their clients need not wait for an election. Then checkpoints the applied state, so that the
    /// next start is fast. It requests only one checkpoint, because ranges that other nodes lead
    /// keep changing, and none on a full disk, where that could wait forever.
    private func finishDraining() {
        if options.adminGateway?.connectors.delaysShutdown(now: loop.now) == true
            || options.eventPublisher?.delaysShutdown(of: loop.worker, now: loop.now) == true
        {
            return loop.requestTurn(by: loop.now + .milliseconds(10))
        }
        if worker.host.leadsForOthers, loop.now < leadershipTransferDeadline {
            return loop.requestTurn(by: loop.now + .milliseconds(10))
        }
        if storePort?.isDiskFull == false, !worker.host.isCovered {
            let last = lastCheckpoint ?? worker.host.requestCheckpoint()
            lastCheckpoint = last
            // Request a turn, because nothing else may wake a loop that has no clients left.
            if worker.host.metrics.checkpoints < last {
                return loop.requestTurn(by: loop.now + .milliseconds(10))
            }
        }
        hasDrained = true
        options.gate?.pass()
    }

    @inline(never)
    private func takeAuthResults(_ worker: Worker) {
        let address = worker.address.worker
        access.results.take(address) { worker.completeAuthentication(token: $0, $1) }
        access.verdicts.take(address) { worker.completeAuthorization(token: $0, $1) }
    }

    /// Passes the turn's mail blocks to the other loops. A block addressed to this worker waits for
    /// the next turn.
    private func moveMail(_ worker: Worker) {
        guard worker.sendBuffer.mayHaveMail else { return }
        var isSettled = true
        for block in worker.sendBuffer.blocks where !block.bytes.isEmpty {
            if block.address.node != options.node {
                guard sendLinked(block) else {
                    isSettled = false
                    continue
                }
            } else if block.address == worker.address {
                // Every call follows `takeSelfMail`, so `selfMail` is empty.
                swap(&selfMail, &block.bytes)
            } else if block.address.worker == .consensus {
                loop.appendMail(block.bytes.bytes, to: loop.options.clusterLoop)
            } else if Int(block.address.worker.rawValue) < loop.options.workers {
                // A block for a higher index is dropped: it is addressed to an earlier epoch of
                // this node, which had more loops. Mail that a loop cannot accept stays here, where
                // producers can see the backlog.
                if loop.mailBacklog(to: block.address.worker) > WorkerLimits.mailBacklogMax {
                    isSettled = false
                    loop.requestTurn(by: loop.now + .milliseconds(1))
                    continue
                }
                if block.bytes.count > WorkerLimits.mailBacklogMax {
                    // A message for thousands of persistent sessions can exceed what a loop accepts
                    // at once.
                    let isTaken = block.takeFront(WorkerLimits.mailBacklogMax) {
                        loop.appendMail($0, to: block.address.worker)
                    }
                    if !isTaken {
                        isSettled = false
                        loop.requestTurn(by: loop.now + .milliseconds(1))
                        continue
                    }
                } else {
                    loop.appendMail(block.bytes.bytes, to: block.address.worker)
                }
            }
            block.empty()
        }
        if isSettled { worker.sendBuffer.settled() }
    }

    /// Arms the single loop timer that covers all of the worker's deadlines.
    private func armDeadline(_ worker: Worker) {
        let deadline = worker.nextDeadline
        guard deadline < armed.deadline || armed.timer == .none else { return }
        if armed.timer != .none { loop.cancel(armed.timer) }
        armed.timer = .none
        armed.deadline = .distantFuture
        guard deadline < .distantFuture else { return }
        armed.timer = loop.schedule(at: deadline, token: 0)
        armed.deadline = deadline
    }

    private func deliverEvents() {
        let platformEvents = worker.takePlatformEvents()
        options.eventPublisher?.receive(platformEvents)
        let records = worker.takeEvents()
        guard !records.isEmpty else { return }
        for sink in options.sinks { sink.receive(records) }
    }

    private func armWriteTimer() {
        hasWriteTimer = true
        _ = loop.schedule(at: loop.now + .seconds(1), token: Self.writeTimer)
    }

    private func checkWrites() {
        beginTurn()
        hasWriteTimer = false
        worker.checkWrites()
        if worker.hasConnections { armWriteTimer() }
    }

    // MARK: Memory and $SYS topics

    /// Measures memory use once a second, or ten times a second under memory pressure.
    private func measureMemory() {
        beginTurn()
        if !isReady, loop.now >= nextNotice, let obstacle = worker.obstacle ?? missingConfiguration
        {
            nextNotice = loop.now + .seconds(5)
            options.notice("not serving yet: waiting for \(obstacle)")
        }
        if !isReady, worker.host.clusterView.excluded.contains(options.node) {
            options.readiness?.mayListen.open()
        }
        if worker.isDraining, loop.now >= nextNotice {
            nextNotice = loop.now + .seconds(5)
            options.notice("still stopping: waiting for \(worker.pendingDrainWork)")
        }
        for case let log as LogEventSink in options.sinks { log.writeDueSummaries() }
        options.eventPublisher?.tick(now: loop.now)
        renewTicketSecrets()
        reviewCluster()
        if let uncounted = options.store?.memory.takeUncounted(isClustered: options.cluster != nil)
        {
            machine.start(uncounted: uncounted.milliseconds, isJump: uncounted.isJump)
                .forEach(options.log)
        }
        let health = options.store?.metrics.health ?? MachineHealth.Status()
        machine.review(now: Clocks.boot, wallTime: Clocks.wall, health).forEach(options.log)
        machine.review(worker.host.clusterView.unfit[options.node]).forEach(options.log)
        if let used = options.usedMemory {
            worker.recordMemoryUse(used)
            trimMemory(used: used)
        }
        if options.cluster != nil { worker.reviewQuorumDisks() }
        if let store = options.store {
            options.load.isDiskHung = health.isDiskHung
            followDisk(store.disk)
            store.review(keepsBallast: !options.isFront)
        }
        let span = options.load.pressure == .none ? .seconds(1) : WorkerLimits.overloadInterval
        _ = loop.schedule(at: loop.now + span, token: Self.memoryToken)
    }

    private func trimMemory(used: Int) {
        let limits = options.limits.current
        let isShort = options.load.pressure != .none || worker.hasTenantAtShare
        if trimPolicy.shouldTrim(used: used, limits, isShort: isShort, now: loop.now) {
            ProcessMemory.trim()
        }
        guard !hasTrimTimer, MemoryTrimPolicy.isTight(used: used, limits) else { return }
        hasTrimTimer = true
        _ = loop.schedule(at: loop.now + WorkerLimits.overloadInterval, token: Self.trimTimer)
    }

    private func followDisk(_ disk: DiskGauge) {
        guard let space = disk.space else { return }
        options.load.recordDiskSpace(space)
        worker.recordFreeDisk(free: space.available)
        disk.record(
            isFull: options.load.isOwnDiskFull, reserveBytes: options.limits.current.diskReserve)
    }

    private var missingConfiguration: String? {
        options.configurationStore.isCurrent ? nil : "the cluster's users, rules and bans"
    }

    private func publishSysTopics() {
        guard let publisher = options.sysPublisher, let adminGateway = options.adminGateway else {
            return
        }
        let isServing = options.readiness?.isComplete != false && adminGateway.workers > 0
        if isServing, !worker.isDraining { publisher.tick(adminGateway, now: loop.now) }
        let pause = isServing ? publisher.pause : Self.sysStartInterval
        _ = loop.schedule(at: loop.now + pause, token: Self.sysTimer)
    }
}
