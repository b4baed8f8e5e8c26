/// The severity of an event.
public enum EventLevel: UInt8, Comparable, CaseIterable, Sendable {
    case debug
    case info
    case notice
    case warning
    case error

    public static func < (left: EventLevel, right: EventLevel) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// The category of an event.
public enum EventGroup: String, CaseIterable, Sendable {
    /// A connection closed before it had a session.
    case channel
    case connection
    /// A connection with a session closed. The event kind gives the reason.
    case disconnect
    case packet
    case publish
    case retain
    case push
    case access
    case dist
    case session
    case node
}

/// Describes one kind of event: its external name, group and level.
package struct EventRow: Sendable {
    package let kind: EventKind
    package let name: String
    package let group: EventGroup
    package let level: EventLevel
    /// True if the event occurs for every message. Such events are always counted, but are reported
    /// only if the tenant's debug mode is on.
    package let isPerMessage: Bool
}

/// All kinds of events, ordered by raw value.
@usableFromInline
package enum EventTable {
    package static let rows: [EventRow] = [
        row(.authError, "AUTH_ERROR", .channel, .warning),
        row(.enhancedAuthAbortByClient, "ENHANCED_AUTH_ABORT_BY_CLIENT", .channel, .notice),
        row(.unauthenticatedClient, "UNAUTHENTICATED_CLIENT", .channel, .notice),
        row(.notAuthorizedClient, "NOT_AUTHORIZED_CLIENT", .channel, .notice),
        row(.channelError, "CHANNEL_ERROR", .channel, .notice),
        row(.connectTimeout, "CONNECT_TIMEOUT", .channel, .notice),
        row(.identifierRejected, "IDENTIFIER_REJECTED", .channel, .notice),
        row(.malformedClientIdentifier, "MALFORMED_CLIENT_IDENTIFIER", .channel, .notice),
        row(.protocolError, "PROTOCOL_ERROR", .channel, .notice),
        row(.malformedUsername, "MALFORMED_USERNAME", .channel, .notice),
        row(.malformedWillTopic, "MALFORMED_WILL_TOPIC", .channel, .notice),
        row(.unacceptedProtocolVer, "UNACCEPTED_PROTOCOL_VER", .channel, .notice),
        row(.clientConnected, "CLIENT_CONNECTED", .connection, .info),
        row(.badPacket, "BAD_PACKET", .disconnect, .notice),
        row(.byClient, "BY_CLIENT", .disconnect, .info),
        row(.byServer, "BY_SERVER", .disconnect, .notice),
        row(.serverBusy, "SERVER_BUSY", .disconnect, .warning),
        row(.resourceThrottled, "RESOURCE_THROTTLED", .disconnect, .warning),
        row(.clientChannelError, "CLIENT_CHANNEL_ERROR", .disconnect, .notice),
        row(.idle, "IDLE", .disconnect, .notice),
        row(.inboxTransientError, "INBOX_TRANSIENT_ERROR", .disconnect, .warning),
        row(.invalidTopic, "INVALID_TOPIC", .disconnect, .notice),
        row(.malformedTopic, "MALFORMED_TOPIC", .disconnect, .notice),
        row(.invalidTopicFilter, "INVALID_TOPIC_FILTER", .disconnect, .notice),
        row(.malformedTopicFilter, "MALFORMED_TOPIC_FILTER", .disconnect, .notice),
        row(.kicked, "KICKED", .disconnect, .notice),
        row(.serverRedirected, "SERVER_REDIRECTED", .disconnect, .notice),
        row(.reAuthFailed, "RE_AUTH_FAILED", .disconnect, .notice),
        row(.noPubPermission, "NO_PUB_PERMISSION", .disconnect, .notice),
        row(.protocolViolation, "PROTOCOL_VIOLATION", .disconnect, .notice),
        row(.exceedReceivingLimit, "EXCEED_RECEIVING_LIMIT", .disconnect, .notice),
        row(.exceedPubRate, "EXCEED_PUB_RATE", .disconnect, .notice),
        row(.tooLargeSubscription, "TOO_LARGE_SUBSCRIPTION", .disconnect, .notice),
        row(.tooLargeUnsubscription, "TOO_LARGE_UNSUBSCRIPTION", .disconnect, .notice),
        row(.oversizePacketDropped, "OVERSIZE_PACKET_DROPPED", .packet, .info),
        row(.pingReq, "PING_REQ", .packet, .info, isPerMessage: true),
        row(.subAcked, "SUB_ACKED", .packet, .info),
        row(.unsubAcked, "UNSUB_ACKED", .packet, .info),
        row(.subStalled, "SUB_STALLED", .packet, .info),
        row(.discard, "DISCARD", .publish, .notice),
        row(.willDisted, "WILL_DISTED", .publish, .info),
        row(.willDistError, "WILL_DIST_ERROR", .publish, .warning),
        row(.qos0DistError, "QOS0_DIST_ERROR", .publish, .warning),
        row(.qos1DistError, "QOS1_DIST_ERROR", .publish, .warning),
        row(.qos2DistError, "QOS2_DIST_ERROR", .publish, .warning),
        row(.pubAcked, "PUB_ACKED", .publish, .info, isPerMessage: true),
        row(.pubAckDropped, "PUB_ACK_DROPPED", .publish, .info),
        row(.pubReced, "PUB_RECED", .publish, .info, isPerMessage: true),
        row(.pubRecDropped, "PUB_REC_DROPPED", .publish, .info),
        row(.msgRetained, "MSG_RETAINED", .retain, .info, isPerMessage: true),
        row(.retainMsgCleared, "RETAIN_MSG_CLEARED", .retain, .info, isPerMessage: true),
        row(.retainMsgMatched, "RETAIN_MSG_MATCHED", .retain, .info, isPerMessage: true),
        row(.msgRetainedError, "MSG_RETAINED_ERROR", .retain, .warning),
        row(.matchRetainError, "MATCH_RETAIN_ERROR", .retain, .warning),
        row(.qos0Pushed, "QOS0_PUSHED", .push, .info, isPerMessage: true),
        row(.qos0Dropped, "QOS0_DROPPED", .push, .notice),
        row(.qos1Pushed, "QOS1_PUSHED", .push, .info, isPerMessage: true),
        row(.qos1Dropped, "QOS1_DROPPED", .push, .notice),
        row(.qos1PushError, "QOS1_PUSH_ERROR", .push, .notice),
        row(.qos1Confirmed, "QOS1_CONFIRMED", .push, .info, isPerMessage: true),
        row(.qos2Pushed, "QOS2_PUSHED", .push, .info, isPerMessage: true),
        row(.qos2Received, "QOS2_RECEIVED", .push, .info, isPerMessage: true),
        row(.qos2Dropped, "QOS2_DROPPED", .push, .notice),
        row(.qos2PushError, "QOS2_PUSH_ERROR", .push, .notice),
        row(.qos2Confirmed, "QOS2_CONFIRMED", .push, .info, isPerMessage: true),
        row(.pubActionDisallow, "PUB_ACTION_DISALLOW", .access, .notice),
        row(.subActionDisallow, "SUB_ACTION_DISALLOW", .access, .notice),
        row(.unsubActionDisallow, "UNSUB_ACTION_DISALLOW", .access, .notice),
        row(.accessControlError, "ACCESS_CONTROL_ERROR", .access, .warning),
        row(.disted, "DISTED", .dist, .info, isPerMessage: true),
        row(.distError, "DIST_ERROR", .dist, .warning),
        row(.delivered, "DELIVERED", .dist, .info, isPerMessage: true),
        row(.deliverError, "DELIVER_ERROR", .dist, .warning),
        row(.persistentFanoutThrottled, "PERSISTENT_FANOUT_THROTTLED", .dist, .notice),
        row(.persistentFanoutBytesThrottled, "PERSISTENT_FANOUT_BYTES_THROTTLED", .dist, .notice),
        row(.groupFanoutThrottled, "GROUP_FANOUT_THROTTLED", .dist, .notice),
        row(.matched, "MATCHED", .dist, .info),
        row(.matchError, "MATCH_ERROR", .dist, .warning),
        row(.unmatched, "UNMATCHED", .dist, .info),
        row(.unmatchError, "UNMATCH_ERROR", .dist, .warning),
        row(.overflowed, "OVERFLOWED", .session, .notice),
        row(.outOfTenantResource, "OUT_OF_TENANT_RESOURCE", .session, .notice),
        row(.mqttSessionStart, "MQTT_SESSION_START", .session, .info),
        row(.mqttSessionStop, "MQTT_SESSION_STOP", .session, .info),
        row(.sessionTakenOver, "SESSION_TAKEN_OVER", .session, .info),
        row(.sessionExpired, "SESSION_EXPIRED", .session, .notice),
        row(.slowConsumer, "SLOW_CONSUMER", .session, .notice),
        row(.messageDropped, "MESSAGE_DROPPED", .session, .notice),
        row(.retainedDropped, "RETAINED_DROPPED", .session, .notice),
        row(.staleServed, "STALE_SERVED", .node, .notice),
        row(.settingsChanged, "SETTINGS_CHANGED", .node, .notice),
        row(.reloaded, "RELOADED", .node, .notice),
        row(.reloadFailed, "RELOAD_FAILED", .node, .error),
        row(.certificateExpiring, "CERTIFICATE_EXPIRING", .node, .warning),
        row(.acceptPaused, "ACCEPT_PAUSED", .node, .warning),
        row(.acceptResumed, "ACCEPT_RESUMED", .node, .notice),
        row(.overloadStarted, "OVERLOAD_STARTED", .node, .warning),
        row(.overloadEnded, "OVERLOAD_ENDED", .node, .notice),
        row(.rangeRecovered, "RANGE_RECOVERED", .node, .warning),
        row(.writeTimeout, "WRITE_TIMEOUT", .disconnect, .notice),
        row(.publishRefused, "PUBLISH_REFUSED", .publish, .notice),
        row(.subscribeRefused, "SUBSCRIBE_REFUSED", .packet, .notice),
        row(.storedDropped, "STORED_DROPPED", .session, .notice),
        row(.tenantDerived, "TENANT_DERIVED", .session, .notice),
        row(.clusterConfigurationDiffers, "CLUSTER_CONFIGURATION_DIFFERS", .node, .warning),
        row(.balancerDecision, "BALANCER_DECISION", .node, .notice),
        row(.audit, "AUDIT", .node, .notice),
        row(.nodeJoined, "NODE_JOINED", .node, .notice),
        row(.nodeStopping, "NODE_STOPPING", .node, .notice),
        row(.nodeDown, "NODE_DOWN", .node, .warning),
        row(.nodeBack, "NODE_BACK", .node, .notice),
        row(.nodeDrained, "NODE_DRAINED", .node, .notice),
        row(.nodeUndrained, "NODE_UNDRAINED", .node, .notice),
        row(.nodeLeaving, "NODE_LEAVING", .node, .notice),
        row(.nodeLeft, "NODE_LEFT", .node, .notice),
        row(.nodeEvicted, "NODE_EVICTED", .node, .notice),
        row(.quorumLost, "QUORUM_LOST", .node, .error),
        row(.quorumRegained, "QUORUM_REGAINED", .node, .warning),
        row(.replicaDiverged, "REPLICA_DIVERGED", .node, .error),
        row(.replicaDamaged, "REPLICA_DAMAGED", .node, .error),
        row(.rangeUnresolved, "RANGE_UNRESOLVED", .node, .error),
        row(.queueNearlyFull, "QUEUE_NEARLY_FULL", .session, .warning),
        row(.subscriberIsolated, "SUBSCRIBER_ISOLATED", .session, .warning),
        row(.linkBroken, "LINK_BROKEN", .node, .error),
        row(.linkRestored, "LINK_RESTORED", .node, .warning),
        row(.rebalance, "REBALANCE", .node, .notice),
        row(.flappingBanned, "FLAPPING_BANNED", .session, .notice),
    ]

    package static func row(named name: String) -> EventRow? {
        rows.first { $0.name == name.uppercased() }
    }

    private static func row(
        _ kind: EventKind, _ name: String, _ group: EventGroup, _ level: EventLevel,
        isPerMessage: Bool = false
    ) -> EventRow {
        EventRow(kind: kind, name: name, group: group, level: level, isPerMessage: isPerMessage)
    }
}

extension EventKind {
    /// The name in logs, metrics and webhooks.
    public var name: String { row.name }

    package var row: EventRow { EventTable.rows[Int(rawValue)] }
}

/// A set of event kinds, with one bit per kind.
public struct EventMask: Equatable, Sendable {
    @usableFromInline var low: UInt64 = 0
    @usableFromInline var high: UInt64 = 0

    public init() {}

    /// Creates the set of all kinds with this level or higher.
    public init(atLeast level: EventLevel) {
        for row in EventTable.rows where row.level >= level { insert(row.kind) }
    }

    public static let all = EventMask(atLeast: .debug)

    public mutating func insert(_ kind: EventKind) {
        if kind.rawValue < 64 {
            low |= 1 << UInt64(kind.rawValue)
        } else {
            high |= 1 << UInt64(kind.rawValue - 64)
        }
    }

    public mutating func formUnion(_ other: EventMask) {
        low |= other.low
        high |= other.high
    }

    @inlinable
    public func contains(_ kind: EventKind) -> Bool {
        let bit = UInt64(kind.rawValue & 63)
        return (kind.rawValue < 64 ? low : high) &>> bit & 1 == 1
    }
}
