import MQTT

/// What happens to messages for a client that does not read fast enough.
package enum SlowConsumerPolicy: UInt8, CaseIterable, Sendable {
    /// The newest message is dropped. Queued messages keep their order and their delivery
    /// guarantee.
    case dropNewest = 0
    /// The oldest queued message is dropped: the client sees the latest values.
    case dropOldest = 1
    /// The connection is closed. A persistent session keeps its queue.
    case disconnect = 2
    /// Publishers are slowed down while the subscriber is connected. If the queue of an offline
    /// subscriber is full, the message is rejected: MQTT 5 publishers get 0x97, and MQTT 3.x
    /// publishers get a PUBACK.
    case backpressure = 3
    /// Like `backpressure`, but an MQTT 3.x publisher waits until the full queue has room.
    case hold = 4
    /// Like `backpressure`, until a subscriber has delayed other subscribers for longer than its
    /// budget. It then loses messages instead. A publish is refused only if no subscriber took it.
    case isolate = 5

    /// Whether acknowledgements are delayed while a connected subscriber's queue is nearly full.
    package var slowsPublishers: Bool { self == .isolate || self == .backpressure || self == .hold }

    /// The name used in the configuration and the API.
    package var name: String {
        switch self {
        case .dropNewest: "dropNewest"
        case .dropOldest: "dropOldest"
        case .disconnect: "disconnect"
        case .backpressure: "backpressure"
        case .hold: "hold"
        case .isolate: "isolate"
        }
    }
}

/// All settings of one tenant, as plain values that a loop reads without a function call.
///
/// Immutable once published: a change creates a new value with a new epoch (see `TenantTable`).
/// Defaults are defined only here. Names, ranges and descriptions are in `SettingTable`. For
/// numbers without a natural bound, 0 means unlimited where the table says so.
///
/// The value is large. Code that runs for each connection takes it `inout`, only to avoid a copy.
@usableFromInline
package struct TenantSettings: Equatable, Sendable {
    // Features that a connection may use.
    package var mqtt31Enabled = true
    package var mqtt311Enabled = true
    package var mqtt5Enabled = true
    package var retainEnabled = true
    package var wildcardSubscriptionEnabled = true
    package var subscriptionIdentifierEnabled = true
    package var sharedSubscriptionEnabled = true
    package var mqtt3SharedSubscriptionEnabled = true
    package var payloadFormatValidationEnabled = true
    package var maximumQoS = 2

    // Session behaviour.
    /// Nil means that wills are postponed.
    package var noWillWhenServerShuttingDown: Bool?
    package var debugModeEnabled = false
    package var eventTopicsEnabled = false
    package var forceTransient = false
    package var bypassPermissionCheckError = false
    package var clientIDBoundToPrincipal = true
    /// If nil, MQTT 3.x sessions use `mqtt3SessionSeconds` and MQTT 5 sessions have no limit.
    package var sessionExpirySecondsMax: Int?
    package var sessionExpirySecondsMin = 1
    package var keepAliveSecondsMin = 1
    package var keepAliveSecondsMax = 0
    package var writeTimeoutSeconds = 120

    // Size limits on client input.
    @usableFromInline package var topicLevelLengthMax = 1_024
    @usableFromInline package var topicLevelsMax = 128
    @usableFromInline package var topicLengthMax = 1_024
    package var clientIDBytesMax = 1_024
    package var userPropertiesMax = 64
    package var willBytesMax = 262_144_000
    package var packetBytesMax = 8 * 1_024 * 1_024
    package var topicFiltersPerSubscribeMax = 65_535
    package var topicFiltersPerSessionMax = 10_000
    package var topicAliasMax = 10

    // Rates and windows of one connection.
    package var publishesPerSecond = 0
    package var inboundBytesPerSecond = 0
    package var outboundBytesPerSecond = 0
    package var receiveMaximum = 0
    package var sendWindowMin = 8
    package var sendWindowMax = 65_535
    package var resendTimesMax = 3
    package var resendTimeoutSeconds = 10

    // Fan-out.
    package var sharedGroupMembersMax = 10_000
    package var groupFanoutMax = Int.max
    package var persistentFanoutMax = Int(Int32.max)
    package var persistentFanoutBytesMax = Int.max
    package var retainedMatchesMax = Int(Int32.max)

    // Queues.
    package var sessionQueueMessagesMax = 1_000_000 { didSet { isQueueLengthSet = true } }
    package var sessionQueueBytesMax = 1 << 30 { didSet { isQueueSizeSet = true } }
    /// Whether the operator has set those limits. A queue may outgrow one that is only a default.
    package private(set) var isQueueLengthSet = false
    package private(set) var isQueueSizeSet = false
    package var cleanSessionBacklogBytes = 16 << 20
    package var slowConsumerTimeoutSeconds = 10
    package var qos0DropOldest = false
    package var queueQoS0Offline = false
    package var slowConsumerPolicy = SlowConsumerPolicy.isolate
    package var slowConsumerBudgetSeconds = 10

    // Quotas and rate limits of the whole tenant. 0 means unlimited.
    package var totalConnections = 0
    package var totalSessionMemoryBytes = 0
    package var totalConnectPerSecond = 0
    package var totalPersistentSessions = 0
    package var totalPersistentSessionSpaceBytes = 0
    package var totalTransientSubscriptions = 0
    package var totalPersistentSubscriptions = 0
    package var totalSharedSubscriptions = 0
    package var totalTransientSubscribePerSecond = 0
    package var totalPersistentSubscribePerSecond = 0
    package var totalTransientUnsubscribePerSecond = 0
    package var totalPersistentUnsubscribePerSecond = 0
    package var totalInboundBytesPerSecond = 0
    package var totalTransientFanOutBytesPerSecond = 0
    package var totalPersistentFanOutBytesPerSecond = 0
    package var totalRetainTopics = 0
    package var totalRetainMessageSpaceBytes = 0
    package var totalRetainedMessagesPerSecond = 0
    package var totalRetainedBytesPerSecond = 0
    package var totalRetainMatchPerSecond = 0
    package var totalRetainMatchBytesPerSecond = 0
    package var totalStoredRecordBytes = 256 << 20
    package var totalStreamBytes = 0

    // Bans for flapping. 0 disconnects means off.
    package var flappingDisconnects = 0
    package var flappingWindowSeconds = 60
    package var flappingBanSeconds = 300

    // Features for backends. Copying the texts updates a reference count only if they are set.
    package var stamps: PropertyStamps = []
    package var extendedTopics = false
    package var namesQueues = false
    package var refusesWhenQueuesFull = true
    package var responseInformation = ""
    package var autoSubscribe = ""
    package var mountPoints = ""
    package var topicMetrics = ""

    // Declared last because they are large and rarely read.
    package var essentialSubscribers = EssentialSubscribers()
    package var clusterWideGroups = GroupNames.all

    package init() {}

    /// The built-in defaults.
    package static let standard = TenantSettings()

    /// Conflicts between settings, which the validation of a single row cannot detect.
    package var contradictions: [String] {
        var found: [String] = []
        if let sessionExpirySecondsMax, sessionExpirySecondsMin > sessionExpirySecondsMax {
            found.append(
                "MinSessionExpirySeconds (\(sessionExpirySecondsMin)) is above "
                    + "MaxSessionExpirySeconds (\(sessionExpirySecondsMax))")
        }
        if keepAliveSecondsMax != 0, keepAliveSecondsMin > keepAliveSecondsMax {
            found.append(
                "MinKeepAliveSeconds (\(keepAliveSecondsMin)) is above "
                    + "MaxKeepAliveSeconds (\(keepAliveSecondsMax))")
        }
        if sendWindowMin > sendWindowMax {
            found.append(
                "MinSendPerSec (\(sendWindowMin)) is above MaxSendWindow (\(sendWindowMax))")
        }
        return found
    }
}

extension TenantSettings {
    var queuePrefix: String {
        get { namesQueues ? "named" : "shared" }
        set { namesQueues = newValue == "named" }
    }

    /// The longest session expiry that an MQTT 5 client gets; `UInt32.max` never expires.
    package var mqtt5SessionSecondsMax: UInt32 { UInt32(clamping: sessionExpirySecondsMax ?? .max) }

    /// The expiry of a persistent MQTT 3.x session, which cannot request one. 30 days by default.
    package var mqtt3SessionSeconds: UInt32 {
        UInt32(clamping: sessionExpirySecondsMax ?? max(30 * 86_400, sessionExpirySecondsMin))
    }

    /// Returns the effective keep alive for a client that requests `seconds`. 0 means no keep
    /// alive.
    package func keepAlive(requested seconds: UInt16) -> UInt16 {
        let most = UInt16(clamping: keepAliveSecondsMax)
        if seconds == 0 { return most }
        let raised = max(seconds, UInt16(clamping: keepAliveSecondsMin))
        return most == 0 ? raised : min(raised, most)
    }

    /// The limits of topic names and filters.
    @inlinable @inline(__always)
    package var topicLimits: TopicLimits {
        TopicLimits(
            lengthMax: topicLengthMax, levelLengthMax: topicLevelLengthMax,
            levelsMax: topicLevelsMax)
    }
}
