import Base
import MQTT
import Policy

/// The entry point for SUBSCRIBE: validates each filter and sets the reason codes of the rejected
/// ones.
///
/// The following steps, by file:
/// ```
///   SubscribeLimits      the tenant's rate limits and quotas
///   SubscribeTransient   filter table -> dist route (unless it is already active)
///   SubscribeStored      inbox (subscription and intent) -> dist route -> intent completed
///   RouteChanges         the dist routes of both kinds of session
///   Suback               SUBACK, once the last route is active
///   Replay               retained messages, after the SUBACK
/// ```
/// The connection's input is paused until SUBACK is sent, so that changes to one filter stay in
/// order.
extension SubscriptionHandler {
    func handleSubscribe(
        _ packet: SubscribePacket, _ bytes: RawSpan, _ session: SessionHandle,
        isAutomatic: Bool = false
    ) {
        let task = SubscribeTask(
            session: session.ref, packetID: packet.packetID, isSubscribe: true,
            subscriptionID: packet.subscriptionID)
        task.isAutomatic = isAutomatic
        if add(packet, bytes, to: task, session) { startSubscribing(task, session) }
    }

    /// Judges the packet's filters. Returns false if that has closed the connection.
    func add(
        _ packet: SubscribePacket, _ bytes: RawSpan, to task: SubscribeTask,
        _ session: SessionHandle
    ) -> Bool {
        let settings = services.tenants[session.pointee.tenant].pointee.settings
        let most = settings.filtersPerPacketMax
        if packet.entryCount > most, !task.isAutomatic {
            services.disconnect(
                session, .quotaExceeded,
                .disconnect(.tooLargeSubscription(max: most, actual: packet.entryCount)))
            return false
        }
        var position = 0
        while let entry = packet.next(bytes, &position) {
            let judged = judge(entry, packet, bytes, settings, session)
            let code = judged.code
            if code.isFailure, disconnectIfMalformed(entry.filter, bytes, session) { return false }
            if session.pointee.contradictsConnack(code), !task.isAutomatic {
                refuseContradiction(code, bytes.array(entry.filter), session)
                return false
            }
            task.entries.append(judged)
        }
        return true
    }

    func startSubscribing(_ task: SubscribeTask, _ session: SessionHandle) {
        let settings = services.tenants[session.pointee.tenant].pointee.settings
        guard accessChecker.queryFilterPermissions(task, session) else { return }
        reportDisallowed(task, session)
        limitSubscribing(task, settings, session)
        services.pauseInput(session, for: .controlPacket)
        task.charge = services.subscribing.charge(task.entries.count, to: session.pointee.tenant)
        if session.pointee.windows.isStored {
            subscribeStored(task, session)
        } else {
            subscribeTransient(task, session)
        }
    }

    private func judge(
        _ entry: SubscribeEntry, _ packet: SubscribePacket, _ bytes: RawSpan,
        _ settings: TenantSettings, _ session: SessionHandle
    ) -> SubscribeTask.Entry {
        let filter = accessChecker.mounted(filter: bytes.array(entry.filter), session)
        let options = options(of: entry, bytes, session)
        var judged = SubscribeTask.Entry(filter: filter, options: options, code: .success)
        if filter.first == UInt8(ascii: "$") {
            judgePrefixed(&judged, entry.options, packet, bytes, settings, session)
        } else {
            authorize(&judged, filter, as: ParsedTopic(filter), packet, settings, session)
        }
        return judged
    }

    /// `requested` are the options as the client has sent them.
    @inline(never)
    private func judgePrefixed(
        _ entry: inout SubscribeTask.Entry, _ requested: SubscriptionOptions,
        _ packet: SubscribePacket, _ bytes: RawSpan, _ settings: TenantSettings,
        _ session: SessionHandle
    ) {
        let isAlias =
            TopicPrefix(of: entry.filter)?.isGroupAlias == true
            && accessChecker.allowsExtendedTopic(entry.filter, session)
        let parsed: ParsedTopic
        do throws(TopicSyntax.Fault) {
            parsed = try accessChecker.syntax(of: session.pointee.tenant).parse(
                filter: entry.filter)
            if isAlias, requested.noLocal { throw .groupAlias }
        } catch {
            return entry.refuse(.topicFilterInvalid, error.remedy)
        }
        guard let replay = ReplayFilter(parsed) else {
            if isAlias {
                entry.filter = parsed.sharedName ?? entry.filter
                entry.options = requested
            }
            return authorize(&entry, entry.filter, as: parsed, packet, settings, session)
        }
        // Access comes first, so that a client does not learn which streams exist.
        authorize(&entry, parsed.inner, as: parsed, packet, settings, session)
        let offset = packet.userProperty("stream-offset", in: bytes)
        streamReaders().prepare(&entry, replay, offset: offset, session)
    }

    /// Sets the SUBACK code. The tenant's limits apply to `filter`, and its rules to `parsed`.
    private func authorize(
        _ entry: inout SubscribeTask.Entry, _ filter: [UInt8], as parsed: ParsedTopic,
        _ packet: SubscribePacket, _ settings: TenantSettings, _ session: SessionHandle
    ) {
        let requested = entry.options.maximumQoS
        entry.code = filter.withRawSpan { grant($0, requested, packet, settings, session) }
        if !entry.code.isFailure,
            !accessChecker.isWithinMountPoint(parsed, session)
                || !accessChecker.permits(.subscribe, parsed, entry.grantedQoS, session)
        {
            entry.code = .notAuthorized
        }
    }

    /// A bridge must not get its own messages back, and must see which ones are retained.
    private func options(
        of entry: SubscribeEntry, _ bytes: RawSpan, _ session: SessionHandle
    ) -> SubscriptionOptions {
        guard session.pointee.agreed.isBridge else { return entry.options }
        return SubscriptionOptions(
            maximumQoS: entry.options.maximumQoS,
            noLocal: SharedPrefix.find(bytes, entry.filter) == nil, retainAsPublished: true,
            retainHandling: .send)
    }

    /// Closes the connection and returns true if a topic filter violates the protocol's syntax
    /// [MQTT-4.8.0-1].
    func disconnectIfMalformed(
        _ filter: ByteRange, _ bytes: RawSpan, _ session: SessionHandle
    ) -> Bool {
        do throws(TopicFault) {
            _ = try TopicFilter.parse(bytes, filter, .protocolLimits)
            return false
        } catch {
            guard error.isMalformed(in: session.pointee.windows.version) else { return false }
            services.metrics[.badPackets] &+= 1
            let text = "malformed topic filter: \(error.what)"
            let name = String(decoding: bytes.array(filter), as: UTF8.self)
            services.disconnect(
                session, error == .empty ? .protocolError : .malformedPacket,
                .disconnect(.malformedTopicFilter(filter: name)), reason: text,
                because: EventCause(text))
            return true
        }
    }

    /// The SUBACK code of one filter, based on the protocol and the tenant's settings.
    private func grant(
        _ bytes: RawSpan, _ maximumQoS: QoS, _ packet: SubscribePacket,
        _ settings: TenantSettings, _ session: SessionHandle
    ) -> ReasonCode {
        if isInUse(packet.packetID, session) { return .packetIdentifierInUse }
        if packet.subscriptionID != 0, !settings.subscriptionIdentifierEnabled {
            return .subscriptionIdentifiersNotSupported
        }
        let filter: TopicFilter
        do throws(TopicFault) {
            filter = try TopicFilter.parse(bytes, ByteRange(whole: bytes), settings.topicLimits)
        } catch {
            return .topicFilterInvalid
        }
        if filter.hasWildcard, !settings.wildcardSubscriptionEnabled {
            return .wildcardSubscriptionsNotSupported
        }
        if filter.share != .none {
            let isEnabled =
                settings.sharedSubscriptionEnabled
                && (session.pointee.windows.version == .v5
                    || settings.mqtt3SharedSubscriptionEnabled)
            if !isEnabled { return .sharedSubscriptionsNotSupported }
        }
        let qos = min(maximumQoS, QoS(rawValue: UInt8(settings.maximumQoS)) ?? .exactlyOnce)
        return .granted(qos)
    }

    /// Whether one of the client's publishes is still using this packet ID. Always false in MQTT
    /// 3.x, which has no reason code for it. An ID left open by an earlier connection counts only
    /// once the client has resumed that exchange.
    func isInUse(_ packetID: UInt16, _ session: SessionHandle) -> Bool {
        session.pointee.windows.version == .v5
            && session.pointee.windows.inbound.isOpen(packetID)
            && session.pointee.stored?.resumedIDs[packetID] == nil
    }

    private func refuseContradiction(
        _ code: ReasonCode, _ filter: [UInt8], _ session: SessionHandle
    ) {
        let event: DisconnectEvent =
            code == .subscriptionIdentifiersNotSupported
            ? .protocolViolation(statement: "subscription: \(code)")
            : .invalidTopicFilter(filter: String(decoding: filter, as: UTF8.self))
        services.disconnect(
            session, code, .disconnect(event),
            because: EventCause.filterRefusal(code, exhausted: nil))
    }

    /// Reports the filters that the access rules denied.
    func reportDisallowed(_ task: SubscribeTask, _ session: SessionHandle) {
        for at in task.entries.indices where task.entries[at].code == .notAuthorized {
            let entry = task.entries[at]
            if task.isSubscribe {
                services.report(.subActionDisallow, session) {
                    .access(
                        .subActionDisallow(
                            filter: String(decoding: entry.filter, as: UTF8.self),
                            qos: Int(entry.options.maximumQoS.rawValue)))
                }
            } else {
                services.report(.unsubActionDisallow, session) {
                    .access(
                        .unsubActionDisallow(
                            filter: String(decoding: entry.filter, as: UTF8.self)))
                }
            }
        }
    }
}

extension Session {
    /// Whether the client is using a feature that CONNACK declared unsupported.
    fileprivate func contradictsConnack(_ code: ReasonCode) -> Bool {
        code == .wildcardSubscriptionsNotSupported && flags.contains(.announcedNoWildcards)
            || code == .sharedSubscriptionsNotSupported && flags.contains(.announcedNoShares)
            || code == .subscriptionIdentifiersNotSupported
                && flags.contains(.announcedNoSubscriptionIDs)
    }
}

extension TenantSettings {
    /// Without a setting, a client can restore all its subscriptions at once. The bound remains,
    /// because a packet of tiny filters would take a hundred times its size in memory.
    var filtersPerPacketMax: Int {
        let most = topicFiltersPerSubscribeMax
        guard topicFiltersPerSessionMax > most,
            most == Self.standard.topicFiltersPerSubscribeMax
        else { return most }
        return topicFiltersPerSessionMax
    }
}
