import Base
import MQTT

/// The `where` of a sink or source, such as `payload.temperature > 30 and topic[1] != 'test'`.
///
/// It has at most `ExpressionParser.testsMax` tests, and each takes time linear in the message's
/// size. A comparison with a field that the message lacks is false.
package struct Condition: Sendable {
    /// How two values relate. Values of different types are `unordered`.
    enum Order {
        case less, equal, greater, unordered
    }

    /// A node of the syntax tree.
    indirect enum Test: Sendable {
        case any([Test])
        case all([Test])
        case not(Test)
        case exists(Expression)
        case compare(Expression, accepted: [Order], [Expression])
        case matches(Expression, filter: [UInt8])
        case contains(Expression, [UInt8])
    }

    private let root: Test

    package init(_ text: String) throws(DefinitionError) { root = try ExpressionParser.parse(text) }

    init(_ root: Test) { self.root = root }

    func holds(_ fields: inout MessageFields) -> Bool { Self.holds(root, &fields) }

    package func matches(_ message: SinkMessage) -> Bool {
        var fields = MessageFields(message)
        return Self.holds(root, &fields)
    }

    func uses(_ field: MessageField) -> Bool { Self.uses(root, field) }

    private static func uses(_ test: Test, _ field: MessageField) -> Bool {
        switch test {
        case .any(let tests), .all(let tests): tests.contains { uses($0, field) }
        case .not(let test): uses(test, field)
        case .exists(let operand), .matches(let operand, _), .contains(let operand, _):
            operand.uses(field)
        case .compare(let operand, _, let others): ([operand] + others).contains { $0.uses(field) }
        }
    }

    private static func holds(_ test: Test, _ fields: inout MessageFields) -> Bool {
        switch test {
        case .any(let tests): return tests.contains { holds($0, &fields) }
        case .all(let tests): return tests.allSatisfy { holds($0, &fields) }
        case .not(let test): return !holds(test, &fields)
        case .exists(let operand): return operand.value(&fields) != nil
        case .compare(let operand, let accepted, let others):
            guard let left = operand.value(&fields) else { return false }
            return others.contains { other in
                other.value(&fields).map { accepted.contains(order(left, $0)) } ?? false
            }
        case .matches(let operand, let filter):
            guard let topic = operand.value(&fields)?.bytes else { return false }
            return topic.withUnsafeBytes { topic in
                filter.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) }
            }
        case .contains(let operand, let part):
            guard let text = operand.value(&fields)?.bytes else { return false }
            return text.withUnsafeBytes { text in
                (0...text.count).contains { text[$0...].starts(with: part) }
            }
        }
    }

    /// Topic levels, properties and plain payloads are text, so text that spells a number compares
    /// with a number as one.
    private static func order(_ left: FieldValue, _ right: FieldValue) -> Order {
        if left.kind == .number || right.kind == .number {
            guard let left = TemplateNumber(left), let right = TemplateNumber(right) else {
                return .unordered
            }
            return left.isLess(than: right) ? .less : right.isLess(than: left) ? .greater : .equal
        }
        guard (left.kind == .null) == (right.kind == .null) else { return .unordered }
        if left.bytes == right.bytes { return .equal }
        guard [left, right].allSatisfy({ $0.kind == .text || $0.kind == .opaque }) else {
            return .unordered
        }
        return left.bytes.lexicographicallyPrecedes(right.bytes) ? .less : .greater
    }
}
