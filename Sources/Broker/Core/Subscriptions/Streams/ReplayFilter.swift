import Base
import Inbox
import MQTT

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

    let name: String
    /// Nil in the form `$stream`.
    let start: String?
    /// The filter of the original topics.
    let inner: [UInt8]
    /// What precedes the position in a delivered topic, or the original topic if it shows none.
    private let prefix: [UInt8]
    private let showsPosition: Bool

    static func hasPrefix(_ filter: some Collection<UInt8>) -> Bool {
        filter.first == UInt8(ascii: "$")
            && (filter.starts(with: "$replay/".utf8) || filter.starts(with: "$stream/".utf8))
    }

    init?(_ filter: [UInt8]) {
        let isEMQX = filter.starts(with: "$stream/".utf8)
        let levels = filter.split(
            separator: Self.slash, maxSplits: isEMQX ? 2 : Self.prefixLevels,
            omittingEmptySubsequences: false)
        guard Self.hasPrefix(filter), isEMQX || levels.count > Self.prefixLevels else { return nil }
        name = String(decoding: levels[1], as: UTF8.self)
        inner = levels.count == 2 ? Array("#".utf8) : Array(levels[levels.count - 1])
        start = isEMQX ? nil : String(decoding: levels[2], as: UTF8.self)
        showsPosition = !isEMQX && levels[3].elementsEqual("+".utf8)
        guard isEMQX || showsPosition || levels[3].elementsEqual("-".utf8), !inner.isEmpty,
            !SharedName.hasPrefix(inner)
        else { return nil }
        prefix = isEMQX ? [] : Array(filter[..<levels[showsPosition ? 3 : 4].startIndex])
    }

    /// The topic that a reader must be allowed to subscribe to.
    var accessTopic: [UInt8] { Array("$stream/\(name)".utf8) }

    /// The publisher of a delivered message, which no client can have. Its last byte counts the
    /// levels before the original topic.
    var publisher: [UInt8] { [0] + accessTopic + [UInt8(start == nil ? 0 : Self.prefixLevels)] }

    /// The topics that decide whether a client may get a message with such a `publisher`.
    static func accessTopics(of message: borrowing Message) -> [UnsafeRawBufferPointer] {
        var topic = message.topicName[...]
        for _ in 0..<(message.publisher.last ?? 0) {
            topic = topic.drop { $0 != slash }.dropFirst()
        }
        return [message.publisher.dropFirst().dropLast(), topic].map {
            UnsafeRawBufferPointer(rebasing: $0)
        }
    }

    /// Points the message's topic and properties to their delivered form, which is written to
    /// `scratch`. Returns false if the topic would be too long.
    func rewrite(
        _ message: inout Message, _ item: StreamReader.Item, keyLevel: Int?, hasProperties: Bool,
        in scratch: inout ByteWriter
    ) -> Bool {
        scratch.removeAll()
        scratch.append(bigEndian: UInt16(0))
        scratch.append(prefix)
        if showsPosition {
            item.writePosition(into: &scratch)
            scratch.append(Self.slash)
        }
        scratch.append(message.topicName)
        let end = scratch.count
        guard let length = UInt16(exactly: end - 2) else { return false }
        scratch.patch(bigEndian: length, at: 0)
        if hasProperties {
            scratch.append(message.forwarded)
            Self.appendProperty("stream-position", to: &scratch, item.writePosition)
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
