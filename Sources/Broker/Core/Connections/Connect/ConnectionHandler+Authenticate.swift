import Base
import MQTT
import Policy

/// Client authentication: basic, enhanced, and re-authentication.
extension ConnectionHandler {
    func authenticate(_ packet: ConnectPacket, _ session: SessionHandle) {
        services.pauseInput(session, for: .controlPacket)
        var request = AuthenticationRequest()
        request.describe(session.pointee.cold?.peer)
        request.describe(packet)
        // A login method may derive rights from the client ID, so it must not see an ID that the
        // client is free to choose. The user itself is not known yet.
        if session.pointee.cold?.peer?.takesUserAsClientID == true {
            request.clientID = request.username ?? ""
        }
        request.cancellation = accessChecker.nextCancellation
        let token = session.token
        if let result = services.port.authenticate(request, token: token) {
            return authenticated(result, session)
        }
        accessChecker.beginRequest(of: session)
        // Only a socket that is read reports that the client has given up. Its packets still wait.
        services.watchForClose(session)
    }

    /// Handles an asynchronous response from an authenticator.
    func completeAuthentication(token: UInt64, _ result: AuthenticationResult) {
        services.withSession(SessionRef(token: token)) { session in
            if session.pointee.phase == .authenticating, session.pointee.pause.isPaused {
                accessChecker.endRequest(of: session)
                services.stopWatchingForClose(session)
            }
            authenticated(result, session)
        }
    }

    private func authenticated(_ result: AuthenticationResult, _ session: SessionHandle) {
        let isAgain = session.pointee.phase == .live
        // An authenticator that calls its completion twice must not restart a connection's setup.
        guard let cold = session.pointee.cold, isAgain || session.pointee.phase == .authenticating
        else { return }
        switch result {
        case .accepted(let principal, let data):
            cold.authentication.accept(connackData: isAgain ? nil : data)
            if isAgain {
                reauthenticated(principal, data, session)
                return
            }
            if cold.peer?.takesUserAsClientID == true {
                guard !principal.user.isEmpty else { return refuse(Self.noUser, session) }
                cold.handshake.replaceClientID(with: Array(principal.user.utf8))
            }
            cold.handshake.connack = principal.connack
            checkTenantRules(principal, session)
        case .refused(let refusal): refuse(refusal, session)
        case .challenge(let data, let exchange):
            cold.authentication.challenge(exchange)
            var packet = AuthPacket(reasonCode: .continueAuthentication)
            packet.authenticationMethod =
                cold.authenticationMethod
            packet.authenticationData = data
            let limit = Int(session.pointee.packetSizeMax)
            services.send(session) { packet.encode(limit: limit, into: &$0) }
            services.resumeInput(session, from: .controlPacket)
        case .notMine:
            let isUnknownMethod = cold.handshake.packet?.properties.authenticationMethod != nil
            refuse(
                isUnknownMethod
                    ? .badMethod("no authenticator supports this method")
                    : .notAuthorized("no authenticator recognizes this client"), session)
        }
    }

    private static var noUser: AuthenticationRefusal {
        .notAuthorized("the listener takes the user as the client ID, and the client has no user")
            .naming(option: "listeners.NAME.userAsClientID")
    }

    private func refuse(_ refusal: AuthenticationRefusal, _ session: SessionHandle) {
        let code = ReasonCode(rawValue: refusal.reasonCode) ?? .notAuthorized
        if session.pointee.phase == .live {
            // Most of the reason codes that authenticators return are valid only in CONNACK.
            services.disconnect(
                session, .notAuthorized, .disconnect(.reAuthFailed(reason: refusal.text)))
            return
        }
        if let principal = refusal.principal { identify(refused: session, as: principal) }
        if let server = refusal.serverReference {
            services.writeConnack(
                session, session.pointee.windows.version, code, serverReference: Array(server.utf8))
            return closeConnection(
                session,
                .disconnect(
                    .serverRedirected(isPermanent: code == .serverMoved, serverReference: server)),
                because: EventCause(refusal.text))
        }
        let event: ChannelEvent =
            switch code {
            case .badUserNameOrPassword: .unauthenticatedClient
            case .notAuthorized, .banned: .notAuthorizedClient
            default: .authError(reason: refusal.text)  // foreign enum: any code of an authenticator
            }
        let option =
            switch code {
            case .badUserNameOrPassword: "authentication.passwordFile"
            case .serverBusy: "authentication.hashQueue"
            default: "authentication.order"  // foreign enum: any code of an authenticator
            }
        var cause = EventCause(refusal.text, refusal.option ?? option)
        cause.options.removeAll(where: \.isEmpty)
        services.refuseConnect(session, code, .channel(event), because: cause)
    }

    /// Handles AUTH from the client: the next step of an exchange, or the start of a
    /// re-authentication [MQTT-4.12.1-1].
    func handleAuth(_ packet: AuthPacket, _ session: SessionHandle) {
        let cold = services.coldState(session)
        let method = cold.authenticationMethod
        guard let method, packet.authenticationMethod == method else {
            protocolErrorInAuth("the method differs from CONNECT's [MQTT-4.12.0-5]", session)
            return
        }
        let token = session.token
        let data = packet.authenticationData ?? []
        if packet.reasonCode == .reauthenticate {
            guard session.pointee.phase == .live, cold.authentication.exchange == nil else {
                protocolErrorInAuth("re-authentication is not allowed now", session)
                return
            }
            var request = AuthenticationRequest(from: cold.peer)
            request.clientID = String(decoding: session.pointee.clientID, as: UTF8.self)
            request.method = String(decoding: method, as: UTF8.self)
            request.data = data
            services.pauseInput(session, for: .controlPacket)
            if let result = services.port.authenticate(request, token: token) {
                authenticated(result, session)
            }
            return
        }
        guard let exchange = cold.authentication.exchange else {
            protocolErrorInAuth("AUTH with no authentication in progress", session)
            return
        }
        services.pauseInput(session, for: .controlPacket)
        if let result = services.port.continueAuthentication(exchange, data, token: token) {
            authenticated(result, session)
        }
    }

    private func protocolErrorInAuth(_ what: String, _ session: SessionHandle) {
        let event: Event =
            session.pointee.phase == .live
            ? .disconnect(.protocolViolation(statement: what))
            : .channel(.protocolError(statement: what))
        services.disconnect(session, .protocolError, event)
    }

    /// Completes a re-authentication. The user must be the same: a different user cannot take over
    /// the connection. The rules and the expiry of a new token replace those of the old one.
    private func reauthenticated(
        _ principal: Principal, _ data: [UInt8], _ session: SessionHandle
    ) {
        guard Array(principal.user.utf8) == session.pointee.principal,
            principal.tenant == services.tenants[session.pointee.tenant].pointee.name
        else {
            services.disconnect(
                session, .notAuthorized,
                .disconnect(.reAuthFailed(reason: "the user or tenant changed")))
            return
        }
        if principal.login?.grant != nil {
            guard accessChecker.loadPermissions(accessChecker.identity(principal, session), session)
            else {
                return accessChecker.disconnectUnauthorized(session)
            }
            // The stored will cannot be withdrawn while its connection lasts.
            if let will = services.sessions.wills.message(of: session),
                !accessChecker.permitsWill(will, session)
            {
                let reason = "the new token's rules deny the will"
                return services.disconnect(
                    session, .notAuthorized, .disconnect(.reAuthFailed(reason: reason)))
            }
            accessChecker.checkDeliveriesIfDenied(session)
            armLoginExpiry(session)
        }
        var packet = AuthPacket(reasonCode: .success)
        packet.authenticationMethod = session.pointee.cold?.authenticationMethod
        packet.authenticationData = data.isEmpty ? nil : data
        let limit = Int(session.pointee.packetSizeMax)
        services.send(session) { packet.encode(limit: limit, into: &$0) }
        services.resumeInput(session, from: .controlPacket)
    }
}
