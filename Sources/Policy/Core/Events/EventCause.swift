/// An operator-readable explanation of an event, with the options that control it.
public struct EventCause: Equatable, Sendable {
    public var text: String
    /// Names of tenant settings or node options. The worker appends `=value` if it knows the value.
    public var options: [String]
    /// The name of a newer event that is reported as a released kind, because a new case would
    /// break the `switch` statements of embedding programs.
    private(set) var eventName: String?

    public init(_ text: String, _ options: String...) {
        self.text = text
        self.options = options
    }

    package func named(_ eventName: String) -> EventCause {
        var cause = self
        cause.eventName = eventName
        return cause
    }

    /// The name under which the end of a banned client's connection is reported.
    package static let banName = "BANNED"
    private static let loginExpiryName = "LOGIN_EXPIRED"

    /// The token or the grant with which a connected client logged in has expired.
    package static let loginExpired = EventCause(
        "the login has expired; connect again with new credentials"
    ).named(loginExpiryName)

    /// The name that replaces `KICKED` as the reason for the end of a connection.
    var disconnectName: String? {
        eventName == Self.banName || eventName == Self.loginExpiryName ? eventName : nil
    }

    package static func ban(_ text: String, option: String? = nil) -> EventCause {
        var cause = EventCause(text).named(banName)
        cause.options = option.map { [$0] } ?? []
        return cause
    }

    /// A topic or topic filter exceeds one of the tenant's topic limits.
    package static func topicLimits(_ subject: String) -> EventCause {
        EventCause(
            "\(subject) is too long or has too many levels", "MaxTopicLength",
            "MaxTopicLevelLength", "MaxTopicLevels")
    }

    package static let shortOfMemory = EventCause(
        "the node is low on memory", "limits.memory", "limits.memoryHighPercent")
}

extension DropReason {
    /// The default cause of a drop, used when the reporting code gives no more precise one.
    package var cause: EventCause {
        switch self {
        case .sessionClosed: EventCause("the session ended before the message was delivered")
        case .overflow:
            EventCause(
                "the subscriber's queue is full", "SessionInboxSize", "SessionQueueBytes",
                "SlowConsumerPolicy")
        case .noSubPermission:
            EventCause("the access rules deny reading this topic", "authorisation.file")
        case .noPubPermission:
            EventCause("the access rules deny publishing to this topic", "authorisation.file")
        case .noLocal: EventCause("the subscriber asked not to receive its own messages")
        case .channelError: EventCause("the connection failed during delivery")
        case .expired:
            EventCause("the message expiry interval ran out, or the age limit of its queue")
        case .resourceExhausted:
            EventCause("too many publishes are waiting for a lookup of their subscribers")
        case .oversize:
            EventCause("the message is larger than the subscriber accepts")
        case .offlineQoS0:
            EventCause(
                "QoS 0 is not queued for a persistent session that is offline or behind",
                "QueueQoS0Offline")
        case .slowConsumer:
            EventCause("the subscriber reads too slowly and its QoS 0 output buffer is full")
        case .mailboxFull:
            EventCause("the QoS 0 buffer towards another event loop or node is full")
        case .publishRate: EventCause("the client exceeded its publish rate", "MsgPubPerSec")
        case .fanoutLimit:
            EventCause(
                "the message has more receivers than allowed", "MaxPersistentFanout",
                "MaxPersistentFanoutBytes", "MaxGroupFanout")
        case .groupUnavailable:
            EventCause(
                "the shared group has no members left, or its queue is full", "SessionInboxSize",
                "SessionQueueBytes")
        case .willSuppressed:
            EventCause(
                "wills are discarded at shutdown or by a ban, or a newer message is retained",
                "NoLWTWhenServerShuttingDown")
        case .invalidTopic:
            EventCause("the topic is reserved: $SYS, $share, $oshare, or $delayed in a will")
        case .retainRefused:
            EventCause(
                "the message was not retained: a quota for retained messages is exhausted",
                "TotalRetainTopics", "TotalRetainMessageSpaceBytes")
        case .storeError:
            EventCause("storage did not respond: it is overloaded or has lost its quorum")
        case .memoryPressure: .shortOfMemory
        case .loopLate: EventCause("the event loop is overloaded and sheds QoS 0", "limits.loopLag")
        case .receiverRefused: EventCause("the subscriber rejected the message in PUBACK or PUBREC")
        case .diskFull: EventCause("free disk space is below the reserve", "limits.diskReserve")
        case .queueBudget:
            EventCause(
                "space for queued messages is low, and this backlog or its tenant is among the "
                    + "largest",
                "limits.queuedBytes", "limits.diskReserve", "TotalPersistentSessionSpaceBytes")
        case .purged: EventCause("an operator withdrew the message with 'apus ctl clients purge'")
        }
    }
}

extension ResourceType {
    package var cause: EventCause {
        EventCause("the tenant has exceeded a \(isRate ? "rate limit" : "quota")", name)
    }
}
