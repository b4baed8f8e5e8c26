import Base
import EventLoops
import MQTT
import Sinks

/// Reads the retained messages of another broker, with a clean session. Its calls block.
///
/// MQTT does not mark the last retained message, and a broker may drop some silently. The reader
/// therefore takes silence as the end, and reads twice: with the highest QoS, which shows each
/// message's own, and with QoS 0, to which other limits apply. It then asks singly for the topics
/// that the first pass missed. Only a count can show that the result is complete.
package struct RetainedReader {
    /// The most memory for messages, and what each costs besides its bytes.
    private static let bytesMax = 4 << 30
    private static let overheadBytes = 512
    /// Below the queue limits that brokers have by default.
    private static let topicsPerRound = 100
    private static let countTopic = Array("$SYS/broker/retained messages/count".utf8)
    private static let uptimeTopic = Array("$SYS/broker/uptime".utf8)
    private static let versionTopic = Array("$SYS/broker/version".utf8)
    /// Only counters are needed from `$SYS`, and 64 bits have at most this many digits.
    private static let counterDigitsMax = 20

    private let login: RemoteLogin
    private let quiet: Duration
    private var messages: [[UInt8]: SinkMessage] = [:]
    private var bytes = 0

    /// `quiet` is the silence after which a pass ends.
    package init(_ login: RemoteLogin, quiet: Duration) {
        self.login = login
        self.quiet = quiet
    }

    /// Returns the messages in the order of their topics, without those below `$SYS`.
    package mutating func read(_ filters: [[UInt8]]) throws(ConnectorFailure) -> [SinkMessage] {
        for filter in filters where !Self.isFilter(filter) {
            throw ConnectorFailure(
                .configuration, "'\(String(decoding: filter, as: UTF8.self))' is not a topic filter"
            )
        }
        var missed = Set<[UInt8]>()
        for filter in filters {
            for qos in [QoS.exactlyOnce, .atMostOnce] {
                let subscriber = try RemoteSubscriber(login)
                try subscriber.subscribe(filter, qos)
                while let batch = try subscriber.retained(within: quiet) {
                    for message in batch where messages[message.topic]?.payload != message.payload {
                        if try keep(message), qos == .atMostOnce { missed.insert(message.topic) }
                    }
                }
            }
        }
        let topics = Array(missed)
        for start in stride(from: 0, to: topics.count, by: Self.topicsPerRound) {
            try readAgain(Set(topics[start...].prefix(Self.topicsPerRound)))
        }
        return messages.values.sorted { $0.topic.lexicographicallyPrecedes($1.topic) }
    }

    /// As a member of a shared group, the reader would take messages from the other members.
    private static func isFilter(_ filter: [UInt8]) -> Bool {
        let parsed = filter.withRawSpan {
            try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)
        }
        return parsed.map { $0.share == .none } ?? false
    }

    /// A message that does not arrive again has been deleted.
    private mutating func readAgain(_ topics: Set<[UInt8]>) throws(ConnectorFailure) {
        let subscriber = try RemoteSubscriber(login)
        for topic in topics { try subscriber.subscribe(topic, .exactlyOnce) }
        var left = topics
        while !left.isEmpty, let batch = try subscriber.retained(within: quiet) {
            for message in batch where left.remove(message.topic) != nil { _ = try keep(message) }
        }
        for topic in left { messages[topic] = nil }
    }

    private mutating func keep(_ message: SinkMessage) throws(ConnectorFailure) -> Bool {
        guard !message.payload.isEmpty, !ReservedTopics.contains(message.topic) else {
            return false
        }
        messages[message.topic] = message
        bytes +=
            message.topic.count + message.payload.count + message.properties.count
            + Self.overheadBytes
        guard bytes <= Self.bytesMax else {
            throw ConnectorFailure(
                .configuration,
                "the messages exceed \(Self.bytesMax >> 30) GiB; copy one filter at a time")
        }
        return true
    }

    /// The number of retained messages that the broker reports, or nil if it reports none. It
    /// updates that number at intervals, so this waits for up to `patience` while it differs.
    package func reportedCount(patience: Duration) -> Int? {
        let end = Deadline.now + patience
        var count: Int?
        var earlier: [[UInt8]: String] = [:]
        var isMosquitto = false
        repeat {
            guard let values = try? statistics(until: end + login.timeout) else { break }
            defer { earlier = values }
            if values[Self.versionTopic]?.hasPrefix("mosquitto") == true { isMosquitto = true }
            let reported = values[Self.countTopic].flatMap { UInt32($0) }.map(Int.init)
            guard isMosquitto else {
                count = reported
                if count == nil { break }
                continue
            }
            // mosquitto also counts its own topics, which expire and return. Their number is
            // known only if they were the same before and after an update of the statistics.
            if let reported, Set(values.keys) == Set(earlier.keys),
                values[Self.uptimeTopic] != earlier[Self.uptimeTopic]
            {
                return max(reported - values.count, 0)
            }
        } while count != messages.count && Deadline.now < end
        return count
    }

    /// The retained topics below `$SYS`, with the starts of their payloads.
    private func statistics(until end: Instant) throws(ConnectorFailure) -> [[UInt8]: String] {
        let subscriber = try RemoteSubscriber(login)
        try subscriber.subscribe(Array("$SYS/#".utf8), .atMostOnce)
        var values: [[UInt8]: String] = [:]
        while Deadline.now < end, let batch = try subscriber.retained(within: quiet) {
            for message in batch {
                values[message.topic] = String(
                    decoding: message.payload.prefix(Self.counterDigitsMax), as: UTF8.self)
            }
        }
        return values
    }
}
