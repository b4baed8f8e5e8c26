import Base
import MQTT
import Policy

/// Asking the authoriser action by action.
///
/// The packet that needs an answer stays unread at the head of its connection's input, which is
/// held back until the verdicts are there; then it is handled again and finds them. So order is
/// kept, and no copy is made. What is not answered within the limit counts as failed, and so does
/// what cannot be asked: closed, unless the tenant says that errors are consent.
extension Worker {
    // MARK: Packets

    func askPublish(
        _ topic: UnsafeRawBufferPointer, _ packet: PublishPacket,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> PublishRefusal? {
        let action = AccessAction.publish(
            topic: String(decoding: topic, as: UTF8.self), qos: packet.qos.rawValue,
            retain: packet.retain)
        guard let verdict = authorize([action], session, index)?.first else {
            metrics.publishesIn &-= 1
            return .asked
        }
        switch settled(verdict, session) {
        case .allowed: return nil
        case .denied: return .notAuthorized
        case .failed: return .accessFailed
        }
    }

    /// Gives the entries of a SUBSCRIBE or UNSUBSCRIBE their verdicts. False if the packet waits
    /// for them.
    func askFilters(
        _ task: SubscribeTask, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> Bool {
        guard session.pointee.access?.isAsked == true else { return true }
        let open = task.entries.indices.filter { !task.entries[$0].code.isFailure }
        guard !open.isEmpty else { return true }
        let actions = open.map { position -> AccessAction in
            let entry = task.entries[position]
            let bytes = SharedName(entry.filter)?.filter ?? entry.filter
            let filter = String(decoding: bytes, as: UTF8.self)
            return task.isSubscribe
                ? .subscribe(filter: filter, qos: entry.code.rawValue & 3)
                : .unsubscribe(filter: filter)
        }
        guard let verdicts = authorize(actions, session, index) else { return false }
        for (position, verdict) in zip(open, verdicts) {
            switch settled(verdict, session) {
            case .allowed(let needsDeliveryCheck):
                if needsDeliveryCheck { session.pointee.flags.insert(.checksDelivery) }
            case .denied: task.entries[position].code = .notAuthorized
            case .failed: task.entries[position].code = .implementationSpecificError
            }
        }
        return true
    }

    /// The verdicts on the actions of the packet at the head of the input, one for each: those that
    /// came while it waited, or those given at once. Nil if it has to wait.
    private func authorize(
        _ actions: [AccessAction], _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> [AccessVerdict]? {
        if let authorization = session.pointee.cold?.authorization, authorization.waiting == 0 {
            session.pointee.cold?.authorization = nil
            sessions.dropColdStateIfUnused(session)
            // Those on a packet that was dropped before it fetched them are nobody's.
            if authorization.actions == actions {
                return authorization.verdicts.map { $0 ?? .failed(reason: "no response") }
            }
        }
        let authorization = ask(actions, .packet, session, index)
        if authorization.waiting == 0 {
            return authorization.verdicts.map { $0 ?? .failed(reason: "no response") }
        }
        coldState(session).authorization = authorization
        pauseInput(session, for: .authorization)
        return nil
    }

    // MARK: Connections

    /// Asks whether the client may connect; `admitted` follows if it may.
    func askConnect(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        let authorization = ask([.connect], .connect, session, index)
        if authorization.waiting == 0 { connectAuthorized(authorization, session, index) }
    }

    private func connectAuthorized(
        _ authorization: PendingAuthorization, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) {
        guard session.pointee.phase == .authenticating else { return }
        let verdict = authorization.verdicts.first.flatMap { $0 } ?? .failed(reason: "no response")
        switch settled(verdict, session) {
        case .allowed: admitted(session, index)
        case .denied:
            refuseConnect(session, index, .notAuthorized, .channel(.notAuthorizedClient))
        case .failed(let reason):
            refuseConnect(
                session, index, .serverUnavailable, .channel(.authError(reason: reason)))
        }
    }

    /// The rules have changed: may the client stay connected?
    func askAgain(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard session.pointee.phase == .live else { return }
        let authorization = ask([.connect], .standing, session, index)
        if authorization.waiting == 0 { standingAuthorized(authorization, session, index) }
    }

    /// An answer that fails changes nothing: what the client does next is asked anyway.
    private func standingAuthorized(
        _ authorization: PendingAuthorization, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) {
        guard case .denied? = authorization.verdicts.first.flatMap({ $0 }) else { return }
        withdraw(session, index)
    }

    // MARK: Without waiting

    /// A delivery cannot wait for an answer that takes its time: it is not made then.
    func asksDelivery(
        _ topic: String, _ qos: QoS, _ access: AccessState,
        _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        isAllowedNow(.receive(topic: topic, qos: qos.rawValue), access, session)
    }

    func asksWill(
        _ will: WillMessage, _ access: AccessState, _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        let topic = String(decoding: will.topic, as: UTF8.self)
        return isAllowedNow(
            .publish(topic: topic, qos: will.qos.rawValue, retain: will.retain), access, session)
    }

    private func isAllowedNow(
        _ action: AccessAction, _ access: AccessState, _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        // No judgement has the number 0: an answer that comes later is not waited for.
        let verdict =
            port.authorize(action, of: access.identity, token: 0)
            ?? .failed(reason: "no immediate response")
        if case .allowed = settled(verdict, session) { return true }
        return false
    }

    // MARK: Questions and answers

    private func ask(
        _ actions: [AccessAction], _ purpose: PendingAuthorization.Purpose,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> PendingAuthorization {
        let authorization = PendingAuthorization(ref(session, index), purpose, actions)
        let identity = identity(session)
        authorizations.begin(authorization, &timers, now: now) { action, token in
            port.authorize(action, of: identity, token: token)
        }
        return authorization
    }

    /// An answer that took its time. One that nobody waits for any more is ignored.
    package func completeAuthorization(token: UInt64, _ verdict: AccessVerdict) {
        if let finished = authorizations.complete(token: token, verdict, &timers) {
            authorizationFinished(finished)
        }
    }

    /// What has not been answered by now has failed.
    func authorizationTimedOut(_ number: UInt64) {
        if let finished = authorizations.timeOut(number) { authorizationFinished(finished) }
    }

    private func authorizationFinished(_ authorization: PendingAuthorization) {
        withSession(authorization.session) { session, index in
            switch authorization.purpose {
            case .connect: connectAuthorized(authorization, session, index)
            case .standing: standingAuthorized(authorization, session, index)
            case .packet:
                // Rules may have taken the authoriser's place: nobody fetches the verdicts then.
                if session.pointee.access?.isAsked != true {
                    session.pointee.cold?.authorization = nil
                }
                resumeInput(session, from: .authorization)
            }
        }
    }

    /// A verdict as the tenant takes it: an error may be consent.
    private func settled(
        _ verdict: AccessVerdict, _ session: UnsafeMutablePointer<Session>
    ) -> AccessVerdict {
        guard case .failed(let reason) = verdict else { return verdict }
        report(.accessControlError, session) { .access(.accessControlError(cause: reason)) }
        let isConsent =
            tenants[session.pointee.tenant].pointee.settings.bypassPermissionCheckError
        return isConsent ? .allowed(needsDeliveryCheck: false) : verdict
    }
}
