import Base
import MQTT
import Policy

/// Per-action authorization, for authorizers that decide each action individually.
///
/// A packet that needs a verdict stays unconsumed at the head of its connection's input, and the
/// input is paused until the verdicts arrive. The packet is then handled again and picks them up.
/// This preserves order and avoids a copy. A query that times out or cannot be sent counts as
/// failed. A failure denies the action, unless the tenant sets `bypassPermissionCheckError`.
extension AccessChecker {
    // MARK: Packets

    func queryPublishPermission(
        _ topic: UnsafeRawBufferPointer, _ packet: PublishPacket, _ session: SessionHandle
    ) -> PublishRefusal? {
        let action = AccessAction.publish(
            topic: String(decoding: topic, as: UTF8.self), qos: packet.qos.rawValue,
            retain: packet.retain)
        guard let verdict = authorize([action], session)?.first else {
            services.metrics[.publishesIn] &-= 1
            return .awaitsAuthorization
        }
        switch settled(verdict, session) {
        case .allowed: return nil
        case .denied: return .notAuthorized
        case .failed: return .accessFailed
        }
    }

    /// Authorizes the entries of a SUBSCRIBE or UNSUBSCRIBE. Returns false if the packet must wait
    /// for the verdicts.
    func queryFilterPermissions(_ task: SubscribeTask, _ session: SessionHandle) -> Bool {
        guard session.pointee.access?.isAsked == true else { return true }
        let open = task.entries.indices.filter { !task.entries[$0].code.isFailure }.flatMap {
            position in task.entries[position].accessFilters.map { (position, $0) }
        }
        guard !open.isEmpty else { return true }
        let actions = open.map { position, bytes -> AccessAction in
            let entry = task.entries[position]
            let filter = String(decoding: bytes, as: UTF8.self)
            return task.isSubscribe
                ? .subscribe(filter: filter, qos: entry.grantedQoS.rawValue)
                : .unsubscribe(filter: filter)
        }
        guard let verdicts = authorize(actions, session) else { return false }
        for ((position, _), verdict) in zip(open, verdicts) {
            switch settled(verdict, session) {
            case .allowed(let needsDeliveryCheck):
                guard needsDeliveryCheck else { continue }
                session.pointee.flags.insert(.checksDelivery)
                session.pointee.access?.asksDeliveries = true
            case .denied: task.entries[position].code = .notAuthorized
            case .failed: task.entries[position].code = .implementationSpecificError
            }
        }
        return true
    }

    /// Returns one verdict for each action of the packet at the head of the input. The verdicts
    /// either arrived while the packet waited or were returned immediately. Returns nil if the
    /// packet must wait.
    private func authorize(
        _ actions: [AccessAction], _ session: SessionHandle
    ) -> [AccessVerdict]? {
        if let authorization = session.pointee.cold?.authorization, authorization.waiting == 0 {
            session.pointee.cold?.authorization = nil
            services.sessions.dropColdStateIfUnused(session)
            // Verdicts for other actions belong to a packet that was dropped before it used them.
            // Discard those.
            if authorization.actions == actions { return authorization.finalVerdicts }
        }
        let authorization = queryAuthorizer(actions, .packet, session)
        if authorization.waiting == 0 { return authorization.finalVerdicts }
        services.coldState(session).authorization = authorization
        services.pauseInput(session, for: .authorization)
        return nil
    }

    // MARK: Connections

    /// Asks the authorizer whether the client may stay connected after the rules have changed.
    func queryConnectAgain(_ session: SessionHandle) {
        guard session.pointee.phase == .live else { return }
        let authorization = queryAuthorizer([.connect], .standing, session)
        if authorization.waiting == 0 { reauthorizationCompleted(authorization, session) }
    }

    /// A failed query changes nothing, because the client's next action is authorized anyway.
    func reauthorizationCompleted(
        _ authorization: PendingAuthorization, _ session: SessionHandle
    ) {
        guard case .denied? = authorization.verdicts.first.flatMap({ $0 }) else { return }
        disconnectUnauthorized(session)
    }

    // MARK: Checks that cannot wait

    /// A delivery cannot wait for an asynchronous response. Without an immediate verdict, the check
    /// counts as failed.
    func authorizeDeliveryNow(
        _ topic: String, _ qos: QoS, _ access: AccessState, mayAsk: Bool, _ session: SessionHandle
    ) -> Bool {
        let action = AccessAction.receive(topic: topic, qos: qos.rawValue)
        if case .denied? = access.deliveryRules?.judge(action, of: access.identity) { return false }
        return !access.asksDeliveries || !mayAsk || isAllowedNow(action, access, session)
    }

    func isAllowedNow(
        _ action: AccessAction, _ access: AccessState, _ session: SessionHandle
    ) -> Bool {
        let verdict = immediateVerdict(on: action, of: access.identity)
        if case .allowed = settled(verdict, session) { return true }
        return false
    }

    func immediateVerdict(on action: AccessAction, of client: ClientIdentity) -> AccessVerdict {
        // No authorization has the number 0, so a late response to this token is ignored.
        services.port.authorize(action, of: client, token: 0)
            ?? .failed(reason: "no immediate response")
    }

    // MARK: Queries and responses

    func queryAuthorizer(
        _ actions: [AccessAction], _ purpose: PendingAuthorization.Purpose, _ session: SessionHandle
    ) -> PendingAuthorization {
        let authorization = PendingAuthorization(.session(session.ref, purpose), actions)
        var identity = identity(session)
        if purpose != .standing { identity.cancellation = authorizations.requests.next }
        let deadline = services.now + timeout(of: session)
        authorizations.begin(authorization, &services.timers, deadline: deadline) { action, token in
            services.port.authorize(action, of: identity, token: token)
        }
        if purpose != .standing, authorization.waiting > 0 {
            authorizations.requests.wait(session.index)
        }
        return authorization
    }

    /// How long a check of this session waits for its verdict.
    func timeout(of session: SessionHandle) -> Duration {
        let isCallback = session.pointee.access?.permissions?.defersToAuthoriser == false
        return isCallback ? AccessVerdict.callbackWaitMax : WorkerLimits.authorizerTimeout
    }

    /// Reports a failure, and applies the tenant's error policy.
    func settled(_ verdict: AccessVerdict, _ session: SessionHandle) -> AccessVerdict {
        guard case .failed(let reason) = verdict else { return verdict }
        services.report(.accessControlError, session) {
            .access(.accessControlError(cause: reason))
        }
        return applyErrorPolicy(to: verdict, session.pointee.tenant)
    }

    /// `bypassPermissionCheckError` turns a failure into permission, unless it is an overload,
    /// which a client can cause.
    func applyErrorPolicy(to verdict: AccessVerdict, _ tenant: TenantSlot) -> AccessVerdict {
        guard case .failed(let reason) = verdict else { return verdict }
        let isConsent =
            services.tenants[tenant].pointee.settings.bypassPermissionCheckError
            && reason != AccessVerdict.overloadReason
        return isConsent ? .allowed(needsDeliveryCheck: false) : verdict
    }
}
