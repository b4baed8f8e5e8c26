import Base
import Policy

extension SinkDefinition {
    /// What the sink would do with a message, as a JSON object. It has `matches`, and one of
    /// `reason` (why not), `error` (why it would be a dead letter) and `output`. Nothing is sent.
    /// Only a sink for all tenants regards the tenant of the `sample`.
    package func preview(_ sample: SinkMessage) -> [UInt8] {
        var message = sample
        message.tenant = tenant ?? sample.tenant ?? .standard
        if tenant == nil { message.id.tenant = message.tenant }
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
            return result(
                matches: true, "output", JSONText.object(try destination.described.preview(message))
            )
        } catch {
            return result(matches: true, "error", error.reason.quotedForJSON)
        }
    }
}
