import Base
import Policy

extension SinkDefinition {
    /// What the sink would do with a message, as a JSON object. It has `matches`, and one of
    /// `reason` (why not), `error` (why it would be a dead letter) and `output`. Nothing is sent.
    package func preview(_ message: SinkMessage) -> [UInt8] {
        func result(matches: Bool, _ name: String, _ json: String) -> [UInt8] {
            Array(JSONText.object([("matches", "\(matches)"), (name, json)]).utf8)
        }
        guard topics.contains(where: { TopicText.matches(Array($0.utf8), message.topic) }) else {
            return result(matches: false, "reason", "no filter in topics matches".quotedForJSON)
        }
        guard condition?.matches(message) != false else {
            return result(matches: false, "reason", "the where condition is false".quotedForJSON)
        }
        do {
            return result(matches: true, "output", JSONText.object(try output(message)))
        } catch {
            return result(matches: true, "error", error.reason.quotedForJSON)
        }
    }

    private func output(_ message: SinkMessage) throws(TemplateError) -> [JSONText.Member] {
        switch destination {
        case .http(let http):
            var request = HTTPBatch(http)
            _ = try request.add(message)
            let headers = request.headers.map { JSONText.member($0.name, Array($0.value.utf8)) }
            return [
                ("method", http.method.quotedForJSON), ("url", request.url.quotedForJSON),
                ("headers", JSONText.object(headers)), JSONText.member("body", request.finish()),
            ]
        case .kafka(let kafka):
            let record = try kafka.record(for: message)
            return [
                ("topic", kafka.topic.quotedForJSON), JSONText.member("key", record.key),
                JSONText.member("value", record.value),
            ]
        case .postgres(let postgres):
            let values = try postgres.statement.values(for: message).enumerated()
            return [
                ("statement", postgres.statement.text.quotedForJSON),
                ("parameters", JSONText.object(values.map { JSONText.member("$\($0 + 1)", $1) })),
            ]
        case .mqtt(let bridge): return Self.members(of: try bridge.outgoing(message))
        case .republish(let republish): return Self.members(of: try republish.apply(to: message))
        case .custom: return Self.members(of: message)
        }
    }

    private static func members(of message: SinkMessage) -> [JSONText.Member] {
        [
            JSONText.member("topic", message.topic), JSONText.member("payload", message.payload),
            ("retain", "\(message.retain)"),
        ]
    }
}
