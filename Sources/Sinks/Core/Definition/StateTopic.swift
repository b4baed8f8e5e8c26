/// A topic for the state of a bridge. `${clientID}` stands for the bridge's client ID.
package struct StateTopic: Sendable {
    /// mosquitto's.
    static let standard = "$SYS/broker/connection/${clientID}/state"

    private let template: Template

    init(_ text: String) throws(DefinitionError) {
        template = try Template(text)
        let sample = template.sample("x")
        let isStandard =
            text.hasPrefix("$SYS/broker/connection/") && TopicText.problem(name: sample) == nil
        guard isStandard || TopicText.problem(publishingTo: sample) == nil,
            template.placeholders.allSatisfy({ $0.expression.field == .clientID })
        else {
            throw DefinitionError(
                "is not a topic for a bridge's state", "write one such as bridges/${clientID}/state"
            )
        }
    }

    /// Nil if the client ID cannot be part of a topic.
    package func topic(clientID: String) -> [UInt8]? {
        let topic = template.sample(clientID)
        return TopicText.problem(name: topic) == nil ? topic : nil
    }
}
