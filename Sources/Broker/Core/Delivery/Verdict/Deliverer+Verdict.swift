import Base
import MQTT
import Policy

/// The proof that a session may be sent a message now. Only `Deliverer.verdict` creates one, and
/// `Deliverer.write` needs it. It is valid until the session or the time changes.
struct DeliveryPermit {
    let session: SessionHandle
    let delivery: Delivery
    /// The seconds that the message has left; nil if it never expires.
    let expiry: UInt32?
    /// See `DeliveryWay.isMetered`.
    let isMetered: Bool

    fileprivate init(
        _ session: SessionHandle, _ delivery: Delivery, expiry: UInt32?, isMetered: Bool
    ) {
        self.session = session
        self.delivery = delivery
        self.expiry = expiry
        self.isMetered = isMetered
    }
}

/// Decides whether a session gets a message, for every `DeliveryWay`.
///
/// The verdict counts, charges and drops nothing. Its caller decides what follows from a refusal:
/// it drops the message, gives it to another member, or hands it back. The batch paths instead ask
/// `Session.acceptsPlainCopies`, and `checkInvariants` asserts that the verdict agrees.
extension Deliverer {
    /// A rule can deny a topic through one group alone. A caller therefore names the group, by
    /// `membership` or by the `OrderedGroupMark` of an entry.
    @inline(__always)
    func verdict(
        on message: inout Message, _ delivery: Delivery, by way: DeliveryWay,
        for session: SessionHandle, through membership: GroupMembership? = nil,
        orOrderedGroup mark: UInt32? = nil
    ) -> DeliveryVerdict {
        let qos = delivery.qos
        // Access and the fan-out limit come first, so that a refused message takes no room.
        if accessChecker.mayDenyDelivery(to: session) {
            if let refusal = refusal(ofConnection: session, &message) { return .refuse(refusal) }
            if awaitsReview(&message, way, session) { return .wait(.review) }
            if let refusal = denial(of: &message, qos, way, session, membership, mark) {
                return .refuse(refusal)
            }
        }
        let isMetered = way.isMetered(qos) && session.pointee.flags.contains(.metersFanOut)
        if isMetered, services.exceedsFanOut(message, session) { return .refuse(.fanOutLimit) }
        guard services.hasRoom(for: qos, by: way, session) else { return .wait(.room) }
        let expiry = message.remainingSeconds(services.messageTime)
        // A QoS 2 message that has already been sent does not expire [MQTT-4.3.3-7].
        if expiry == 0, !delivery.dup || qos != .exactlyOnce { return .refuse(.expired) }
        guard fits(&message, delivery, session) else { return .refuse(.tooLarge) }
        if qos == .atMostOnce, way.dropsQoS0, isTooSlow(session) { return .refuse(.slowConsumer) }
        return .send(DeliveryPermit(session, delivery, expiry: expiry, isMetered: isMetered))
    }

    // Other classes call these. Inlined there, the verdict would retain each object that it uses.

    @inline(never)
    func verdict(
        on message: inout Message, _ delivery: Delivery, by way: DeliveryWay,
        forMember membership: GroupMembership, _ session: SessionHandle
    ) -> DeliveryVerdict {
        verdict(on: &message, delivery, by: way, for: session, through: membership)
    }

    @inline(never)
    func verdict(
        onDirect message: inout Message, _ delivery: Delivery, for session: SessionHandle,
        through membership: GroupMembership?, orOrderedGroup mark: UInt32?
    ) -> DeliveryVerdict {
        verdict(
            on: &message, delivery, by: .direct, for: session, through: membership,
            orOrderedGroup: mark)
    }

    // MARK: Access

    /// The refusals that need no rule on the topic.
    @inline(never)
    private func refusal(ofConnection session: SessionHandle, _ message: inout Message)
        -> DeliveryVerdict.Refusal?
    {
        if accessChecker.isAccessRevoked(session) { return .loginRevoked }
        guard let mountPoint = services.sessions.mounts[session] else { return nil }
        // `PREFIX/#` also matches the parent level. A subscription of an import, of another user or
        // of an earlier prefix can match anything.
        let topic = message.topicName[ReplayFilter.prefixSize(of: message)...]
        return mountPoint.contains(.init(rebasing: topic)) ? nil : .outsideMountPoint
    }

    @inline(never)
    private func awaitsReview(
        _ message: inout Message, _ way: DeliveryWay, _ session: SessionHandle
    ) -> Bool {
        guard let sequence = way.sequenceUnderReview else { return false }
        return session.pointee.stored?.awaitsReview == true
            || accessChecker.unreviewedTopic(of: &message, sequence: sequence, session) != nil
    }

    @inline(never)
    private func denial(
        of message: inout Message, _ qos: QoS, _ way: DeliveryWay, _ session: SessionHandle,
        _ membership: GroupMembership?, _ mark: UInt32?
    ) -> DeliveryVerdict.Refusal? {
        guard session.pointee.flags.contains(.checksDelivery) else { return nil }
        let mayAsk = if case .forecast = way { false } else { true }
        func allows(_ topic: UnsafeRawBufferPointer, through prefix: () -> ParsedTopic.Kind?)
            -> Bool
        {
            accessChecker.authorizeDelivery(
                of: topic, through: prefix(), qos, mayAsk: mayAsk, session)
        }
        guard QueueRole(message.publisher).publishesReplays else {
            let group = membership ?? session.pointee.membership(mark: mark)
            let prefix = { group.map { self.accessChecker.parsedFilter(of: $0, session).kind } }
            return allows(message.topicName, through: prefix) ? nil : .denied
        }
        // The rules judge the stream and the original topic, not the topic with its position.
        let origin = ReplayFilter.origin(of: message)
        let mayReadStream = (origin.streamTopic ?? []).withUnsafeBytes { allows($0) { nil } }
        guard mayReadStream else { return .streamDenied }
        return origin.inner.withUnsafeBytes { allows($0) { origin.kind } } ? nil : .denied
    }

    // MARK: Self-checks

    /// Asserts that the verdict permits what the batch paths would copy without it.
    func checkInvariants(_ findings: inout Findings) {
        guard !accessChecker.isReauthorizing else { return }
        for session in services.sessions.all where session.pointee.acceptsPlainCopies {
            let qos: QoS = session.pointee.windows.sendRoom > 0 ? .atLeastOnce : .atMostOnce
            let delivery = Delivery(qos: qos, retain: false, subscriptionIDs: SubscriptionIDs())
            let isPermitted = Message.imagine(topic: [0x23], payloadBytes: 0, qos) {
                switch verdict(on: &$0, delivery, by: .live, for: session) {
                // The batch paths compare the size of each packet themselves.
                case .send, .refuse(.tooLarge): true
                case .wait, .refuse: false
                }
            }
            findings.expect(
                isPermitted,
                "Client '\(session.pointee.eventID)' accepts copies that the verdict withholds.")
        }
    }
}
