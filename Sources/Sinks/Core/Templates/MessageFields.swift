import Base
import MQTT

/// A part of a message that a template or a condition can name.
enum MessageField: Equatable, Sendable {
    /// One step into a JSON document.
    enum Step: Equatable {
        case member([UInt8])
        case item(Int)
    }

    case topic, clientID, id, qos, retain, key, contentType, responseTopic
    case time, timeSeconds, timeMilliseconds, timeNanoseconds
    case payload, payloadBase64
    /// Counted from 0.
    case level(Int)
    case levels(from: Int)
    case userProperty([UInt8])
    case json([Step])

    static let named: KeyValuePairs<String, MessageField> = [
        "topic": .topic, "payload": .payload, "payloadBase64": .payloadBase64,
        "clientID": .clientID, "id": .id, "time": .time, "timeSeconds": .timeSeconds,
        "timeMilliseconds": .timeMilliseconds, "timeNanoseconds": .timeNanoseconds, "qos": .qos,
        "retain": .retain, "contentType": .contentType, "responseTopic": .responseTopic,
        "key": .key,
    ]
}

/// Looks up the fields of one message. It validates the payload as JSON at most once.
package struct MessageFields {
    let message: SinkMessage
    /// Nil if the payload is not JSON.
    private(set) lazy var document = FieldValue(json: message.payload[...])

    package init(_ message: SinkMessage) { self.message = message }

    /// Nil if the message has no such field.
    mutating func value(of field: MessageField) -> FieldValue? {
        switch field {
        case .topic: FieldValue(.text, message.topic)
        case .clientID: FieldValue(.text, message.clientID)
        case .id: FieldValue(.text, ByteWriter.collect(message.id.write))
        case .qos: Self.number(UInt64(message.qos.rawValue))
        case .retain: message.retain ? .yes : .no
        case .key: message.key.map { FieldValue(.opaque, $0) }
        case .contentType: Self.text(message.property(.contentType))
        case .responseTopic: Self.text(message.property(.responseTopic))
        case .time: FieldValue(.text, ByteWriter.collect { $0.append(utc: message.time) })
        case .timeSeconds: Self.number(message.time.milliseconds / 1_000)
        case .timeMilliseconds: Self.number(message.time.milliseconds)
        // A time series database keeps one point for each time. The sequence number keeps the
        // messages of one millisecond apart, and is the same in every copy.
        case .timeNanoseconds:
            Self.number(message.time.milliseconds &* 1_000_000 &+ message.id.sequence % 1_000_000)
        case .payload: FieldValue(.opaque, message.payload)
        case .payloadBase64: FieldValue(.text, Base64.encode(message.payload))
        case .level(let index): Self.text(levels(from: index)?.prefix { $0.scalar != "/" })
        case .levels(let index): Self.text(levels(from: index))
        case .userProperty(let name): Self.text(message.property(.userProperty, named: name))
        case .json(let path): path.reduce(document, Self.follow)
        }
    }

    private func levels(from index: Int) -> ArraySlice<UInt8>? {
        var rest = message.topic[...]
        for _ in 0..<index {
            guard let slash = rest.firstIndex(of: UInt8(ascii: "/")) else { return nil }
            rest = rest[(slash + 1)...]
        }
        return rest
    }

    private static func follow(_ value: FieldValue?, _ step: MessageField.Step) -> FieldValue? {
        switch step {
        case .member(let name): value?.member(name)
        case .item(let index): value?.item(index)
        }
    }

    private static func text(_ bytes: ArraySlice<UInt8>?) -> FieldValue? {
        bytes.map { FieldValue(.text, $0) }
    }

    private static func number(_ value: UInt64) -> FieldValue {
        FieldValue(.number, ByteWriter.collect { $0.append(decimal: value) })
    }
}
