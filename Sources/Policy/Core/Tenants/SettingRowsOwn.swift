/// The settings that are specific to Apus, and the tenant quotas and rate limits, which are named
/// as in `ResourceType`.
let apusSettingRows: [SettingRow] = [
    SettingRow(
        101, "SlowConsumerPolicy", .policy(\.slowConsumerPolicy),
        .none, .nextPacket,
        "What happens when a queue fills up. `isolate` slows its publishers down as long as that "
            + "harms no other subscriber. `backpressure` always slows them while the subscriber "
            + "is connected, and refuses messages (0x97) for the full queue of an offline "
            + "subscriber. `hold` also makes MQTT 3.x publishers wait for such a queue. "
            + "See Docs/Build/GUARANTEES.md."),
    SettingRow(
        152, "SlowConsumerBudgetSeconds",
        .number(\.slowConsumerBudgetSeconds, 0...300, unlimited: nil),
        .seconds, .nextPacket,
        "With `isolate`: how long in five minutes a subscriber may keep messages from other "
            + "subscribers. Beyond that it loses messages instead."),
    SettingRow(
        153, "EssentialSubscribers",
        .text(
            \.essentialSubscribers.text,
            valid: "comma-separated client:ID, user:NAME or group:NAME (at most "
                + "\(EssentialSubscribers.bytesMax) bytes); a final * matches any ending"
        ) { EssentialSubscribers($0)?.text },
        .none, .nextPacket,
        "With `isolate`: the clients, users and shared groups that must not lose a message. Their "
            + "publishers wait or are refused."),
    SettingRow(
        150, "SlowConsumerTimeoutSeconds",
        .number(\.slowConsumerTimeoutSeconds, 1...3_600, unlimited: nil),
        .seconds, .nextPacket,
        "How long a subscriber may delay a publisher's acknowledgement before it is disconnected "
            + "(reason code 0x97)."),
    SettingRow(
        151, "CleanSessionBacklogBytes",
        .number(\.cleanSessionBacklogBytes, 1_024...Int.max, unlimited: nil),
        .bytes, .nextPacket,
        "Size of a clean session's in-memory queue at which its publishers are slowed down."),
    SettingRow(
        102, "SessionQueueBytes", .number(\.sessionQueueBytesMax, 1_024...Int.max, unlimited: nil),
        .bytes, .nextPacket,
        "Maximum bytes queued for one session or shared group.",
        conditionalDefault: "its share of the disk for a queue on disk with `isolate`, otherwise "
            + "1GiB"),
    SettingRow(
        103, "QueueQoS0Offline", .flag(\.queueQoS0Offline),
        .none, .nextPacket,
        "Queue QoS 0 messages for persistent sessions that are offline."),
    SettingRow(
        104, "ClientIdBoundToPrincipal", .flag(\.clientIDBoundToPrincipal),
        .none, .nextConnect,
        "Refuse a client ID that belongs to another user's session (reason code 0x85; MQTT 3.x: "
            + "0x02)."),
    SettingRow(
        105, "MQTT3SharedSubscriptionEnabled", .flag(\.mqtt3SharedSubscriptionEnabled),
        .none, .nextPacket,
        "Allow $share and $oshare for MQTT 3.1 and 3.1.1 clients."),
    SettingRow(
        106, "MaxSendWindow", .number(\.sendWindowMax, 1...65_535, unlimited: nil),
        .messages, .nextPacket,
        "Maximum unacknowledged QoS 1 and 2 messages sent to one client. The client's Receive "
            + "Maximum also applies."),
    SettingRow(
        107, "MaxClientIdBytes", .number(\.clientIDBytesMax, 23...65_000, unlimited: nil),
        .bytes, .nextConnect,
        "Maximum length of a client ID (reason code 0x85; MQTT 3.x: 0x02)."),
    SettingRow(
        108, "MaxUserProperties", .number(\.userPropertiesMax, 0...65_535, unlimited: nil),
        .none, .nextPacket,
        "Maximum user properties in one packet."),
    SettingRow(
        109, "TotalConnections", .number(\.totalConnections, 0...Int.max, unlimited: 0),
        .none, .nextConnect,
        "Maximum connections of the tenant per node."),
    SettingRow(
        110, "TotalSessionMemoryBytes",
        .number(\.totalSessionMemoryBytes, 0...Int.max, unlimited: 0),
        .bytes, .nextConnect,
        "Maximum memory of the tenant's connected sessions per node."),
    SettingRow(
        111, "TotalConnectPerSecond", .number(\.totalConnectPerSecond, 0...Int.max, unlimited: 0),
        .perSecond, .nextConnect,
        "Maximum CONNECT rate of the tenant per node."),
    SettingRow(
        112, "TotalPersistentSessions",
        .number(\.totalPersistentSessions, 0...Int.max, unlimited: 0),
        .none, .nextConnect,
        "Maximum persistent sessions of the tenant."),
    SettingRow(
        113, "TotalPersistentSessionSpaceBytes",
        .number(\.totalPersistentSessionSpaceBytes, 0...Int.max, unlimited: 0),
        .bytes, .nextPacket,
        "Maximum storage used by the tenant's persistent sessions and shared groups. Near it, the "
            + "largest queues refuse messages first. At it, new persistent sessions are refused."),
    SettingRow(
        114, "TotalTransientSubscriptions",
        .number(\.totalTransientSubscriptions, 0...Int.max, unlimited: 0),
        .none, .nextPacket,
        "Maximum subscriptions of transient sessions, which end with their connection."),
    SettingRow(
        115, "TotalPersistentSubscriptions",
        .number(\.totalPersistentSubscriptions, 0...Int.max, unlimited: 0),
        .none, .nextPacket,
        "Maximum subscriptions of persistent sessions."),
    SettingRow(
        116, "TotalSharedSubscriptions",
        .number(\.totalSharedSubscriptions, 0...Int.max, unlimited: 0),
        .none, .nextPacket,
        "Maximum shared subscriptions."),
    SettingRow(
        117, "TotalTransientSubscribePerSecond",
        .number(\.totalTransientSubscribePerSecond, 0...Int.max, unlimited: 0),
        .perSecond, .nextPacket,
        "Maximum topic filters subscribed per second by transient sessions."),
    SettingRow(
        118, "TotalPersistentSubscribePerSecond",
        .number(\.totalPersistentSubscribePerSecond, 0...Int.max, unlimited: 0),
        .perSecond, .nextPacket,
        "Maximum topic filters subscribed per second by persistent sessions."),
    SettingRow(
        119, "TotalTransientUnsubscribePerSecond",
        .number(\.totalTransientUnsubscribePerSecond, 0...Int.max, unlimited: 0),
        .perSecond, .nextPacket,
        "Maximum topic filters unsubscribed per second by transient sessions."),
    SettingRow(
        120, "TotalPersistentUnsubscribePerSecond",
        .number(\.totalPersistentUnsubscribePerSecond, 0...Int.max, unlimited: 0),
        .perSecond, .nextPacket,
        "Maximum topic filters unsubscribed per second by persistent sessions."),
    SettingRow(
        121, "TotalInboundBytesPerSecond",
        .number(\.totalInboundBytesPerSecond, 0...Int.max, unlimited: 0),
        .bytesPerSecond, .nextPacket,
        "Maximum read rate for all of the tenant's clients on a node. Reading is throttled, and "
            + "a client that is throttled for 5 s is disconnected (reason code 0x96)."),
    SettingRow(
        122, "TotalTransientFanOutBytesPerSeconds",
        .number(\.totalTransientFanOutBytesPerSecond, 0...Int.max, unlimited: 0),
        .bytesPerSecond, .nextPacket,
        "Maximum delivery rate to transient sessions."),
    SettingRow(
        123, "TotalPersistentFanOutBytesPerSeconds",
        .number(\.totalPersistentFanOutBytesPerSecond, 0...Int.max, unlimited: 0),
        .bytesPerSecond, .nextPacket,
        "Maximum delivery rate to persistent sessions."),
    SettingRow(
        124, "TotalRetainTopics", .number(\.totalRetainTopics, 0...Int.max, unlimited: 0),
        .none, .nextPacket,
        "Maximum topics with a retained message (reason code 0x97)."),
    SettingRow(
        125, "TotalRetainMessageSpaceBytes",
        .number(\.totalRetainMessageSpaceBytes, 0...Int.max, unlimited: 0),
        .bytes, .nextPacket,
        "Maximum storage used by retained messages (reason code 0x97)."),
    SettingRow(
        126, "TotalRetainedMessagesPerSeconds",
        .number(\.totalRetainedMessagesPerSecond, 0...Int.max, unlimited: 0),
        .perSecond, .nextPacket,
        "Maximum retained messages stored per second."),
    SettingRow(
        127, "TotalRetainedBytesPerSecond",
        .number(\.totalRetainedBytesPerSecond, 0...Int.max, unlimited: 0),
        .bytesPerSecond, .nextPacket,
        "Maximum bytes of retained messages stored per second."),
    SettingRow(
        128, "TotalRetainMatchPerSeconds",
        .number(\.totalRetainMatchPerSecond, 0...Int.max, unlimited: 0),
        .perSecond, .nextPacket,
        "Maximum retained messages read per second for SUBSCRIBE."),
    SettingRow(
        129, "TotalRetainMatchBytesPerSecond",
        .number(\.totalRetainMatchBytesPerSecond, 0...Int.max, unlimited: 0),
        .bytesPerSecond, .nextPacket,
        "Maximum bytes of retained messages read per second for SUBSCRIBE."),
    SettingRow(
        180, "TotalStoredRecordBytes", .number(\.totalStoredRecordBytes, 0...Int.max, unlimited: 0),
        .bytes, .nextPacket,
        "Maximum memory of the tenant's stored users, rules, bans and API keys. The API refuses "
            + "more with status 429. See Docs/Reference/LIMITS.md."),
    SettingRow(
        181, "TotalStreamBytes", .number(\.totalStreamBytes, 0...Int.max, unlimited: 0), .bytes,
        .nextPacket,
        "Maximum sum of `keep.bytes` of the tenant's streams. The API refuses more with status 429."
    ),
    SettingRow(
        130, "ClusterWideSharedGroups",
        .text(
            \.clusterWideGroups.text,
            valid: "comma-separated names (at most \(GroupNames.bytesMax) bytes), or * for all"
        ) { GroupNames($0)?.text },
        .none, .nextPacket,
        "$share groups whose messages are spread evenly over the members on all nodes. Other "
            + "groups prefer members on the publisher's node."),
    SettingRow(
        140, "MaxKeepAliveSeconds", .number(\.keepAliveSecondsMax, 1...65_535, unlimited: 0),
        .seconds, .nextConnect,
        "Maximum keep alive, which also replaces a keep alive of 0. MQTT 5 clients receive it in "
            + "CONNACK. MQTT 3.x clients cannot be informed, and are disconnected if they are "
            + "idle for longer."),
    SettingRow(
        160, "EventTopicsEnabled", .flag(\.eventTopicsEnabled),
        .none, .nextPacket,
        "Publish the tenant's events, such as connections and disconnections, below "
            + "`$SYS/events/`. See Docs/Build/EVENTS.md."),
    SettingRow(
        141, "WriteTimeoutSeconds", .number(\.writeTimeoutSeconds, 1...86_400, unlimited: 0),
        .seconds, .nextPacket,
        "How long a client may stop reading its socket before it is disconnected."),
    SettingRow(
        190, "FlappingDisconnects", .number(\.flappingDisconnects, 2...10_000, unlimited: 0),
        .none, .nextPacket,
        "Ban a client that disconnects this often within `FlappingWindowSeconds`, on whichever "
            + "nodes. Disconnects that the broker causes do not count."),
    SettingRow(
        191, "FlappingWindowSeconds", .number(\.flappingWindowSeconds, 1...3_600, unlimited: nil),
        .seconds, .nextPacket,
        "How long a client's disconnects are counted, from the first one."),
    SettingRow(
        192, "FlappingBanSeconds", .number(\.flappingBanSeconds, 1...604_800, unlimited: nil),
        .seconds, .nextPacket,
        "How long a flapping client is banned (reason code 0x8A; MQTT 3.x: 0x05)."),
]
