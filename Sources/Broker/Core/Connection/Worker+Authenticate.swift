import Base
import MQTT
import Policy

/// Client authentication: basic, enhanced, and re-authentication.
extension Worker {
    func authenticate(
        _ packet: ConnectPacket, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        pauseInput(session, for: .controlPacket)
        let request = request(of: packet, session)
        let token = connectionToken(session, index)
        if let result = port.authenticate(request, token: token) {
            authenticated(result, session, index)
        }
    }

    private func request(
        of packet: ConnectPacket, _ session: UnsafeMutablePointer<Session>
    ) -> AuthenticationRequest {
        var request = AuthenticationRequest()
        request.protocolVersion = packet.version.rawValue
        request.clientID = String(decoding: packet.clientID, as: UTF8.self)
        request.username = packet.username.map { String(decoding: $0, as: UTF8.self) }
        request.password = packet.password
        if let peer = session.pointee.cold?.peer { fill(&request, peer) }
        request.userProperties = packet.properties.userProperties.pairs.map {
            (String(decoding: $0.name, as: UTF8.self), String(decoding: $0.value, as: UTF8.self))
        }
        request.method = packet.properties.authenticationMethod.map {
            String(decoding: $0, as: UTF8.self)
        }
        request.data = packet.properties.authenticationData ?? []
        return request
    }

    private func fill(_ request: inout AuthenticationRequest, _ peer: PeerName) {
        request.address = peer.address
        request.listener = peer.listener
        request.listenerTenant = peer.tenant
        request.certificate = peer.certificate
        request.notLocalReason = peer.notLocalReason
    }

    /// Handles an asynchronous response from an authenticator.
    package func completeAuthentication(token: UInt64, _ result: AuthenticationResult) {
        withSession(sessionRef(ofToken: token)) { session, index in
            authenticated(result, session, index)
        }
    }

    private func authenticated(
        _ result: AuthenticationResult, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        let isAgain = session.pointee.phase == .live
        // An authenticator that calls its completion twice must not restart a connection's setup.
        guard let cold = session.pointee.cold, isAgain || session.pointee.phase == .authenticating
        else { return }
        switch result {
        case .accepted(let principal, let data):
            cold.exchange = nil
            if isAgain {
                reauthenticated(principal, data, session, index)
                return
            }
            cold.authenticationData = data
            admit(principal, session, index)
        case .refused(let refusal): refuse(refusal, session, index)
        case .challenge(let data, let exchange):
            cold.exchange = exchange
            var packet = AuthPacket(reasonCode: .continueAuthentication)
            packet.authenticationMethod =
                cold.authenticationMethod ?? cold.connect?.properties.authenticationMethod
            packet.authenticationData = data
            let limit = Int(session.pointee.packetSizeMax)
            send(session) { packet.encode(limit: limit, into: &$0) }
            resumeInput(session, from: .controlPacket)
        case .notMine:
            let isUnknownMethod = cold.connect?.properties.authenticationMethod != nil
            refuse(
                isUnknownMethod
                    ? .badMethod("no authenticator supports this method")
                    : .notAuthorized("no authenticator recognizes this client"), session, index)
        }
    }

    private func refuse(
        _ refusal: AuthenticationRefusal, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        let code = ReasonCode(rawValue: refusal.reasonCode) ?? .notAuthorized
        if session.pointee.phase == .live {
            // Most of the reason codes that authenticators return are valid only in CONNACK.
            disconnect(
                session, index, .notAuthorized,
                .disconnect(.reAuthFailed(reason: refusal.text)))
            return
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
        refuseConnect(session, index, code, .channel(event), because: cause)
    }

    /// Handles AUTH from the client: the next step of an exchange, or the start of a
    /// re-authentication [MQTT-4.12.1-1].
    func handleAuth(
        _ packet: AuthPacket, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        let cold = coldState(session)
        let method = cold.authenticationMethod ?? cold.connect?.properties.authenticationMethod
        guard let method, packet.authenticationMethod == method else {
            protocolErrorInAuth("the method differs from CONNECT's [MQTT-4.12.0-5]", session, index)
            return
        }
        let token = connectionToken(session, index)
        let data = packet.authenticationData ?? []
        if packet.reasonCode == .reauthenticate {
            guard session.pointee.phase == .live, cold.exchange == nil else {
                protocolErrorInAuth("re-authentication is not allowed now", session, index)
                return
            }
            var request = AuthenticationRequest()
            request.clientID = String(decoding: session.pointee.clientID, as: UTF8.self)
            request.method = String(decoding: method, as: UTF8.self)
            request.data = data
            if let peer = cold.peer { fill(&request, peer) }
            pauseInput(session, for: .controlPacket)
            if let result = port.authenticate(request, token: token) {
                authenticated(result, session, index)
            }
            return
        }
        guard let exchange = cold.exchange else {
            protocolErrorInAuth("AUTH with no authentication in progress", session, index)
            return
        }
        pauseInput(session, for: .controlPacket)
        if let result = port.continueAuthentication(exchange, data, token: token) {
            authenticated(result, session, index)
        }
    }

    private func protocolErrorInAuth(
        _ what: String, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        let event: Event =
            session.pointee.phase == .live
            ? .disconnect(.protocolViolation(statement: what))
            : .channel(.protocolError(statement: what))
        disconnect(session, index, .protocolError, event)
    }

    /// Completes a re-authentication. The user must be the same: a different user cannot take over
    /// the connection.
    private func reauthenticated(
        _ principal: Principal, _ data: [UInt8], _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) {
        guard Array(principal.user.utf8) == session.pointee.principal,
            principal.tenant == tenants[session.pointee.tenant].pointee.name
        else {
            disconnect(
                session, index, .notAuthorized,
                .disconnect(.reAuthFailed(reason: "the user or tenant changed")))
            return
        }
        var packet = AuthPacket(reasonCode: .success)
        packet.authenticationMethod = session.pointee.cold?.authenticationMethod
        packet.authenticationData = data.isEmpty ? nil : data
        let limit = Int(session.pointee.packetSizeMax)
        send(session) { packet.encode(limit: limit, into: &$0) }
        resumeInput(session, from: .controlPacket)
    }
}
