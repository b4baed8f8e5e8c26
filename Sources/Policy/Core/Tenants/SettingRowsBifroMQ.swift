/// The settings that BifroMQ also has, under the same names. Several defaults differ from
/// BifroMQ's.
let bifroMQSettingRows: [SettingRow] = [
    SettingRow(
        1, "MQTT3Enabled", .flag(\.mqtt31Enabled),
        .none, .nextPacket,
        "Accept MQTT 3.1. Disabling it disconnects those clients (reason code 0x98)."),
    SettingRow(
        2, "MQTT4Enabled", .flag(\.mqtt311Enabled),
        .none, .nextPacket,
        "Accept MQTT 3.1.1. Disabling it disconnects those clients (reason code 0x98)."),
    SettingRow(
        3, "MQTT5Enabled", .flag(\.mqtt5Enabled),
        .none, .nextPacket,
        "Accept MQTT 5.0. Disabling it disconnects those clients (reason code 0x98)."),
    SettingRow(
        4, "NoLWTWhenServerShuttingDown", .optionalFlag(\.noWillWhenServerShuttingDown),
        .none, .nextPacket,
        "What happens to wills at a graceful shutdown: `true` discards them, `false` publishes "
            + "them, and `auto` publishes only those of clients that do not reconnect."),
    SettingRow(
        5, "DebugModeEnabled", .flag(\.debugModeEnabled),
        .none, .nextPacket,
        "Emit per-message events such as PUB_ACKED, QOS1_PUSHED and DISTED."),
    SettingRow(
        6, "ForceTransient", .flag(\.forceTransient),
        .none, .nextConnect,
        "Make every session transient, so that it ends with its connection."),
    SettingRow(
        7, "ByPassPermCheckError", .flag(\.bypassPermissionCheckError),
        .none, .nextPacket,
        "Allow an action if its permission check fails with an error. If false, the action is "
            + "denied."),
    SettingRow(
        8, "PayloadFormatValidationEnabled", .flag(\.payloadFormatValidationEnabled),
        .none, .nextPacket,
        "Check that a payload marked as text is UTF-8 (reason code 0x99)."),
    SettingRow(
        9, "RetainEnabled", .flag(\.retainEnabled),
        .none, .nextPacket,
        "Allow retained messages (reason code 0x9A)."),
    SettingRow(
        10, "WildcardSubscriptionEnabled", .flag(\.wildcardSubscriptionEnabled),
        .none, .nextPacket,
        "Allow + and # in topic filters (reason code 0xA2)."),
    SettingRow(
        11, "SubscriptionIdentifierEnabled", .flag(\.subscriptionIdentifierEnabled),
        .none, .nextPacket,
        "Allow subscription identifiers (reason code 0xA1)."),
    SettingRow(
        12, "SharedSubscriptionEnabled", .flag(\.sharedSubscriptionEnabled),
        .none, .nextPacket,
        "Allow $share and $oshare (reason code 0x9E)."),
    SettingRow(
        13, "MaximumQoS", .number(\.maximumQoS, 0...2, unlimited: nil),
        .none, .nextPacket,
        "Maximum QoS of a publish or will (reason code 0x9B)."),
    SettingRow(
        14, "MaxTopicLevelLength", .number(\.topicLevelLengthMax, 1...65_535, unlimited: nil),
        .bytes, .nextPacket,
        "Maximum length of one topic level, counted in UTF-8 bytes."),
    SettingRow(
        15, "MaxTopicLevels", .number(\.topicLevelsMax, 1...65_535, unlimited: nil),
        .none, .nextPacket,
        "Maximum number of levels in a topic."),
    SettingRow(
        16, "MaxTopicLength", .number(\.topicLengthMax, 1...65_535, unlimited: nil),
        .bytes, .nextPacket,
        "Maximum length of a topic or topic filter, counted in UTF-8 bytes. A filter with a "
            + "wildcard or a share name is also limited to 65280."),
    SettingRow(
        17, "MaxTopicAlias", .number(\.topicAliasMax, 0...65_535, unlimited: nil),
        .none, .nextConnect,
        "Highest topic alias that a client may use. Also limits the aliases that the server uses "
            + "for that client."),
    SettingRow(
        18, "MaxSharedGroupMembers", .number(\.sharedGroupMembersMax, 1...Int.max, unlimited: nil),
        .none, .nextPacket,
        "Maximum members of one shared subscription group."),
    SettingRow(
        19, "MaxTopicFiltersPerInbox",
        .number(\.topicFiltersPerSessionMax, 1...Int.max, unlimited: nil),
        .none, .nextPacket,
        "Maximum subscriptions of one session."),
    SettingRow(
        20, "MsgPubPerSec", .number(\.publishesPerSecond, 0...1_000_000, unlimited: 0),
        .perSecond, .nextPacket,
        "Maximum publish rate of one connection (reason code 0x96)."),
    SettingRow(
        21, "ReceivingMaximum", .number(\.receiveMaximum, 1...65_535, unlimited: 0),
        .messages, .nextConnect,
        "Maximum in-flight QoS 1 and 2 publishes from one client. An MQTT 5 client that exceeds "
            + "it is disconnected (reason code 0x93). If unlimited, reading pauses at 200."),
    SettingRow(
        22, "InBoundBandWidth", .number(\.inboundBytesPerSecond, 0...Int.max, unlimited: 0),
        .bytesPerSecond, .nextPacket,
        "Maximum read rate of one connection. Reading is throttled."),
    SettingRow(
        23, "OutBoundBandWidth", .number(\.outboundBytesPerSecond, 0...Int.max, unlimited: 0),
        .bytesPerSecond, .nextPacket,
        "Maximum rate at which messages are written to one connection. Further messages wait in "
            + "the session's queue."),
    SettingRow(
        24, "MaxLastWillBytes", .number(\.willBytesMax, 1...262_144_000, unlimited: nil),
        .bytes, .nextConnect,
        "Maximum size of a will payload. The packet size limit also applies."),
    SettingRow(
        25, "MaxUserPayloadBytes", .number(\.packetBytesMax, 1...268_435_456, unlimited: nil),
        .bytes, .nextConnect,
        "Maximum packet size, announced in CONNACK. Also limits the body of an API publish."),
    SettingRow(
        26, "MinSendPerSec", .number(\.sendWindowMin, 1...65_535, unlimited: nil),
        .messages, .nextPacket,
        "Minimum send window (unacknowledged messages) for a client that reads slowly."),
    SettingRow(
        27, "MaxResendTimes", .number(\.resendTimesMax, 0...Int.max, unlimited: nil),
        .none, .none,
        "MQTT 5 forbids resending within a connection, so a message is resent only after a "
            + "reconnect."),
    SettingRow(
        28, "ResendTimeoutSeconds", .number(\.resendTimeoutSeconds, 1...Int.max, unlimited: nil),
        .seconds, .none,
        "See MaxResendTimes."),
    SettingRow(
        29, "MaxTopicFiltersPerSub",
        .number(\.topicFiltersPerSubscribeMax, 1...Int.max, unlimited: nil),
        .none, .nextPacket,
        "Maximum topic filters in one SUBSCRIBE or UNSUBSCRIBE.",
        conditionalDefault: "65535, or `MaxTopicFiltersPerInbox` if that is higher"),
    SettingRow(
        30, "MaxGroupFanout", .number(\.groupFanoutMax, 1...Int.max, unlimited: Int.max),
        .none, .nextPacket,
        "Maximum shared groups that receive one message."),
    SettingRow(
        31, "MaxPersistentFanout", .number(\.persistentFanoutMax, 1...Int.max, unlimited: nil),
        .none, .nextPacket,
        "Maximum persistent sessions that receive one message, not counting shared groups."),
    SettingRow(
        32, "MaxPersistentFanoutBytes",
        .number(\.persistentFanoutBytesMax, 1...Int.max, unlimited: Int.max),
        .bytes, .nextPacket,
        "Maximum total size of one message's copies for all persistent sessions that receive it."),
    SettingRow(
        33, "MaxSessionExpirySeconds",
        .optionalNumber(\.sessionExpirySecondsMax, 1...0xFFFF_FFFF),
        .seconds, .nextConnect,
        "Maximum session expiry, which is also the expiry of every persistent MQTT 3.x session. "
            + "With `auto`, an MQTT 3.x session lasts 30 days and an MQTT 5 session as long as "
            + "it requests."),
    SettingRow(
        34, "MinSessionExpirySeconds",
        .number(\.sessionExpirySecondsMin, 1...0xFFFF_FFFF, unlimited: nil),
        .seconds, .nextConnect,
        "Minimum session expiry other than 0."),
    SettingRow(
        35, "MinKeepAliveSeconds", .number(\.keepAliveSecondsMin, 1...65_534, unlimited: nil),
        .seconds, .nextConnect,
        "Minimum keep alive other than 0. A shorter one is raised, and MQTT 5 clients receive "
            + "the new value in CONNACK."),
    SettingRow(
        36, "SessionInboxSize",
        .number(\.sessionQueueMessagesMax, 1...1_000_000_000, unlimited: nil),
        .messages, .nextPacket,
        "Maximum messages queued for one session or shared group. The QoS 0 messages of an "
            + "offline session have a separate limit of the same size.",
        conditionalDefault: "no limit for a queue on disk with `isolate`, otherwise 1000000"),
    SettingRow(
        37, "QoS0DropOldest", .flag(\.qos0DropOldest),
        .none, .nextPacket,
        "When a QoS 0 queue is full, drop its oldest message instead of the newest."),
    SettingRow(
        38, "RetainMessageMatchLimit",
        .number(\.retainedMatchesMax, 0...Int(Int32.max), unlimited: Int(Int32.max)),
        .messages, .nextPacket,
        "Maximum retained messages sent per topic filter of a SUBSCRIBE."),
]
