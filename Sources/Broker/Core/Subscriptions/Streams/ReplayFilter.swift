import Base
import Inbox
import MQTT
import Policy

/// A topic filter that reads a stream.
///
/// ```
///   $replay/NAME/START/+/FILTER     delivers  $replay/NAME/START/POSITION/TOPIC
///   $replay/NAME/START/-/FILTER     delivers  $replay/NAME/START/-/TOPIC
///   $stream/NAME[/FILTER]           delivers  TOPIC, as EMQX does
/// ```
struct ReplayFilter {
    private static var slash: UInt8 { UInt8(ascii: "/") }
    private static var prefixLevels: Int { 4 }

    let parsed: ParsedTopic
    let name: String
    /// Nil in the form `$stream`.
    let start: String?
    /// The filter of the original topics.
    var inner: [UInt8] { parsed.inner }
    /// What precedes the position in a delivered topic, or the original topic if it shows none.
    private let prefix: [UInt8]
    let showsPosition: Bool

    /// Returns nil unless the filter is that of a replay.
    init?(_ parsed: ParsedTopic) {
        guard case .replay(let stream, let start, let showsPosition) = parsed.kind else {
            return nil
        }
        self.parsed = parsed
        name = String(decoding: stream, as: UTF8.self)
        self.start = start.map { String(decoding: $0, as: UTF8.self) }
        self.showsPosition = showsPosition
        let end = Array((showsPosition ? "/" : "/-/").utf8)
        let head = TopicPrefix.replay.bytes + stream + [Self.slash]
        prefix = start.map { head + $0 + end } ?? []
    }

    /// The topic that a reader must be allowed to subscribe to.
    var accessTopic: [UInt8] { parsed.streamTopic ?? [] }

    /// What an authorizer is asked about.
    var accessFilters: [[UInt8]] { [accessTopic, inner] }

    /// The publisher of a delivered message, which no client can have. Its last byte counts the
    /// levels before the original topic.
    var publisher: [UInt8] { [0] + accessTopic + [UInt8(start == nil ? 0 : Self.prefixLevels)] }

    /// The delivered form of a topic, with the shortest position.
    func imaginedTopic(_ topic: [UInt8]) -> [UInt8] {
        prefix + (showsPosition ? Array("0/".utf8) : []) + topic
    }

    /// The replay and the original topic of a message with such a `publisher`.
    static func origin(of message: borrowing Message) -> ParsedTopic {
        let topic = Array(message.topicName)
        let name = message.publisher.dropFirst(1 + TopicPrefix.stream.bytes.count).dropLast()
        let levels = TopicPrefix.replay.split(topic, levels: prefixLevels - 1)
        let hasPrefix = message.publisher.last != 0 && levels.count == prefixLevels
        return ParsedTopic(
            hasPrefix ? levels[prefixLevels - 1] : topic,
            .replay(stream: Array(name), start: hasPrefix ? levels[1] : nil, showsPosition: false))
    }

    /// The bytes of a message's topic that precede its original topic; 0 unless it is replayed.
    static func prefixSize(of message: borrowing Message) -> Int {
        guard QueueRole(message.publisher).publishesReplays else { return 0 }
        return message.topicName.count - origin(of: message).inner.count
    }

    /// The record that tells a gap if no message does. It has no payload, and its topic is the
    /// filter with `gap` for each wildcard.
    func notice(at now: WallTime) -> [UInt8] {
        let levels = TopicCoverage.levels(of: inner).map { level -> [UInt8] in
            let isWildcard = level.elementsEqual("+".utf8) || level.elementsEqual("#".utf8)
            return isWildcard ? Array("gap".utf8) : Array(level)
        }
        let topic = Array(levels.joined(separator: [Self.slash]).prefix(Int(UInt16.max)))
        let fields = MessageRecordFields(
            qos: .atLeastOnce, retain: false, expirySeconds: nil, publishedAt: now, publisherHash: 0
        )
        let none = [UInt8]()
        var writer = ByteWriter()
        MessageRecordEncoding(
            fields, tenantSize: 0, clientIDSize: 0, topicSize: topic.count, propertiesSize: 0,
            payloadSize: 0
        ).write(
            into: &writer, tenant: none.span.bytes, clientID: none.span.bytes,
            topic: topic.span.bytes, properties: none.span.bytes, payload: none.span.bytes)
        return writer.array
    }

    /// Points the message's topic and properties to their delivered form, which is written to
    /// `scratch`. Returns false if the topic would be too long.
    func rewrite(
        _ message: inout Message, _ item: StreamReader.Item, keyLevel: Int?, hasProperties: Bool,
        withOthers: Bool, in scratch: inout ByteWriter
    ) -> Bool {
        scratch.removeAll()
        scratch.append(bigEndian: UInt16(0))
        scratch.append(prefix)
        if showsPosition {
            item.writePosition(withOthers: withOthers, into: &scratch)
            scratch.append(Self.slash)
        }
        scratch.append(message.topicName)
        let end = scratch.count
        guard let length = UInt16(exactly: end - 2) else { return false }
        scratch.patch(bigEndian: length, at: 0)
        if hasProperties {
            scratch.append(message.forwarded)
            Self.appendProperty("stream-position", to: &scratch) {
                item.writePosition(withOthers: withOthers, into: &$0)
            }
        }
        if hasProperties, start == nil {
            let key = StreamLayout.key(of: message.topicName, level: keyLevel)
            Self.appendProperty("ts", to: &scratch) {
                $0.append(decimal: item.view.fields.wallTime.milliseconds &* 1_000)
            }
            Self.appendProperty("key", to: &scratch) { $0.append(key) }
        }
        message.topic = UnsafeRawBufferPointer(rebasing: scratch.bytes[..<end])
        message.forwarded = UnsafeRawBufferPointer(rebasing: scratch.bytes[end...])
        return true
    }

    private static func appendProperty(
        _ name: StaticString, to writer: inout ByteWriter, _ value: (inout ByteWriter) -> Void
    ) {
        writer.append(PropertyID.userProperty.rawValue)
        writer.append(bigEndian: UInt16(name.utf8CodeUnitCount))
        writer.append(UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount))
        writer.append(bigEndian: UInt16(0))
        let start = writer.count
        value(&writer)
        writer.patch(bigEndian: UInt16(writer.count - start), at: start - 2)
    }
}
