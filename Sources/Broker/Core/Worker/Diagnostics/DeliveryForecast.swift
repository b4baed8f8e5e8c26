import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Predicts what would happen to a message, for `why`. `Deliverer.verdict` decides for a connected
/// receiver, and this type explains that decision. Nothing here changes any state.
struct DeliveryForecast {
    let check: DeliveryCheck
    let settings: TenantSettings
    let syntax: TopicSyntax
    /// Those of the client's connection.
    let replays: [ParsedTopic]
    let nodeLoad: NodeLoad
    /// Whether the loop of the client's connection is lagging.
    let isLoopLate: Bool
    /// The bytes that the client's connection has not sent yet.
    let unsentBytes: Int
    /// That of the client's connection.
    let mountPoint: MountPoint?
    let deliverer: Deliverer
    /// The time for which the client stays isolated, or nil if it is not.
    let isolation: Duration?
    /// Whether the client is known to be an essential subscriber.
    let isEssential: Bool

    /// `session` is nil if the client has no connection.
    func findings(_ session: SessionHandle?) -> [Finding] {
        var found: [Finding?] = []
        switch (check.role, session) {
        case (.none, _): return limitFindings()
        case (.publisher, let session?):
            found = [publishAccess(session), loadFinding()]
        case (.unsubscribed, let session?) where !matchingReplays.isEmpty:
            found = [.replaying] + findings(on: verdict(for: session), session)
        case (.unsubscribed, let session?): found = [subscribeAccess(session)]
        case (.groupMember, let session?):
            found = findings(on: verdict(for: session), session) + [groupQueue(session)]
        case (.groupMember, nil): found = [groupQueue(nil)]
        case (.subscriber, let session?):
            let verdict = verdict(for: session)
            found = findings(on: verdict, session) + connectedQueue(verdict, session)
        case (.subscriber, nil): found = offlineQueue()
        case (.publisher, nil), (.unsubscribed, nil): break
        }
        if check.role == .subscriber || check.role == .groupMember {
            found.append(isolationFinding)
        }
        return found.compactMap { $0 }
    }

    // MARK: The publish

    private func limitFindings()
        -> [Finding]
    {
        var found: [Finding] = []
        func refuse(_ code: String, _ reason: String) {
            found.append(Finding(code, .prevents, "The broker refuses the publish: \(reason)."))
        }
        let isValid = check.topic.withRawSpan {
            (try? TopicName.check($0, ByteRange(whole: $0), settings.topicLimits)) != nil
        }
        if !isValid {
            refuse("topicTooLong", EventCause.topicLimits("the topic").explained(settings))
        }
        if Int(check.qos.rawValue) > settings.maximumQoS {
            refuse("qosNotSupported", "its QoS is above MaximumQoS=\(settings.maximumQoS)")
        }
        if check.packetBytes(.v311) > settings.packetBytesMax {
            refuse("tooLarge", "it is larger than MaxUserPayloadBytes=\(settings.packetBytesMax)")
        } else if check.packetBytes(.v311) > nodeLoad.large.recordBytesMax {
            refuse("tooLarge", "it is larger than an eighth of limits.memory")
        }
        if TopicPrefix(of: check.topic) == .delayed, settings.extendedTopics {
            found.append(
                Finding(
                    "delayedTopic", .prevents,
                    "The message is delayed. Ask about the topic behind $delayed/SECONDS/."))
        }
        if ReservedTopics.contains(check.topic) {
            let text = "Topics below $SYS, $share and $oshare are reserved: what clients publish "
            found.append(Finding("reservedTopic", .mayPrevent, text + "there is dropped."))
        }
        return found
    }

    private func loadFinding() -> Finding? {
        if nodeLoad.pressure == .over {
            return Finding(
                "memoryPressure", .prevents,
                "The publisher's node is low on memory and refuses publishes (limits.memory).")
        }
        guard check.qos == .atMostOnce, isLoopLate else { return nil }
        return Finding(
            "loopLate", .prevents,
            "The publisher's event loop is overloaded and drops QoS 0 (limits.loopLag).")
    }

    // MARK: Access rules

    private func publishAccess(
        _ session: SessionHandle
    ) -> Finding? {
        guard let access = session.pointee.access else { return nil }
        let topic = (try? syntax.parse(topic: check.topic)) ?? ParsedTopic(check.topic)
        if denial(.publish(retain: false), topic, access) != nil {
            return Finding(
                "publishDenied", .prevents,
                "The access rules do not let the publisher publish to this topic with this QoS.")
        }
        guard access.isAsked else { return nil }
        return Finding(
            "externalAuthorizer", .mayPrevent,
            "An external authorizer decides whether the publisher may publish to this topic.")
    }

    /// The verdict through the first of the client's matching subscriptions that it may read.
    private func verdict(for session: SessionHandle) -> DeliveryVerdict {
        let replays =
            check.role == .unsubscribed ? matchingReplays.compactMap(ReplayFilter.init) : []
        let verdicts =
            replays.map { verdict(replay: $0, group: nil, session) }
            + matchingGroups(session).map { verdict(replay: nil, group: $0, session) }
        return verdicts.first { $0.denial == nil } ?? verdicts.first
            ?? verdict(replay: nil, group: nil, session)
    }

    private func verdict(replay: ReplayFilter?, group: GroupMembership?, _ session: SessionHandle)
        -> DeliveryVerdict
    {
        let delivery = Delivery(qos: check.qos, retain: false, subscriptionIDs: SubscriptionIDs())
        return Message.imagine(
            topic: replay?.imaginedTopic(check.topic) ?? check.topic,
            publisher: replay?.publisher ?? [], payloadBytes: check.payloadBytes, check.qos
        ) { deliverer.verdict(on: &$0, delivery, by: .forecast, for: session, through: group) }
    }

    private func findings(on verdict: DeliveryVerdict, _ session: SessionHandle) -> [Finding?] {
        [accessFinding(verdict, session), sizeFinding(verdict, session)]
    }

    private func accessFinding(_ verdict: DeliveryVerdict, _ session: SessionHandle) -> Finding? {
        guard let access = session.pointee.access else { return nil }
        switch verdict {
        case .wait(.review):
            return Finding(
                "externalAuthorizer", .mayPrevent,
                "The session's messages wait until an external authorizer has confirmed its "
                    + "subscriptions.")
        case .refuse(.loginRevoked):
            return Finding(
                "receiveDenied", .prevents,
                "The client may no longer be connected, and is about to be disconnected.")
        case .refuse(.denied), .refuse(.streamDenied):
            return Finding("receiveDenied", .prevents, denialText(access, session))
        // The API describes the mount point, because an offline session has one too.
        case .refuse(.outsideMountPoint): return nil
        case .send, .wait(.room), .refuse(.expired), .refuse(.tooLarge), .refuse(.fanOutLimit),
            .refuse(.slowConsumer):
            guard session.pointee.flags.contains(.checksDelivery) || check.role == .unsubscribed,
                access.permissions == nil, access.isAsked
            else { return nil }
            return Finding(
                "externalAuthorizer", .mayPrevent,
                "An external authorizer decides on each delivery.")
        }
    }

    private func denialText(_ access: AccessState, _ session: SessionHandle) -> String {
        if check.topic.withUnsafeBytes({ access.reviewedFilters?.withholds($0) }) == true {
            return "An external authorizer denied the subscription when the session was resumed."
        }
        let filter =
            check.role == .unsubscribed
            ? matchingReplays.first
            : matchingGroups(session).first.map { syntax.parse(sharedName: $0.filter) }
        let topic = ParsedTopic(check.topic, filter?.kind ?? .plain)
        let reason = denial(access) ?? denial(.receive, topic, access)
        return "The access rules do not let the client read this topic"
            + (reason.map { ": \($0)." } ?? ".")
    }

    private var matchingReplays: [ParsedTopic] {
        replays.filter { syntax.delivers(check.topic, to: $0) }
    }

    /// The groups through which the client would get the message.
    private func matchingGroups(_ session: SessionHandle) -> [GroupMembership] {
        guard check.role == .groupMember else { return [] }
        return (session.pointee.cold?.share?.memberships ?? []).filter {
            let filter = syntax.parse(sharedName: $0.filter).inner
            return TopicMatch.matches(filter: filter.span.bytes, topic: check.topic.span.bytes)
        }
    }

    private func denial(_ action: TopicAction, _ topic: ParsedTopic, _ access: AccessState)
        -> String?
    {
        let verdict = access.rules?.decide(
            action, topic, qos: check.qos.rawValue, of: access.identity)
        guard case .denied(let reason)? = verdict else { return nil }
        return reason
    }

    private func subscribeAccess(
        _ session: SessionHandle
    ) -> Finding? {
        guard let access = session.pointee.access, let reason = denial(access) else {
            return nil
        }
        return Finding(
            "subscribeDenied", .prevents,
            "The access rules do not let the client subscribe to this topic: \(reason).")
    }

    /// Names the rule that denies reading the topic. The check of a subscription is used, because
    /// only it reports the rule. As a shared one, it also gets a verdict from mosquitto's format.
    private func denial(_ access: AccessState) -> String? {
        guard let permissions = access.permissions else { return nil }
        let verdict = access.identity.withAccessIdentity(format: permissions.format) { identity in
            check.topic.withRawSpan {
                permissions.authorizeSubscribe(
                    $0, qos: check.qos.rawValue, isShared: true, identity)
            }
        }
        guard case .denied(let reason) = verdict else { return nil }
        return reason
    }

    // MARK: The receiver

    private func sizeFinding(_ verdict: DeliveryVerdict, _ session: SessionHandle) -> Finding? {
        let limit = session.pointee.packetSizeMax
        guard limit != .max else { return nil }
        let text = "The client accepts packets of at most \(limit) bytes (Maximum Packet Size)"
        guard case .refuse(.tooLarge) = verdict else {
            return Finding("packetSizeLimit", .none, text + "; larger messages are dropped.")
        }
        // The client's packet lacks the prefix.
        let seen = DeliveryCheck(
            check.role, check.name,
            topic: Array(check.topic.dropFirst(mountPoint?.prefix.count ?? 0)), qos: check.qos,
            payloadBytes: check.payloadBytes)
        let size = seen.packetBytes(session.pointee.windows.version)
        return Finding("tooLarge", .prevents, text + ", and this one has \(size).")
    }

    private func connectedQueue(_ verdict: DeliveryVerdict, _ session: SessionHandle) -> [Finding?]
    {
        let isStored = session.pointee.windows.isStored
        let isBehind = !session.pointee.flags.isDisjoint(with: [.outputFull, .outputHeld])
        let state =
            "\(unsentBytes) bytes are unsent, and \(session.pointee.windows.outbound.inFlight) "
            + "messages are unacknowledged."
        if check.qos == .atMostOnce {
            let disk = isStored && settings.queueQoS0Offline ? diskFinding : nil
            guard isBehind else { return [disk] }
            let dropsQoS0 = if case .refuse(.slowConsumer) = verdict { true } else { false }
            let text = dropsQoS0 ? "reads so slowly that QoS 0 is dropped" : "is behind"
            let effect: Finding.Effect = dropsQoS0 ? .prevents : .delays
            return [disk, Finding("slowConsumer", effect, "The client \(text): \(state)")]
        }
        let messages = isStored ? check.storedMessages : session.pointee.windows.queue.count
        let bytes = isStored ? check.storedBytes : session.pointee.windows.queue.byteCount
        let mustWait = isBehind || !deliverer.services.hasRoom(for: check.qos, by: .live, session)
        let backlog = Finding(
            "slowConsumer", .delays,
            "The client is behind: \(messages) messages are queued, \(state)")
        return [
            isStored ? diskFinding : nil, mustWait ? backlog : nil,
            mustWait || isStored ? fullQueue(messages, bytes, isStored: isStored) : nil,
        ]
    }

    /// An ordered group queues its messages at the member.
    private func groupQueue(_ session: SessionHandle?) -> Finding? {
        let messages = max(check.storedMessages, session?.pointee.windows.queue.count ?? 0)
        let bytes = max(check.storedBytes, session?.pointee.windows.queue.byteCount ?? 0)
        let isStored = messages == check.storedMessages
        return messages == 0 ? nil : fullQueue(messages, bytes, isStored: isStored)
    }

    private func offlineQueue() -> [Finding?] {
        if check.qos == .atMostOnce, !settings.queueQoS0Offline {
            let text =
                "QoS 0 is not queued for a client that is offline. Publish and subscribe with "
                + "QoS 1, or set QueueQoS0Offline."
            return [Finding("offlineQoS0", .prevents, text)]
        }
        let queued = Finding(
            "queued", .delays,
            "Its queue holds \(check.storedMessages) messages. The access rules and the client's "
                + "Maximum Packet Size apply when it reconnects.")
        let full = fullQueue(check.storedMessages, check.storedBytes, isStored: true)
        return [diskFinding, full ?? queued]
    }

    private var isolationFinding: Finding? {
        guard let isolation, settings.slowConsumerPolicy == .isolate, !isEssential else {
            return nil
        }
        let subject = QueueRole(check.name.clientID).isClient ? "client" : "group"
        return Finding(
            "isolated", .mayPrevent,
            "For another \(isolation.components.seconds) s, the \(subject) is isolated: "
                + EventCause.subscriberIsolated.explained(settings) + ".")
    }

    private var diskFinding: Finding? {
        guard nodeLoad.isDiskFull else { return nil }
        return Finding(
            "diskFull", .prevents,
            "Free disk space is below limits.diskReserve, so nothing is stored for persistent "
                + "sessions.")
    }

    private func fullQueue(_ messages: Int, _ bytes: Int, isStored: Bool) -> Finding? {
        let receiver: FullQueueRule.Receiver =
            isEssential ? .essential : isolation == nil ? .standard : .isolated
        return FullQueueForecast(check, settings, receiver)
            .finding(messages: messages, bytes: bytes, isStored: isStored)
    }
}

extension EventCause {
    /// The text, followed by the options. Tenant settings are shown with their values.
    func explained(_ settings: TenantSettings) -> String {
        let named = options.map { option in
            SettingTable.row(spelled: option).map { "\(option)=\($0.text($0.read(settings)))" }
                ?? option
        }
        return named.isEmpty ? text : "\(text) (\(named.joined(separator: ", ")))"
    }
}
