import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// From CONNECT to CONNACK: authentication, tenant checks, ownership of the client id, and the
/// session.
///
/// ```
///   handleConnect -> checkNodeAdmission -> authenticate (asynchronous)
///      -> checkTenantRules -> checkConnectionQuotas -> the tenant's window
///      -> claim (inbox leader) -> attach, if anything is stored or will be
///      -> the routes of a moved session -> automatic subscriptions -> finishConnect
/// ```
/// A step that rejects the client does so before the next step begins, so a rejection has no side
/// effects.
extension ConnectionHandler {
    func handleConnect(_ packet: ConnectPacket, _ session: SessionHandle) {
        session.pointee.windows = InflightWindows(
            version: packet.version, isStored: false,
            receiveMaximum: packet.properties.receiveMaximum)
        session.pointee.packetSizeMax = packet.properties.maximumPacketSize ?? .max
        if packet.cleanStart { session.pointee.flags.insert(.cleanStart) }
        if packet.properties.requestProblemInformation {
            session.pointee.flags.insert(.problemInformation)
        }
        guard services.checkNodeAdmission(session) else { return }
        guard packet.hasUsableClientID else {
            services.refuseConnect(
                session, .clientIdentifierNotValid, .channel(.identifierRejected),
                because: EventCause("an empty client id needs a clean session and MQTT 3.1.1 or 5"))
            return
        }
        services.clock.settleDowntime()
        session.pointee.transition(.connectReceived)
        authenticate(packet, session)
    }

    /// Gives a session its tenant and its names. Returns false if the names are too long.
    private func identify(
        _ session: SessionHandle, as principal: Principal, in tenant: TenantSlot,
        _ packet: ConnectPacket
    ) -> Bool {
        session.pointee.tenant = tenant
        let clientID = packet.clientID.isEmpty ? services.random.makeClientID() : packet.clientID
        guard let names = SessionNames(clientID: clientID, principal: Array(principal.user.utf8))
        else { return false }
        services.sessions.setNames(names, of: session)
        session.pointee.publisherHash = MessageRecord.publisherHash(
            tenant: services.tenants.name(of: tenant), clientID: clientID)
        return true
    }

    /// Books the coming refusal of an authenticated client to its own tenant and user.
    func identify(refused session: SessionHandle, as principal: Principal) {
        guard let packet = session.pointee.cold?.handshake.packet,
            services.tenants.admits(principal.tenant),
            services.tenants.hasRoom(for: principal.tenant),
            let tenant = services.tenants.register(principal.tenant)
        else { return }
        _ = identify(session, as: principal, in: tenant, packet)
    }

    /// Checks the CONNECT of an authenticated client against its tenant's settings.
    func checkTenantRules(_ principal: Principal, _ session: SessionHandle) {
        guard var packet = session.pointee.cold?.handshake.packet else { return }
        guard services.tenants.admits(principal.tenant) else {
            return refuseTenant(of: principal, packet, session)
        }
        guard
            services.tenants.hasRoom(for: principal.tenant),
            let tenant = services.tenants.register(principal.tenant)
        else {
            services.refuseConnect(
                session, .serverBusy,
                .channel(.authError(reason: "too many tenants on this node")))
            return
        }
        guard identify(session, as: principal, in: tenant, packet) else {
            services.refuseConnect(
                session, .notAuthorized,
                .channel(.authError(reason: "the user name is too long")))
            return
        }
        reportDerivedTenant(principal, packet, session)
        guard applyMountRules(to: principal, session) else { return }
        if session.pointee.isMounted { packet.will = accessChecker.requestedWill(session) }
        let size = Int(session.pointee.cold?.handshake.packetSize ?? 0)
        if let refusal = ConnectRefusal.check(
            packet, size: size, &services.tenants[tenant].pointee.settings)
        {
            if refusal.hasNoMQTT3Code, packet.version != .v5 {
                // MQTT 3.x has no return code for a rejected will or an oversized packet
                // [MQTT-3.2.2-6].
                closeConnection(session, refusal.event, because: refusal.cause)
                return
            }
            services.refuseConnect(
                session, refusal.code, refusal.event, reason: refusal.cause.text,
                because: refusal.cause)
            return
        }
        guard accessChecker.loadPermissions(accessChecker.identity(principal, session), session)
        else {
            services.refuseConnect(session, .notAuthorized, .channel(.notAuthorizedClient))
            return
        }
        if session.pointee.access?.isAsked == true {
            queryConnectPermission(session)
        } else {
            checkConnectionQuotas(session)
        }
    }

    /// The refusal is not booked to the tenant, whose successor must not see it.
    @inline(never)
    private func refuseTenant(
        of principal: Principal, _ packet: ConnectPacket, _ session: SessionHandle
    ) {
        var cause = EventCause(
            "the tenant \(principal.tenant.text) is not configured", "tenancy.unknown=refuse")
        if packet.namesTenant(of: principal) { cause.options += ["tenancy.fromUsername=true"] }
        if services.tenants.isDeleted(principal.tenant) {
            CoverageMark.deletedTenantRefused.reach()
            cause = EventCause(StoredDeletedTenant.refusal(for: principal.tenant))
        }
        services.refuseConnect(
            session, .notAuthorized, .channel(.notAuthorizedClient), because: cause)
    }

    /// Reports, once per tenant and worker, that a `/` in a user name has placed a client in a
    /// separate tenant.
    private func reportDerivedTenant(
        _ principal: Principal, _ packet: ConnectPacket, _ session: SessionHandle
    ) {
        guard principal.tenant != .standard, packet.namesTenant(of: principal),
            services.events.total(.tenantDerived, session.pointee.tenant) == 0,
            !services.tenants.isKnown(principal.tenant)
        else { return }
        services.report(.tenantDerived, session) {
            .session(
                .tenantDerived(username: String(decoding: packet.username ?? [], as: UTF8.self)))
        }
    }

    /// Continues a CONNECT after the access rules have allowed the client to connect.
    func checkConnectionQuotas(_ session: SessionHandle) {
        guard let packet = session.pointee.cold?.handshake.packet else { return }
        if services.overload.limits.redirectAbovePercent > 0, redirects(packet, session) {
            return
        }
        let isCompact = !services.port.staysWithOpenSSL(session.pointee.connection)
        if !isCompact { services.sessions.withOpenSSL.insert(session.index) }
        let tlsBytes = services.port.tlsBytes(
            ofListener: session.pointee.listener, isCompact: isCompact)
        if let resource = services.tenants.takeConnection(
            session, tlsBytes: tlsBytes, now: services.now)
        {
            services.refuseConnect(
                session,
                resource == .totalConnectPerSecond ? .connectionRateExceeded : .quotaExceeded,
                .session(.outOfTenantResource(resource: resource)))
            return
        }
        agree(on: packet, &services.tenants[session.pointee.tenant].pointee.settings, session)
        if connecting.isOpen(session.pointee.tenant) { return claim(session) }
        guard !connecting.isFull else {
            return services.rejectAtAdmission(.serverBusy, .connectStorm, session)
        }
        session.pointee.transition(.claimSent)
        services.pauseInput(session, for: .controlPacket)
        // Only a read shows that the client has given up.
        services.watchForClose(session)
        connecting.wait(session, now: services.now)
    }

    /// How long a listener should pause after a new connection, because the ranges are behind. A
    /// single node needs no pause: it has no links, and its ranges run on the loops that accept.
    var acceptPause: Duration {
        host.isClustered ? connecting.acceptPause(now: services.now) : .zero
    }

    /// Continues the CONNECTs that have waited for their tenant's window.
    ///
    /// One that has used up two thirds of its time is refused. In a long storm, every CONNECT would
    /// otherwise start just before its timeout, and none would finish.
    func resumeConnects() {
        for _ in 0..<WorkerLimits.connectingMax {
            guard let ref = connecting.next(now: services.now) else { return }
            guard let session = services.find(ref) else { continue }
            let waited = services.coldState(session).handshake.nanosecondsSinceRead(
                at: services.now)
            let deadline = services.timers.deadline(of: session.pointee.timer) ?? .distantFuture
            if deadline < services.now + .nanoseconds(waited / 2) {
                services.rejectAtAdmission(.serverBusy, .connectStorm, session)
            } else {
                claim(session)
            }
        }
    }

    /// Negotiates the connection's parameters: the values that the client requested, within the
    /// tenant's limits.
    private func agree(
        on packet: ConnectPacket, _ settings: inout TenantSettings, _ session: SessionHandle
    ) {
        guard let cold = session.pointee.cold else { return }
        session.pointee.keepAlive = settings.keepAlive(requested: packet.keepAlive)
        session.pointee.agreed.isBridge = packet.isBridge
        cold.handshake.expirySeconds = packet.sessionExpirySeconds(within: settings)
        if packet.clientID.isEmpty { session.pointee.flags.insert(.hasAssignedID) }
        if let will = accessChecker.requestedWill(session) { keepWill(will, session) }
        cold.authentication.keepMethod(of: packet)
        let isStored = cold.handshake.expirySeconds > 0
        if isStored { session.pointee.flags.insert(.hasExpiry) }
        let lasts = cold.handshake.expirySeconds >= RebalanceLimits.safeExpirySeconds
        if lasts, !packet.clientID.isEmpty { session.pointee.flags.insert(.outlastsMove) }
        session.pointee.agreed.clientReceiveMaximum = packet.properties.receiveMaximum
        session.pointee.agreed.asksForExpiry = packet.properties.sessionExpiryInterval > 0
        session.pointee.windows = InflightWindows(
            version: packet.version, isStored: isStored,
            receiveMaximum: min(
                packet.properties.receiveMaximum, UInt16(clamping: settings.sendWindowMax)))
        if packet.properties.topicAliasMaximum > 0, settings.topicAliasMax > 0 {
            cold.outboundAliases = OutboundAliases(
                clientMaximum: min(
                    packet.properties.topicAliasMaximum, UInt16(clamping: settings.topicAliasMax)))
            session.pointee.flags.insert(.rewritesTopics)
        }
    }

    /// Keeps a will, unless its topic is reserved or delayed, or the rules deny it. The client is
    /// accepted either way.
    private func keepWill(_ will: WillMessage, _ session: SessionHandle) {
        if will.topic.count > UInt16.max
            || ReservedTopics.forbids(will.topic, clientID: session.pointee.names.clientID)
            || will.topic.withUnsafeBytes({ router.isDelayed($0, session) })
        {
            return dropWill(will, .invalidTopic, session)
        }
        if session.pointee.access?.permissions != nil, !accessChecker.permitsWill(will, session) {
            return refuseWill(will, session)
        }
        services.sessions.wills.add(will, to: session)
        services.chargeClient(services.sessions.wills.size(of: session), session)
    }

    func forgetWill(_ session: SessionHandle) {
        guard session.pointee.flags.contains(.hasWill) else { return }
        services.chargeClient(-services.sessions.wills.size(of: session), session)
        services.sessions.wills.remove(session)
    }

    // MARK: Ownership and persistent session

    /// Requests ownership of the client id from the leader of its inbox range.
    func claim(_ session: SessionHandle) {
        session.pointee.transition(.claimSent)
        services.pauseInput(session, for: .controlPacket)
        // If the client gives up and moves to another node, this will must not be published. Only
        // a read shows that, so the connection is read until more input arrives.
        if host.isClustered, session.pointee.flags.contains(.hasWill) {
            services.watchForClose(session)
        }
        let name = services.sessionName(session)
        if services.draining.mustPostponeWill(of: session, key: InboxKeys.routingKey(name)) {
            return services.rejectAtAdmission(
                .serverUnavailable, DrainController.majorityStops, session)
        }
        if host.hasUnreachablePeers,
            let range = client.map.descriptor(.inbox, at: InboxKeys.routingKey(name)),
            host.clusterView.lacksQuorum(range)
        {
            let cause = EventCause("the range of this client id has no majority")
            return services.rejectAtAdmission(.serverUnavailable, cause, session)
        }
        let tenant = services.tenants[session.pointee.tenant]
        let query = InboxQuery.claim(
            ClaimQuery(
                session: name, principal: session.pointee.principal, address: services.address,
                connectionToken: session.token,
                bindsPrincipal: tenant.pointee.settings.clientIDBoundToPrincipal,
                sparesOwner: host.isClustered
                    && session.pointee.cold?.handshake.isTakeover == false))
        // A takeover waits for another connection, which says nothing about the load of the range.
        let isTakeover = session.pointee.cold?.handshake.isTakeover == true
        var charge =
            isTakeover ? WindowCharge.none : connecting.charge(session.pointee.tenant)
        let isSent = services.sendQuery(
            .inbox, InboxKeys.routingKey(name), .claim(session.ref, name, charge),
            query.encoded)
        if !isSent {
            connecting.release(&charge)
            services.refuseConnect(
                session, .serverBusy,
                .disconnect(.inboxTransientError(reason: "claim refused")))
        }
    }

    func claimed(_ response: ClaimResponse, _ session: SessionHandle) {
        switch response.status {
        case .ok: break
        case .notAuthorised: return claimRefused(session)
        case .repeated
        where host.isClustered && !services.coldState(session).handshake.isTakeover:
            // A stalled node or link may have held this CONNECT until its client gave up, and the
            // owner may be its next attempt. Reading shows whether the connection is still open.
            services.coldState(session).handshake.isTakeover = true
            services.watchForClose(session)
            return evictions.append(claimant: session.ref)
        case .repeated:
            // The query was resent, and the earlier copy is waiting for the current owner to leave.
            // This response arrived in place of the real one, so claim again.
            claim(session)
            return
        case .superseded, .malformed, .staleOwner, .noSession, .quotaExceeded,
            .notLeader, .duplicate, .crowded, .keyReused:
            services.refuseConnect(
                session, .serverBusy,
                .disconnect(.inboxTransientError(reason: "claim: \(response.status)")))
            return
        }
        session.pointee.ownerEpoch = response.ownerEpoch
        session.pointee.flags.insert(.owned)
        guard services.admitUnderMemoryPressure(response.hasRecord, session) else { return }
        if session.pointee.windows.isStored || response.hasRecord
            || session.pointee.flags.contains(.hasWill)
            || services.isWanted(.disconnected, session.pointee.tenant)
        {
            attach(session, after: response)
        } else {
            sessionOpened(nil, session)
        }
    }

    /// Handles a claim for a client id that another user holds. That user's connection may have
    /// just closed without the inbox knowing yet, so the claim is retried briefly before the client
    /// is rejected.
    private func claimRefused(_ session: SessionHandle) {
        if services.coldState(session).handshake.retryClaim() {
            _ = services.timers.schedule(
                at: services.now + WorkerLimits.claimRetryAfter, token: session.token,
                kind: TimerKind.claim.rawValue)
            return
        }
        let text = "the client identifier belongs to another user"
        services.refuseConnect(
            session, .clientIdentifierNotValid, .channel(.identifierRejected), reason: text,
            because: EventCause(
                text + "; end its session to free it", "ClientIdBoundToPrincipal"))
    }

    // MARK: CONNACK

    /// Continues a CONNECT that has its session. `attachment` is nil if that has no record.
    func sessionOpened(_ attachment: AttachResult?, _ session: SessionHandle) {
        guard !services.tenants[session.pointee.tenant].pointee.settings.autoSubscribe.isEmpty
        else {
            return accept(attachment, session)
        }
        subscriptionHandler.beginAutoSubscribe(attachment, session)
    }

    func finishConnect(_ session: SessionHandle, sessionPresent: Bool, resumesInput: Bool = true) {
        guard let cold = session.pointee.cold, let packet = cold.handshake.finish() else { return }
        session.pointee.transition(.connectAccepted)
        router.direct.recordStart(of: session.ref)
        services.input.wakeUps.recordConnect(of: session.index, at: services.now)
        session.pointee.connectedAtSeconds = UInt32(
            clamping: services.wallTime.milliseconds / 1_000)
        let tenant = services.tenants[session.pointee.tenant]
        session.pointee.adoptLimits(&tenant.pointee.settings)
        services.port.setInputLimit(
            session.pointee.connection, tenant.pointee.settings.packetBytesMax)
        var connack = ConnackPacket(sessionPresent: sessionPresent, reasonCode: .success)
        if packet.version == .v5 {
            connack.properties = packet.connackProperties(
                cold, &tenant.pointee.settings, memoryBytesMax: nodeLoad.large.recordBytesMax,
                session)
        }
        services.metrics[.sessionsLive] &+= 1
        services.metrics.latency.recordConnect(
            nanoseconds: cold.handshake.nanosecondsSinceRead(at: services.now))
        if session.pointee.windows.isStored { services.metrics[.storedSessionsAttached] &+= 1 }
        if !sessionPresent { services.recordSessionStart(session) }
        let limit = Int(session.pointee.packetSizeMax)
        guard services.send(session, { connack.encode(packet.version, limit: limit, into: &$0) })
        else {
            closeConnection(
                session,
                .disconnect(.protocolViolation(statement: "CONNACK exceeds Maximum Packet Size")))
            return
        }
        armKeepAlive(session)
        armLoginExpiry(session)
        services.raiseConnected(
            session, cleanStart: packet.cleanStart, sessionPresent: sessionPresent)
        services.report(.clientConnected, session) {
            .connection(
                .clientConnected(
                    sessionID: session.pointee.eventID, keepAlive: Int(session.pointee.keepAlive),
                    cleanStart: packet.cleanStart,
                    sessionPresent: sessionPresent,
                    hasWill: session.pointee.flags.contains(.hasWill)))
        }
        services.sessions.dropColdStateIfUnused(session)
        // The tenant's settings may have changed since CONNECT arrived.
        refreshSessionSettings(session)
        if resumesInput { subscriptionHandler.beginInput(session) }
        if let reason = cold.handshake.deferredEviction(of: session.pointee.ownerEpoch),
            session.pointee.phase == .live
        {
            evict(session, reason)
        }
    }

    func handleClaimResponse(
        _ ref: SessionRef, _ name: SessionName, _ response: ClaimResponse?
    ) {
        guard let session = services.find(ref) else {
            // The client disconnected while it waited, so release the client id.
            if let response, response.status == .ok { services.release(name, response.ownerEpoch) }
            return
        }
        if let response {
            claimed(response, session)
        } else {
            services.refuseConnect(
                session, .serverUnavailable, .disconnect(.inboxTransientError(reason: "claim")))
        }
    }
}

extension EventCause {
    fileprivate static var connectStorm: EventCause {
        EventCause("too many clients are connecting at once", "listeners.NAME.connectTimeout")
    }
}

extension SeededRandom {
    /// Generates an id for a client that sent none: 22 characters from the alphabet that every
    /// server accepts.
    fileprivate mutating func makeClientID() -> [UInt8] {
        let alphabet = Array(
            "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz".utf8)
        return Array("apus-".utf8) + (0..<17).map { _ in alphabet[below(alphabet.count)] }
    }
}
