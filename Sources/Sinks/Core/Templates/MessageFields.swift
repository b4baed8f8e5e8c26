import Base
import MQTT
import Policy

/// A part of a message that a template or a condition can name.
enum MessageField: Hashable, Sendable {
    /// One step into a JSON document.
    enum Step: Hashable {
        case member([UInt8])
        case item(Int)
    }

    case tenant, topic, clientID, id, qos, retain, key, contentType, responseTopic
    case time, timeSeconds, timeMilliseconds, timeNanoseconds
    case payload, payloadBase64
    /// Counted from 0.
    case level(Int)
    case levels(from: Int)
    case userProperty([UInt8])
    case json([Step])
    /// A part of the payload, decoded by `SparkplugPayload`.
    case sparkplug([Step])
    /// A part of the current element of `forEach`, and its position from 0.
    case item([Step])
    case index

    static let named: KeyValuePairs<String, MessageField> = [
        "topic": .topic, "payload": .payload, "payloadBase64": .payloadBase64,
        "clientID": .clientID, "id": .id, "time": .time, "timeSeconds": .timeSeconds,
        "timeMilliseconds": .timeMilliseconds, "timeNanoseconds": .timeNanoseconds, "qos": .qos,
        "retain": .retain, "contentType": .contentType, "responseTopic": .responseTopic,
        "key": .key, "tenant": .tenant,
    ]

    /// Whether the value is a topic or the end of one, and so may have several levels.
    var isTopic: Bool {
        if case .levels = self { return true }
        return [.topic, .responseTopic, .key].contains(self)
    }
}

/// Looks up the fields of one message. It validates the payload as JSON at most once.
package struct MessageFields {
    /// Bounds the rows that one message can become.
    static let itemsMax = 10_000
    /// The bytes that the functions and rows of one message may read and write.
    private static let budget = 128 << 20
    /// Keeps the rows of consecutive messages apart. It is prime, so that its multiples reach every
    /// nanosecond of a millisecond before they repeat.
    private static let serialsPerMessage: UInt64 = 1_009

    let message: SinkMessage
    /// Whether the result has something of the payload, or a value that stands in for it.
    var hasContent = false
    /// The format that a field needs and the payload does not have.
    private var missingFormat: String?
    private var found: [MessageField: FieldValue?] = [:]
    private var item: (value: FieldValue, index: Int)?
    private var budgetLeft = Self.budget
    /// Nil if the payload is not JSON.
    private(set) lazy var document = FieldValue(json: message.payload[...])
    private lazy var sparkplug = SparkplugPayload.json(message.payload).flatMap {
        FieldValue(json: ArraySlice($0.utf8))
    }

    package init(_ message: SinkMessage) { self.message = message }

    /// Returns false once the budget is used up.
    mutating func spend(_ cost: Int) -> Bool {
        if budgetLeft >= 0 { budgetLeft -= cost }
        return budgetLeft >= 0
    }

    /// Why a placeholder has no value, if the whole message is the cause.
    var obstacle: String? {
        if budgetLeft < 0 {
            return "the message is too large for the template's functions and rows"
        }
        return missingFormat.map { "the payload is not " + $0 }
    }

    /// Call it after rendering. A result that has only nulls for a broken payload would hide its
    /// loss.
    func checkResult() throws(TemplateError) {
        guard budgetLeft < 0 || !hasContent, let obstacle else { return }
        throw TemplateError(obstacle)
    }

    /// Calls `body` for each element of `list`, or once if that is nil.
    mutating func forEachRow(
        of list: RowList?, _ body: (inout MessageFields) throws(TemplateError) -> Void
    ) throws(TemplateError) {
        if let list {
            for (index, element) in try list.elements(&self).enumerated() where budgetLeft >= 0 {
                item = (element, index)
                try body(&self)
            }
        } else {
            try body(&self)
        }
        try checkResult()
    }

    /// A time series database keeps one point for each time. The sequence number keeps the messages
    /// of one millisecond apart, and is the same in every copy.
    var nanoseconds: UInt64 {
        let serial =
            item.map { message.id.sequence &* Self.serialsPerMessage &+ UInt64($0.index) }
            ?? message.id.sequence
        return message.time.milliseconds &* 1_000_000 &+ serial % 1_000_000
    }

    /// Nil if the message has no such field.
    mutating func value(of field: MessageField) -> FieldValue? {
        if case .json = field { return member(field, of: document, "JSON") }
        if case .sparkplug = field { return member(field, of: sparkplug, "Sparkplug B") }
        if case .payload = field { hasContent = true }
        if case .payloadBase64 = field { hasContent = true }
        let value = lookUp(field)
        return item == nil || spend(value?.bytes.count ?? 0) ? value : nil
    }

    /// A search reads the whole payload, so all rows share its result.
    private mutating func member(_ field: MessageField, of root: FieldValue?, _ format: String)
        -> FieldValue?
    {
        missingFormat = root == nil ? format : nil
        guard item != nil else { return lookUp(field) }
        let value = found[field] ?? lookUp(field)
        found[field] = .some(value)
        return spend(value?.bytes.count ?? 0) ? value : nil
    }

    private mutating func lookUp(_ field: MessageField) -> FieldValue? {
        switch field {
        case .tenant: message.tenant.map { FieldValue(.text, $0.bytes) }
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
        case .timeNanoseconds: Self.number(nanoseconds)
        case .payload: FieldValue(.opaque, message.payload)
        case .payloadBase64: FieldValue(.text, Base64.encode(message.payload))
        case .level(let index): Self.text(levels(from: index)?.prefix { $0.scalar != "/" })
        case .levels(let index): Self.text(levels(from: index))
        case .userProperty(let name): Self.text(message.property(.userProperty, named: name))
        case .json(let path): path.reduce(document, Self.follow)
        case .sparkplug(let path): path.reduce(sparkplug, Self.follow)
        case .item(let path): path.reduce(item?.value, Self.follow)
        case .index: Self.number(UInt64(item?.index ?? 0))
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
