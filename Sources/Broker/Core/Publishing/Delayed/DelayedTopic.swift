import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Policy

/// A topic of the form `$delayed/SECONDS/TOPIC`, as in EMQX.
struct DelayedTopic {
    /// The longest delay. A larger number is a Unix time, at most this far from now.
    static var secondsMax: UInt64 { 42_949_669 }

    let parsed: ParsedTopic
    var topic: [UInt8] { parsed.inner }
    private let seconds: UInt64

    /// Returns nil unless the topic has a valid delay.
    init?(_ name: [UInt8], in tenant: UnsafeMutablePointer<TenantRecord>, now: WallTime) {
        guard TopicPrefix(of: name) == .delayed else { return nil }
        let syntax = TopicSyntax(tenant.pointee.name, tenant.pointee.settings, nil)
        guard let parsed = try? syntax.parse(topic: name),
            case .delayed(let seconds?) = parsed.kind,
            seconds <= Self.secondsMax
                || (Int64(seconds) - Int64(now.milliseconds / 1_000)).magnitude <= Self.secondsMax
        else { return nil }
        self.parsed = parsed
        self.seconds = seconds
    }

    /// The topic with its two length bytes.
    var prefixed: [UInt8] { [UInt8(topic.count >> 8), UInt8(topic.count & 0xFF)] + topic }

    /// `message` has the topic behind the prefix. `client` is nil for the API.
    func command(
        for message: inout Message, of client: ClientIdentity?,
        certificate: [CertificateFingerprint] = [], on node: NodeID, isClustered: Bool
    ) -> DelayCommand {
        var envelope = Array(message.record().bytes)
        if let client {
            MessageEnvelope.wrap(&envelope, of: client, certificate: certificate, on: node)
        }
        let isDate = seconds > Self.secondsMax
        let date = WallTime(milliseconds: seconds * 1_000 + RangeHost.dateErrorMax)
        let rangeTime = date.shifted(byMilliseconds: -message.wallOffset)
        // A date that has passed is due at once, in the order of its arrival.
        if isDate, rangeTime > message.publishedAt {
            return DelayCommand(
                tenant: Array(message.tenantName), topic: topic, date: date, envelope: envelope)
        }
        var delay = isDate ? 0 : seconds * 1_000
        // The message must not be early, even if an election has just set the cluster time back.
        if delay > 0, isClustered { delay += RangeClock.gain(within: delay) }
        return DelayCommand(
            tenant: Array(message.tenantName), topic: topic,
            dueAt: isDate ? rangeTime : message.publishedAt.shifted(byMilliseconds: Int64(delay)),
            delayMilliseconds: delay, envelope: envelope)
    }
}

extension EventCause {
    static let delayInvalid = EventCause(
        "write $delayed/SECONDS/TOPIC, with at most \(DelayedTopic.secondsMax) "
            + "seconds or a Unix time"
    )
    static let delayedShardFull = EventCause(
        "\(DelayedShards.messagesMax) delayed messages wait in this topic's shard; "
            + "see `apus ctl delayed`"
    )
    static let extendedTopicsOff = EventCause(
        "$delayed/, $exclusive/ and $queue/ are ordinary topics in this tenant",
        "ExtendedTopics=false"
    ).named("EXTENDED_TOPICS_OFF")
}
