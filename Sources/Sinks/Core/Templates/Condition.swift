import Base
import MQTT

/// The `where` of a sink or source, such as `payload.temperature > 30 and topic[1] != 'test'`.
///
/// It has at most `ConditionParser.testsMax` tests, and each takes time linear in the message's
/// size. A comparison with a field that the message lacks is false.
package struct Condition: Sendable {
    /// One side of a comparison.
    enum Operand {
        case field(MessageField)
        case literal(FieldValue)
    }

    /// How two values relate. Values of different types are `unordered`.
    enum Order {
        case less, equal, greater, unordered
    }

    /// A node of the syntax tree.
    indirect enum Test: Sendable {
        case any([Test])
        case all([Test])
        case not(Test)
        case exists(Operand)
        case compare(Operand, accepted: [Order], [Operand])
        case matches(Operand, filter: [UInt8])
        case contains(Operand, [UInt8])
    }

    private let root: Test

    package init(_ text: String) throws(DefinitionError) { root = try ConditionParser.parse(text) }

    package func matches(_ message: SinkMessage) -> Bool {
        var fields = MessageFields(message)
        return Self.holds(root, &fields)
    }

    private static func holds(_ test: Test, _ fields: inout MessageFields) -> Bool {
        switch test {
        case .any(let tests): return tests.contains { holds($0, &fields) }
        case .all(let tests): return tests.allSatisfy { holds($0, &fields) }
        case .not(let test): return !holds(test, &fields)
        case .exists(let operand): return value(operand, &fields) != nil
        case .compare(let operand, let accepted, let others):
            guard let left = value(operand, &fields) else { return false }
            return others.contains { other in
                value(other, &fields).map { accepted.contains(order(left, $0)) } ?? false
            }
        case .matches(let operand, let filter):
            guard let topic = value(operand, &fields)?.bytes else { return false }
            return topic.withUnsafeBytes { topic in
                filter.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) }
            }
        case .contains(let operand, let part):
            guard let text = value(operand, &fields)?.bytes else { return false }
            return text.withUnsafeBytes { text in
                (0...text.count).contains { text[$0...].starts(with: part) }
            }
        }
    }

    private static func value(_ operand: Operand, _ fields: inout MessageFields) -> FieldValue? {
        switch operand {
        case .field(let field): fields.value(of: field)
        case .literal(let value): value
        }
    }

    /// Topic levels, properties and plain payloads are text, so text that spells a number compares
    /// with a number as one.
    private static func order(_ left: FieldValue, _ right: FieldValue) -> Order {
        if left.kind == .number || right.kind == .number {
            guard let left = number(left), let right = number(right) else { return .unordered }
            if let left = Int64(left), let right = Int64(right) {
                return left == right ? .equal : left < right ? .less : .greater
            }
            guard let left = Double(left), let right = Double(right) else { return .unordered }
            return left == right ? .equal : left < right ? .less : .greater
        }
        guard (left.kind == .null) == (right.kind == .null) else { return .unordered }
        if left.bytes == right.bytes { return .equal }
        guard [left, right].allSatisfy({ $0.kind == .text || $0.kind == .opaque }) else {
            return .unordered
        }
        return left.bytes.lexicographicallyPrecedes(right.bytes) ? .less : .greater
    }

    private static func number(_ value: FieldValue) -> String? {
        let parsed = value.kind == .opaque ? FieldValue(json: value.bytes) : value
        return parsed?.isNumeric == true ? parsed?.string : nil
    }
}
