/// The publisher of API messages that are retained without being delivered to current subscribers,
/// as `POST /retain` of BifroMQ's API requires.
package enum RetainOnlyPublisher {
    /// The publisher's client ID in the message's record.
    package static let clientID = Array("$api/retain".utf8)

    /// Whether this publisher sent the message. An MQTT client with the same client ID does not
    /// count.
    static func hasSent(_ task: RetainTask) -> Bool {
        guard case .admin = task.origin else { return false }
        let message = Message(record: task.record.bytes, tenant: task.tenant, block: task.record)
        return message.publisher.elementsEqual(clientID)
    }
}
