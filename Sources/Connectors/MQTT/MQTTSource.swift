import Base
import MQTT
import Policy
import Sinks

/// The inbound direction of a bridge. The remote broker keeps a message until `commit`.
final class MQTTSource: SourceConnector {
    private let topics: BridgedTopics
    private let tenant: TenantName?
    private let condition: Condition?
    private let shape: Republish
    private let session: RemoteSession

    init(
        _ topics: BridgedTopics, into tenant: TenantName?, if condition: Condition?,
        as shape: Republish, _ session: RemoteSession
    ) {
        self.topics = topics
        self.tenant = tenant
        self.condition = condition
        self.shape = shape
        self.session = session
    }

    var descriptor: Int32? { session.socket?.descriptor }

    var bridge: BridgeState? { session.state }

    func maintain() throws(ConnectorFailure) { try session.maintain() }
    func close() { session.close() }

    func receive(waiting: Duration) throws(ConnectorFailure) -> SourceBatch {
        let socket = try session.open()
        try session.maintain(waiting: socket.input.hasMessages ? .zero : waiting)
        let (messages, dropped) = socket.input.takeMessages()
        var batch = session.takeLosses()
        batch.dropped += dropped
        for case (_, var message, let fault) in session.takeLeftovers() + messages {
            // The session may still have the subscriptions of an earlier definition.
            guard fault != nil || topics.contains(message.topic) else {
                batch.filtered += 1
                continue
            }
            message.topic = topics.mapping(for: message.topic).translate(message.topic)
            message.tenant = tenant
            if let fault {
                batch.rejected.append((message, fault))
            } else {
                batch.add(message, if: condition, as: shape)
            }
        }
        return batch
    }

    /// Messages of an earlier connection are not acknowledged, and so arrive again.
    func commit() {
        guard let socket = session.socket else { return }
        let (ids, version) = (socket.input.takeUnacknowledged(), socket.input.version)
        socket.write { writer in
            for id in ids {
                AckEncoding.write(
                    .puback, version, packetID: id, reasonCode: .success, into: &writer)
            }
        }
        socket.turn(waiting: .zero)
    }
}
