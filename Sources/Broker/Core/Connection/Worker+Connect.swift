import Base
import Inbox
import KV
import MQTT
import Policy

/// From CONNECT to CONNACK: authentication, tenant checks, ownership of the client id, and the
/// session.
///
/// ```
///   handleConnect -> authenticate (asynchronous) -> admit -> claim (inbox leader)
///      -> attach, if anything is stored or will be -> finishConnect
/// ```
/// A step that rejects the client does so before the next step begins, so a rejection has no side
/// effects.
extension Worker {
    func handleConnect(
        _ packet: ConnectPacket, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        session.pointee.windows = InflightWindows(
            version: packet.version, isStored: false,
            receiveMaximum: packet.properties.receiveMaximum)
        coldState(session).connect = packet
        session.pointee.packetSizeMax = packet.properties.maximumPacketSize ?? .max
        if packet.cleanStart { session.pointee.flags.insert(.cleanStart) }
        if packet.properties.requestProblemInformation {
            session.pointee.flags.insert(.problemInformation)
        }
        guard admitConnect(session, index) else { return }
        guard hasUsableClientID(packet) else {
            refuseConnect(
                session, index, .clientIdentifierNotValid, .channel(.identifierRejected),
                because: EventCause("an empty client id needs a clean session and MQTT 3.1.1 or 5"))
            return
        }
        session.pointee.transition(.connectReceived)
        authenticate(packet, session, index)
    }

    /// MQTT 3.1 requires a client id. 3.1.1 allows an empty one only with a clean session
    /// [MQTT-3.1.3-8]. 5.0 always allows an empty one.
    private func hasUsableClientID(_ packet: ConnectPacket) -> Bool {
        if !packet.clientID.isEmpty { return true }
        switch packet.version {
        case .v31: return false
        case .v311: return packet.cleanStart
        case .v5: return true
        }
    }

    /// Rejects a CONNECT with a CONNACK that gives the reason, and closes the connection.
    func refuseConnect(
        _ session: UnsafeMutablePointer<Session>, _ index: Int32, _ reasonCode: ReasonCode,
        _ event: Event, reason: String? = nil, because cause: EventCause? = nil
    ) {
        writeConnack(session, session.pointee.windows.version, reasonCode, reason: reason)
        end(session, index, event, because: cause ?? reason.map { EventCause($0) })
    }

    /// Checks the CONNECT of an authenticated client against its tenant's settings.
    func admit(
        _ principal: Principal, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        guard let packet = session.pointee.cold?.connect else { return }
        guard tenants.admits(principal.tenant) else {
            var cause = EventCause(
                "the tenant \(principal.tenant.text) is not configured", "tenancy.unknown=refuse")
            if isTenantDerived(principal, packet) { cause.options += ["tenancy.fromUsername=true"] }
            refuseConnect(
                session, index, .notAuthorized, .channel(.notAuthorizedClient), because: cause)
            return
        }
        guard
            tenants.hasRoom(for: principal.tenant),
            let tenant = tenants.register(principal.tenant)
        else {
            refuseConnect(
                session, index, .serverBusy,
                .channel(.authError(reason: "too many tenants on this node")))
            return
        }
        session.pointee.tenant = tenant
        let clientID = packet.clientID.isEmpty ? makeClientID() : packet.clientID
        guard let names = SessionNames(clientID: clientID, principal: Array(principal.user.utf8))
        else {
            refuseConnect(
                session, index, .notAuthorized,
                .channel(.authError(reason: "the user name is too long")))
            return
        }
        sessions.setNames(names, of: session)
        session.pointee.publisherHash = MessageRecord.publisherHash(
            tenant: tenants.name(of: tenant), clientID: clientID)
        reportDerivedTenant(principal, packet, session)
        let settings = tenants[tenant].pointee.settings
        if let refusal = refusal(of: packet, settings, session) {
            if refusal.hasNoMQTT3Code, packet.version != .v5 {
                // MQTT 3.x has no return code for a rejected will or an oversized packet
                // [MQTT-3.2.2-6].
                end(session, index, refusal.event, because: refusal.cause)
                return
            }
            refuseConnect(
                session, index, refusal.code, refusal.event, reason: refusal.cause.text,
                because: refusal.cause)
            return
        }
        guard loadPermissions(identity(principal, session), session) else {
            refuseConnect(session, index, .notAuthorized, .channel(.notAuthorizedClient))
            return
        }
        if session.pointee.access?.isAsked == true {
            queryConnectPermission(session, index)
        } else {
            admitted(session, index)
        }
    }

    private func isTenantDerived(_ principal: Principal, _ packet: ConnectPacket) -> Bool {
        guard let username = packet.username, username.contains(UInt8(ascii: "/")) else {
            return false
        }
        return username.elementsEqual("\(principal.tenant.text)/\(principal.user)".utf8)
    }

    /// Reports, once per tenant and worker, that a `/` in a user name has placed a client in a
    /// separate tenant.
    private func reportDerivedTenant(
        _ principal: Principal, _ packet: ConnectPacket, _ session: UnsafeMutablePointer<Session>
    ) {
        guard principal.tenant != .standard, isTenantDerived(principal, packet),
            events.total(.tenantDerived, session.pointee.tenant) == 0,
            !tenants.isKnown(principal.tenant)
        else { return }
        report(.tenantDerived, session) {
            .session(
                .tenantDerived(username: String(decoding: packet.username ?? [], as: UTF8.self)))
        }
    }

    /// Continues a CONNECT after the access rules have allowed the client to connect.
    func admitted(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard let packet = session.pointee.cold?.connect else { return }
        if let resource = tenants.takeConnection(session, now: now) {
            refuseConnect(
                session, index,
                resource == .totalConnectPerSecond ? .connectionRateExceeded : .quotaExceeded,
                .session(.outOfTenantResource(resource: resource)))
            return
        }
        agree(
            on: packet, tenants[session.pointee.tenant].pointee.settings, session)
        claim(session, index)
    }

    /// Generates an id for a client that sent none: 22 characters from the alphabet that every
    /// server accepts.
    private func makeClientID() -> [UInt8] {
        let alphabet = Array(
            "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz".utf8)
        return Array("apus-".utf8) + (0..<17).map { _ in alphabet[random.below(alphabet.count)] }
    }

    /// The reason why a CONNECT is rejected.
    private struct ConnectRefusal {
        var code: ReasonCode
        var event: Event
        var cause: EventCause
        /// Whether MQTT 3.x has no return code for this rejection.
        var hasNoMQTT3Code = false
    }

    private func refusal(
        of packet: ConnectPacket, _ settings: TenantSettings,
        _ session: UnsafeMutablePointer<Session>
    ) -> ConnectRefusal? {
        if !isEnabled(packet.version, settings) {
            let option = "MQTT\(packet.version.rawValue)Enabled"
            return ConnectRefusal(
                code: .unsupportedProtocolVersion, event: .channel(.unacceptedProtocolVer),
                cause: EventCause("this version of MQTT is turned off", option))
        }
        if Int(session.pointee.cold?.connectRead.size ?? 0) > settings.packetBytesMax {
            return ConnectRefusal(
                code: .packetTooLarge,
                event: .channel(.protocolError(statement: "CONNECT too large")),
                cause: EventCause("the packet is too large", "MaxUserPayloadBytes"),
                hasNoMQTT3Code: true)
        }
        if packet.clientID.count > settings.clientIDBytesMax {
            return ConnectRefusal(
                code: .clientIdentifierNotValid, event: .channel(.identifierRejected),
                cause: EventCause("the client identifier is too long", "MaxClientIdBytes"))
        }
        // Control characters would end up in logs, terminals and labels.
        if packet.clientID.contains(where: { $0 < 0x20 || $0 == 0x7F }) {
            return ConnectRefusal(
                code: .clientIdentifierNotValid, event: .channel(.identifierRejected),
                cause: EventCause("the client identifier has control characters"))
        }
        guard let will = packet.will else { return nil }
        return refusal(of: will, settings, session)
    }

    private func refusal(
        of will: WillMessage, _ settings: TenantSettings,
        _ session: UnsafeMutablePointer<Session>
    ) -> ConnectRefusal? {
        func refuse(_ code: ReasonCode, _ reason: String, _ option: String) -> ConnectRefusal {
            ConnectRefusal(
                code: code, event: .channel(.protocolError(statement: reason)),
                cause: EventCause(reason, option),
                hasNoMQTT3Code: true)
        }
        if Int(will.qos.rawValue) > settings.maximumQoS {
            return refuse(
                .qosNotSupported, "the will's QoS is above the maximum [MQTT-3.2.2-12]",
                "MaximumQoS")
        }
        if will.retain, !settings.retainEnabled {
            return refuse(
                .retainNotSupported, "retained wills are turned off [MQTT-3.2.2-13]",
                "RetainEnabled")
        }
        if will.payload.count > settings.willBytesMax {
            return refuse(.quotaExceeded, "the will is too large", "MaxLastWillBytes")
        }
        let isNameFine = will.topic.withRawSpan { bytes -> Bool in
            let limits = settings.topicLimits
            let whole = ByteRange(offset: 0, count: bytes.byteCount)
            return (try? TopicName.check(bytes, whole, limits)) != nil
        }
        if !isNameFine {
            return ConnectRefusal(
                code: .topicNameInvalid, event: .channel(.malformedWillTopic),
                cause: .topicLimits("the will's topic"), hasNoMQTT3Code: true)
        }
        if will.payloadFormat == 1, settings.payloadFormatValidationEnabled,
            !isText(will.payload)
        {
            return refuse(
                .payloadFormatInvalid, "the will's payload is not UTF-8",
                "PayloadFormatValidationEnabled")
        }
        return nil
    }

    private func isText(_ payload: [UInt8]) -> Bool {
        payload.withRawSpan { TextScan.check($0, ByteRange(whole: $0), .payload) == .valid }
    }

    /// Negotiates the connection's parameters: the values that the client requested, within the
    /// tenant's limits.
    private func agree(
        on packet: ConnectPacket, _ settings: TenantSettings,
        _ session: UnsafeMutablePointer<Session>
    ) {
        guard let cold = session.pointee.cold else { return }
        session.pointee.keepAlive = settings.keepAlive(requested: packet.keepAlive)
        session.pointee.agreed.isBridge = packet.isBridge
        cold.hasAssignedID = packet.clientID.isEmpty
        cold.expirySeconds = expirySeconds(of: packet, settings)
        cold.will = keptWill(packet.will, session)
        dropDeniedWill(session)
        cold.authenticationMethod = packet.properties.authenticationMethod
        let isStored = cold.expirySeconds > 0
        if isStored { session.pointee.flags.insert(.hasExpiry) }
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
            session.pointee.flags.insert(.hasAliases)
        }
    }

    /// Drops a will whose topic is reserved. The client is still accepted, without a will.
    private func keptWill(
        _ will: WillMessage?, _ session: UnsafeMutablePointer<Session>
    ) -> WillMessage? {
        guard let will, ReservedTopics.forbids(will.topic, clientID: session.pointee.names.clientID)
        else { return will }
        dropWill(will, .invalidTopic, session)
        return nil
    }

    private func expirySeconds(of packet: ConnectPacket, _ settings: TenantSettings) -> UInt32 {
        if settings.forceTransient { return 0 }
        if packet.version != .v5 { return packet.cleanStart ? 0 : settings.mqtt3SessionSeconds }
        let wanted = packet.properties.sessionExpiryInterval
        if wanted == 0 { return 0 }
        let least = UInt32(clamping: settings.sessionExpirySecondsMin)
        return min(max(wanted, least), settings.mqtt5SessionSecondsMax)
    }

    // MARK: Ownership and persistent session

    /// Requests ownership of the client id from the leader of its inbox range.
    func claim(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        session.pointee.transition(.claimSent)
        pauseInput(session, for: .controlPacket)
        let name = sessionName(session)
        let settings = tenants[session.pointee.tenant].pointee.settings
        let query = InboxQuery.claim(
            ClaimQuery(
                session: name, principal: session.pointee.principal, address: address,
                connectionToken: connectionToken(session, index),
                bindsPrincipal: settings.clientIDBoundToPrincipal))
        let isAsked = ask(
            .inbox, InboxKeys.routingKey(name), .claim(ref(session, index), name),
            query.encoded)
        if !isAsked {
            refuseConnect(
                session, index, .serverBusy,
                .disconnect(.inboxTransientError(reason: "claim refused")))
        }
    }

    func claimed(
        _ response: ClaimResponse, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        switch response.status {
        case .ok: break
        case .notAuthorised: return claimRefused(session, index)
        case .repeated:
            // The query was resent, and the earlier copy is waiting for the current owner to leave.
            // This response arrived in place of the real one, so claim again.
            claim(session, index)
            return
        case .superseded, .malformed, .staleOwner, .noSession, .quotaExceeded,
            .notLeader, .duplicate, .crowded, .keyReused:
            refuseConnect(
                session, index, .serverBusy,
                .disconnect(.inboxTransientError(reason: "claim: \(response.status)")))
            return
        }
        session.pointee.ownerEpoch = response.ownerEpoch
        session.pointee.flags.insert(.owned)
        guard admitUnderMemoryPressure(response.hasRecord, session, index) else { return }
        guard let cold = session.pointee.cold else { return }
        if session.pointee.windows.isStored || response.hasRecord || cold.will != nil {
            attach(session, index, sentThrough: response.sentThrough)
        } else {
            finishConnect(session, index, sessionPresent: false)
        }
    }

    /// Handles a claim for a client id that another user holds. That user's connection may have
    /// just closed without the inbox knowing yet, so the claim is retried briefly before the client
    /// is rejected.
    private func claimRefused(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        let cold = coldState(session)
        if cold.claimRetries < WorkerLimits.claimRetriesMax {
            cold.claimRetries += 1
            _ = timers.schedule(
                at: now + WorkerLimits.claimRetryAfter, token: connectionToken(session, index),
                kind: TimerKind.claim.rawValue)
            return
        }
        let text = "the client identifier belongs to another user"
        refuseConnect(
            session, index, .clientIdentifierNotValid, .channel(.identifierRejected), reason: text,
            because: EventCause(
                text + "; end its session to free it", "ClientIdBoundToPrincipal"))
    }

    // MARK: CONNACK

    func finishConnect(
        _ session: UnsafeMutablePointer<Session>, _ index: Int32, sessionPresent: Bool
    ) {
        guard let cold = session.pointee.cold, let packet = cold.connect else { return }
        cold.connect = nil
        session.pointee.transition(.connectAccepted)
        session.pointee.connectedAtSeconds = UInt32(clamping: wallTime.milliseconds / 1_000)
        let settings = tenants[session.pointee.tenant].pointee.settings
        session.pointee.agreed.packetBytesMax = UInt32(clamping: settings.packetBytesMax)
        setWindows(settings, session)
        session.pointee.agreed.topicAliasMax = UInt16(clamping: settings.topicAliasMax)
        port.setInputLimit(session.pointee.connection, settings.packetBytesMax)
        var connack = ConnackPacket(sessionPresent: sessionPresent, reasonCode: .success)
        if packet.version == .v5 {
            connack.properties = connackProperties(packet, cold, settings, session)
        }
        metrics.sessionsLive &+= 1
        metrics.latency.recordConnect(
            nanoseconds: UInt64(LatencyMetrics.stamp(now) &- cold.connectRead.at) << 10)
        if session.pointee.windows.isStored { metrics.storedLive &+= 1 }
        if !sessionPresent { recordSessionStart(session) }
        let limit = Int(session.pointee.packetSizeMax)
        guard send(session, { connack.encode(packet.version, limit: limit, into: &$0) }) else {
            end(
                session, index,
                .disconnect(.protocolViolation(statement: "CONNACK exceeds Maximum Packet Size")))
            return
        }
        armKeepAlive(session, index)
        armLoginExpiry(session, index)
        raiseConnected(session, cleanStart: packet.cleanStart, sessionPresent: sessionPresent)
        report(.clientConnected, session) {
            .connection(
                .clientConnected(
                    sessionID: sessionID(session), keepAlive: Int(session.pointee.keepAlive),
                    cleanStart: packet.cleanStart,
                    sessionPresent: sessionPresent, hasWill: cold.will != nil))
        }
        sessions.dropColdStateIfUnused(session)
        // The tenant's settings may have changed since CONNECT arrived.
        refreshSessionSettings(session, index)
        resumeInput(session, from: .controlPacket)
        if let eviction = cold.eviction, eviction.epoch == session.pointee.ownerEpoch,
            session.pointee.phase == .live
        {
            evict(session, index, eviction.reason)
        }
    }

    private func connackProperties(
        _ packet: ConnectPacket, _ cold: SessionColdState, _ settings: TenantSettings,
        _ session: UnsafeMutablePointer<Session>
    ) -> ConnackProperties {
        var properties = ConnackProperties()
        if cold.expirySeconds != packet.properties.sessionExpiryInterval {
            properties.sessionExpiryInterval = cold.expirySeconds
        }
        if settings.receiveMaximum > 0 {
            properties.receiveMaximum = UInt16(clamping: settings.receiveMaximum)
        } else if session.pointee.windows.isStored {
            // A persistent session's outbox holds at most this many QoS 2 publishes.
            properties.receiveMaximum = UInt16(InboxLimits.outboxEntriesMax)
        }
        properties.maximumQoS = QoS(rawValue: UInt8(settings.maximumQoS)) ?? .exactlyOnce
        properties.retainAvailable = settings.retainEnabled
        properties.maximumPacketSize = UInt32(clamping: settings.packetBytesMax)
        if packet.clientID.isEmpty { properties.assignedClientID = session.pointee.clientID }
        properties.topicAliasMaximum = UInt16(clamping: settings.topicAliasMax)
        properties.wildcardSubscriptionAvailable = settings.wildcardSubscriptionEnabled
        properties.subscriptionIDAvailable = settings.subscriptionIdentifierEnabled
        properties.sharedSubscriptionAvailable = settings.sharedSubscriptionEnabled
        if !settings.wildcardSubscriptionEnabled {
            session.pointee.flags.insert(.announcedNoWildcards)
        }
        if !settings.subscriptionIdentifierEnabled {
            session.pointee.flags.insert(.announcedNoSubscriptionIDs)
        }
        if !settings.sharedSubscriptionEnabled { session.pointee.flags.insert(.announcedNoShares) }
        if session.pointee.keepAlive != packet.keepAlive {
            properties.serverKeepAlive = session.pointee.keepAlive
        }
        properties.authenticationMethod = packet.properties.authenticationMethod
        if !cold.authenticationData.isEmpty {
            properties.authenticationData = cold.authenticationData
        }
        return properties
    }

}
