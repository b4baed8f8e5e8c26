import Inbox
import NodeAPI
import Policy

/// The names of the queues of a sink or source.
extension StoredConnector {
    package var origin: [UInt8] { SinkQueueID.origin(name: name, number: number) }

    package var queues: [AdminSessionName] {
        (0..<partitions).map {
            AdminSessionName(
                tenant: tenant, clientID: SinkQueueID.partition($0, of: partitions, origin: origin))
        }
    }

    package var deadLetterQueue: AdminSessionName {
        AdminSessionName(tenant: tenant, clientID: SinkQueueID.deadLetters(origin: origin))
    }

    package func partition(of topic: [UInt8]) -> Int {
        topic.withUnsafeBytes { SinkQueueID.partition(of: $0, among: partitions) }
    }

    /// The client ID with which it publishes.
    package var publisher: [UInt8] { role == .sink ? origin : Array("$source/\(name)".utf8) }

    /// The publisher in the dead letters of what it has received.
    package var inboundPublisher: [UInt8] { Array("$\(role)/\(name)".utf8) }

    package var subject: String { "\(role) '\(name)'" }
}
