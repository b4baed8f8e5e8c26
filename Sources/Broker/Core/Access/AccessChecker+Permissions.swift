import Base
import Inbox
import MQTT
import Policy

/// Permission checks. No check is needed if everything is allowed. Compiled rules are matched
/// directly on bytes. An authorizer that decides each action individually is queried; see
/// `AccessChecker+AccessChecks`.
///
/// Rules can change while sessions are connected. The worker then re-authorizes the sessions of the
/// tenants concerned in a sweep, some in each turn. A session that sends or receives before the
/// sweep reaches it is re-authorized at that moment.
extension AccessChecker {
    // MARK: Loading permissions

    /// Fetches a client's permissions. Returns false if the client may not connect. Returns true if
    /// the authorizer is queried for each action.
    func loadPermissions(_ identity: ClientIdentity, _ session: SessionHandle) -> Bool {
        let tenant = services.tenants.nameBytes(of: session.pointee.tenant)
        defer { services.sessions.nameTags.update(session) }
        func state(_ permissions: CompiledPermissions?, isAsked: Bool) -> AccessState {
            let state = AccessState(
                permissions, isAsked: isAsked, identity, session, tenant: tenant)
            state.chargedBytes =
                session.pointee.flags.contains(.tenantCounted)
                ? session.pointee.access?.chargedBytes ?? 0
                : identity.login?.grant?.bytesPerConnection ?? 0
            return state
        }
        guard services.certificateBan(of: session) == nil,
            !services.banFileNamesCertificate(of: session)
        else {
            session.pointee.access = state(.bannedCertificate, isAsked: false)
            return false
        }
        switch services.port.permissions(for: identity) {
        case .everything:
            // Keep the identity only if it cannot be reconstructed from the session alone.
            session.pointee.access = identity.isPlain ? nil : state(nil, isAsked: false)
            return true
        case .compiled(let permissions)
        where permissions.defersToAuthoriser && permissions.allowsConnect:
            let access = state(nil, isAsked: true)
            access.deferredRules = permissions
            session.pointee.access = access
            return true
        case .compiled(let permissions):
            session.pointee.access = state(permissions, isAsked: permissions.needsCallback)
            return permissions.allowsConnect
        case .ask:
            session.pointee.access = state(nil, isAsked: true)
            return true
        }
    }

    /// The client's identity for an authorizer. Reconstructed from the session if it was not kept.
    func identity(_ session: SessionHandle) -> ClientIdentity {
        if let access = session.pointee.access { return access.identity }
        let principal = Principal(
            tenant: services.tenants[session.pointee.tenant].pointee.name,
            user: String(decoding: session.pointee.principal, as: UTF8.self))
        return identity(principal, session)
    }

    func identity(_ principal: Principal, _ session: SessionHandle) -> ClientIdentity {
        ClientIdentity(
            principal, clientID: String(decoding: session.pointee.names.clientID, as: UTF8.self),
            address: session.pointee.peerAddress,
            listener: services.withPort { $0.listenerName(session.pointee.listener) })
    }

    // MARK: Checks

    /// Counts one check against the connection whose packet has caused it.
    @inline(__always)
    private func chargeCheck(of permissions: CompiledPermissions) {
        if authorizations.ruleBudget.spend(permissions.indexCost),
            let reading = services.input.reading
        {
            services.yieldInput(services.sessions[reading])
        }
    }

    /// Returns nil if the client may publish this packet.
    @inline(__always)
    func accessRefusal(
        _ topic: UnsafeRawBufferPointer, _ packet: PublishPacket, _ session: SessionHandle
    ) -> PublishRefusal? {
        if session.pointee.access == nil, !authorizations.isReauthorizing { return nil }
        return authorizePublish(topic, packet, session)
    }

    private func authorizePublish(
        _ topic: UnsafeRawBufferPointer, _ packet: PublishPacket, _ session: SessionHandle
    ) -> PublishRefusal? {
        guard isUpToDate(session) else { return .notAuthorized }
        guard let access = session.pointee.access else { return nil }
        let name = UnsafeRawBufferPointer(rebasing: topic[2...])
        if let permissions = access.permissions, !permissions.allowsEveryPublish {
            chargeCheck(of: permissions)
            let isAllowed = access.withIdentity(
                of: session, tenant: services.tenants.nameBytes(of: session.pointee.tenant)
            ) {
                permissions.allowsPublish(
                    RawSpan(_unsafeBytes: name), qos: packet.qos.rawValue, retain: packet.retain,
                    $0)
            }
            guard isAllowed else { return .notAuthorized }
        }
        return access.isAsked ? queryPublishPermission(name, packet, session) : nil
    }

    /// Whether a denied PUBLISH is dropped without closing the connection.
    func dropsDeniedPublish(_ session: SessionHandle) -> Bool {
        authorizations.deniedPublish.drops(under: session.pointee.access?.permissions?.format)
    }

    /// Whether the rules allow an action; an authorizer may have to be asked too. Turns on the
    /// checks of deliveries if a subscription needs them.
    func permits(
        _ action: TopicAction, _ topic: ParsedTopic, _ qos: QoS, _ session: SessionHandle
    ) -> Bool {
        guard isUpToDate(session) else { return false }
        guard let access = session.pointee.access, let rules = access.rules else { return true }
        chargeCheck(of: rules)
        let tenant = services.tenants.nameBytes(of: session.pointee.tenant)
        let verdict =
            access.permissions == nil
            ? rules.decide(action, topic, qos: qos.rawValue, of: access.identity)
            : access.withIdentity(of: session, tenant: tenant) {
                rules.decide(action, topic, qos: qos.rawValue, $0)
            }
        guard case .allowed(let needsDeliveryCheck) = verdict else { return false }
        if needsDeliveryCheck { session.pointee.flags.insert(.checksDelivery) }
        return true
    }

    /// False if neither the rules nor a mount point can keep any message from the session.
    @inline(__always)
    func mayDenyDelivery(to session: SessionHandle) -> Bool {
        session.pointee.flags.contains(.checksDelivery) || session.pointee.isMounted
            || authorizations.isReauthorizing
    }

    /// Whether the client may read a topic. `prefix` is that of its group or replay, if it has one.
    /// Without `mayAsk`, an authorizer that decides on each delivery is assumed to allow it.
    func authorizeDelivery(
        of name: UnsafeRawBufferPointer, through prefix: @autoclosure () -> ParsedTopic.Kind? = nil,
        _ qos: QoS, mayAsk: Bool = true, _ session: SessionHandle
    ) -> Bool {
        guard authorizeTopic(name, qos, mayAsk: mayAsk, session) else { return false }
        guard session.pointee.flags.contains(.checksDelivery),
            session.pointee.access?.rules?.deniesPrefixes == true, let prefix = prefix()
        else { return true }
        return permits(.receive, ParsedTopic(Array(name), prefix), qos, session)
    }

    private func authorizeTopic(
        _ name: UnsafeRawBufferPointer, _ qos: QoS, mayAsk: Bool, _ session: SessionHandle
    ) -> Bool {
        guard isUpToDate(session) else { return false }
        guard session.pointee.flags.contains(.checksDelivery),
            let access = session.pointee.access
        else { return true }
        if access.reviewedFilters?.withholds(name) == true { return false }
        guard let permissions = access.permissions else {
            return !access.isAsked
                || authorizeDeliveryNow(
                    String(decoding: name, as: UTF8.self), qos, access, mayAsk: mayAsk, session)
        }
        chargeCheck(of: permissions)
        let topic = RawSpan(_unsafeBytes: name)
        return access.withIdentity(
            of: session, tenant: services.tenants.nameBytes(of: session.pointee.tenant)
        ) {
            permissions.allowsReceive(topic, qos: qos.rawValue, $0)
        }
    }

    // MARK: Rule changes

    @inline(__always)
    func noticeChangedRules() {
        let epoch = services.withPort { $0.authoriserEpoch }
        if epoch != authorizations.rulesEpoch { observeRules(of: epoch) }
    }

    @inline(never)
    private func observeRules(of epoch: UInt64) {
        let changed = services.port.restrictedTenants(since: authorizations.rulesEpoch)
        let slots = changed?.compactMap { services.tenants.slot(of: $0) }
        let names = services.port.restrictedNames(since: authorizations.rulesEpoch)
        authorizations.observe(rulesEpoch: epoch, for: slots, named: names)
        reviewQueueScreen(for: changed)
        if services.options.configurationStore != nil { _ = services.forgetPurgedTenants() }
    }

    /// Re-authorizes sessions after the rules have changed, some in each turn. Returns true if more
    /// work is ready.
    func refreshPermissions() -> Bool {
        authorizations.ruleBudget.endTurn()
        noticeChangedRules()
        return authorizations.isReauthorizing && reauthorizeSome()
    }

    @inline(never)
    private func reauthorizeSome() -> Bool {
        var (budget, skipped) = (WorkerLimits.reauthorizedPerTurn, 0)
        while budget > 0, skipped < WorkerLimits.skippedPerTurn,
            let cell = authorizations.takeCell(
                cellCount: services.sessions.cellCount, services.sessions.nameTags)
        {
            guard let session = services.sessions.session(at: cell),
                authorizations.concerns(session)
            else {
                skipped += 1
                continue
            }
            budget -= 1 + min(session.pointee.filters.count, WorkerLimits.reauthorizedFiltersMax)
            reauthorize(session)
            let cost = session.pointee.access?.permissions?.indexCost ?? 0
            if authorizations.ruleBudget.spend(cost * (1 + session.pointee.filters.count)) { break }
        }
        authorizations.pauseScan(cellCount: services.sessions.cellCount)
        return authorizations.isReauthorizing
    }

    private func reauthorize(_ session: SessionHandle) {
        switch session.pointee.phase {
        case .awaitsConnect, .authenticating, .closing: return
        case .claiming, .attaching, .subscribing, .live: break
        }
        guard refetch(session) else {
            disconnectUnauthorized(session)
            return
        }
        // A callback is not asked again, because every ban would send it one request per client.
        if let access = session.pointee.access, access.isAsked, access.permissions == nil {
            queryConnectAgain(session)
        }
        // Send messages that were held back while earlier rules did not allow the client to be
        // connected.
        if session.pointee.phase == .live { services.callUp { $0.sendQueued(session) } }
    }

    /// D07: disconnects a client that is no longer authorized to be connected.
    func disconnectUnauthorized(_ session: SessionHandle) {
        services.disconnect(
            session, .notAuthorized, .disconnect(.kicked(kicker: "access rules")),
            because: session.pointee.access?.permissions?.disconnectCause)
    }

    /// Whether the current rules no longer allow the client to be connected, but the sweep has not
    /// reached it yet. Such a client is sent nothing more. A message that another client or its
    /// next connection could receive instead must not count as delivered.
    @inline(__always)
    func isAccessRevoked(_ session: SessionHandle) -> Bool {
        authorizations.isReauthorizing && !isUpToDate(session)
    }

    /// Applies the current rules to the session if the sweep has not reached it yet. Returns false
    /// if they do not allow it to be connected; the sweep will then disconnect it.
    private func isUpToDate(_ session: SessionHandle) -> Bool {
        guard authorizations.isStale(session) else { return true }
        guard refetch(session) else { return false }
        authorizations.markRefreshed(session.index)
        return true
    }

    /// Loads the current rules for the session. Returns false if they do not allow the client to
    /// connect.
    private func refetch(_ session: SessionHandle) -> Bool {
        let before = session.pointee.access
        guard loadPermissions(identity(session), session) else { return false }
        let access = session.pointee.access
        if let permissions = access?.permissions, permissions === before?.permissions {
            return true
        }
        updateDeliveryChecks(session)
        return true
    }

    /// Turns the checks of deliveries on or off, as the session's access now requires.
    func updateDeliveryChecks(_ session: SessionHandle) {
        // Retained messages for a broad subscription may still arrive after the subscription has
        // been removed.
        if session.pointee.access?.permissions?.format != .mosquitto {
            session.pointee.flags.remove(.checksDelivery)
        }
        checkDeliveriesIfDenied(session)
    }

    /// Enables delivery checks for subscriptions that the current rules have not allowed: those of
    /// earlier connections, and those of the API. The worker of a persistent session sees neither.
    func checkAllDeliveries(_ session: SessionHandle) {
        guard let access = session.pointee.access,
            let permissions = access.permissions ?? access.deliveryRules,
            !permissions.allowsEveryReceive
        else { return }
        session.pointee.flags.insert(.checksDelivery)
    }

    /// Enables delivery checks if the rules of a new login deny topics that are subscribed to.
    func checkDeliveriesIfDenied(_ session: SessionHandle) {
        let tenant = services.tenants.nameBytes(of: session.pointee.tenant)
        let isDenied = session.pointee.access?.mustCheckDeliveries(
            to: session, tenant: tenant, services.filters)
        if isDenied == true { session.pointee.flags.insert(.checksDelivery) }
    }
}
