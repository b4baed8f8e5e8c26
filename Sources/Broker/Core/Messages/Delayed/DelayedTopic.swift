import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// A topic of the form `$delayed/SECONDS/TOPIC`, as in EMQX.
struct DelayedTopic {
    /// The longest delay. A larger number is a Unix time, at most this far from now.
    static var secondsMax: UInt64 { 42_949_669 }

    let topic: [UInt8]
    private let seconds: UInt64

    static func hasPrefix(_ name: some Collection<UInt8>) -> Bool {
        name.starts(with: "$delayed/".utf8)
    }

    init?(_ name: some Collection<UInt8>, now: WallTime) {
        let parts = name.split(
            separator: UInt8(ascii: "/"), maxSplits: 2, omittingEmptySubsequences: false)
        guard Self.hasPrefix(name), parts.count == 3, !parts[2].isEmpty, !Self.hasPrefix(parts[2]),
            parts[1].allSatisfy({ $0 &- 0x30 < 10 }),
            let seconds = Int64(String(decoding: parts[1], as: UTF8.self)),
            seconds <= Self.secondsMax
                || (seconds - Int64(now.milliseconds / 1_000)).magnitude <= Self.secondsMax
        else { return nil }
        topic = Array(parts[2])
        self.seconds = UInt64(seconds)
    }

    /// The topic with its two length bytes.
    var prefixed: [UInt8] { [UInt8(topic.count >> 8), UInt8(topic.count & 0xFF)] + topic }

    /// `message` has the topic behind the prefix. `client` is nil for the API.
    func command(for message: inout Message, of client: ClientIdentity?, on node: NodeID)
        -> DelayCommand
    {
        var envelope = Array(message.record().bytes)
        if let client { MessageEnvelope.wrap(&envelope, of: client, on: node) }
        let isDate = seconds > Self.secondsMax
        // The offset of the wall time is known only to within `TurnClock.offsetMin`.
        let date = WallTime(milliseconds: seconds * 1_000 + TurnClock.offsetMin).shifted(
            byMilliseconds: -message.wallOffset)
        return DelayCommand(
            tenant: Array(message.tenantName), topic: topic,
            dueAt: isDate ? date : message.publishedAt.advanced(bySeconds: seconds),
            delayMilliseconds: isDate ? 0 : seconds * 1_000, envelope: envelope)
    }
}

extension EventCause {
    static let delayInvalid = EventCause(
        "write $delayed/SECONDS/TOPIC, with at most \(DelayedTopic.secondsMax) "
            + "seconds or a Unix time"
    )
    static let delayNotFinalized = EventCause("delayed messages need `apus ctl cluster finalize`")
    static let delayedShardFull = EventCause(
        "\(DelayedShards.messagesMax) delayed messages wait in this topic's shard; "
            + "see `apus ctl delayed`"
    )
    static let extendedTopicsOff = EventCause(
        "$delayed/, $exclusive/ and $queue/ are ordinary topics in this tenant",
        "ExtendedTopics=false"
    ).named("EXTENDED_TOPICS_OFF")
}
