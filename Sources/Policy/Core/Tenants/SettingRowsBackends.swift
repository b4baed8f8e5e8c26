import Base
import MQTT

/// The settings of the features in Docs/Build/BACKENDS.md.
let backendSettingRows: [SettingRow] = [
    SettingRow(
        200, "StampProperties",
        .text(\.stamps.text, valid: "a comma-separated list of user, clientID and time") {
            PropertyStamps(text: $0)?.text
        },
        .none, .nextPacket,
        "Adds the user properties `apus-user`, `apus-client` and `apus-time` to each message, and "
            + "removes those that its publisher has set."),
    SettingRow(
        201, "ResponseInformation",
        .text(\.responseInformation, valid: "a topic, in which %c is the client ID and %u the user")
        { text in
            let isTopic = ClientTopicTemplate(text).sample?.withRawSpan {
                TextScan.check($0, ByteRange(whole: $0), .topicName) == .valid
            }
            return text.isEmpty || isTopic == true ? text : nil
        },
        .none, .nextConnect,
        "Sent in CONNACK to MQTT 5 clients that request it. It grants no access."),
    SettingRow(
        202, "ExtendedTopics", .flag(\.extendedTopics), .none, .nextPacket,
        "Turns on `$delayed/`, `$exclusive/` and `$queue/`. Otherwise they are ordinary topics."),
    SettingRow(
        203, "QueuePrefix",
        .text(\.queuePrefix, valid: "shared or named") {
            ["shared", "named"].contains($0) ? $0 : nil
        },
        .none, .nextPacket,
        "With `shared`, `$queue/FILTER` is a shared subscription, as in EMQX 5. With `named`, "
            + "`$queue/NAME` joins a declared group, as in EMQX 6."),
    SettingRow(
        204, "AutoSubscribe",
        .text(
            \.autoSubscribe,
            valid: "up to \(AutoSubscription.countMax) comma-separated filters with %c and %u, "
                + "each optionally followed by qos=N, nl=1, rap=1 or rh=2"
        ) { AutoSubscription.list($0) == nil ? nil : $0 },
        .none, .nextConnect, "The subscriptions that every client gets when it connects."),
    // Stored tenants may have a value for row 205, so that number must not be used again.
    SettingRow(
        206, "RefuseWhenQueuesFull", .flag(\.refusesWhenQueuesFull), .none, .nextPacket,
        "With the policy `isolate`, refuse a publish (0x97) if the queues of all its subscribers "
            + "are full. If false, it is acknowledged unless one of them is essential."),
    SettingRow(
        207, "MountPoints",
        .text(
            \.mountPoints,
            valid: "up to \(MountRule.countMax) comma-separated prefixes that end in / and may "
                + "have %c and %u, each optionally followed by user=NAME or listener=NAME"
        ) { MountRule.list($0) == nil ? nil : $0 },
        .none, .nextConnect,
        "The first entry that applies to a client is the prefix of all its topics."),
    SettingRow(
        208, "TopicMetrics",
        .text(
            \.topicMetrics,
            valid: "up to \(TopicMetric.countMax) comma-separated pairs NAME=FILTER, with "
                + "different names of letters, digits, '-', '_' and '.'"
        ) { TopicMetric.list($0) == nil ? nil : $0 },
        .none, .nextPacket, "The topic filters whose messages and bytes /metrics counts."),
]
