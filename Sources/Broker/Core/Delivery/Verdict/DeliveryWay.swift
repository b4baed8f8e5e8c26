import MQTT

/// How a message has come to a session's worker. The way decides only what the message may wait
/// for, and which limits have been applied before. Access, expiry and size are the same for all.
enum DeliveryWay {
    /// From a publisher's fan-out, or a retained message for a new subscription.
    case live
    /// A group's message that the publisher's worker has assigned to a clean member.
    case assigned
    /// A message that a group's inbox has leased to a member.
    case lease
    /// The oldest message in the connection's queue.
    case queued
    /// The same, if that message belongs to a group.
    case queuedForGroup
    /// An entry of a persistent session's inbox. Its sequence is 0 if it is not stored.
    case push(sequence: UInt64)
    /// A message for a persistent session that bypasses its inbox; see `DirectDeliverer`.
    case direct
    /// From a stream, for a clean session.
    case stream
    /// A message that is about to be reserved for the session, and that comes again by another way:
    /// a lease before it is taken, or a stream's message before it enters the session's inbox.
    case admission
    /// An imagined message, for `why`. No authorizer is asked about it.
    case forecast

    /// Whether the message counts towards the tenant's fan-out limit. A message counts once, before
    /// it waits. One that was stored after its PUBACK is never dropped for that limit.
    @inline(__always)
    func isMetered(_ qos: QoS) -> Bool {
        switch self {
        case .live, .assigned: true
        case .lease: qos == .atMostOnce
        case .queued, .queuedForGroup, .push, .direct, .stream, .admission, .forecast: false
        }
    }

    /// Whether QoS 0 is dropped for a client that is far behind. The other ways can wait instead.
    @inline(__always)
    var dropsQoS0: Bool {
        switch self {
        case .live, .assigned, .lease, .push, .forecast: true
        case .queued, .queuedForGroup, .direct, .stream, .admission: false
        }
    }

    /// The message's sequence, if a subscription of an earlier connection can have caused it. Such
    /// a message waits for the review of a resumed session. A group gets no credit until then.
    var sequenceUnderReview: UInt64? {
        switch self {
        case .push(let sequence): sequence
        case .direct, .forecast: 0
        case .live, .assigned, .lease, .queued, .queuedForGroup, .stream, .admission: nil
        }
    }
}
