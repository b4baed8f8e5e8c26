import Base
import MQTT

/// The pseudo client IDs of the queues of sinks. No client can claim one, because it starts with a
/// zero byte. They exist from `ClusterVersion.isolation`.
///
/// ```
///   origin:        \0$sink/NAME/NUMBER      NUMBER is random, and new when NAME is created again
///   partition:     origin/PP-NN             partition NN of PP, in two decimal digits each
///   dead letters:  origin/dead
///   in each tenant of a sink for all tenants:  origin/each* and origin/dead*
/// ```
/// A sink publishes with its origin as the client ID, and never gets those messages back.
package enum SinkQueueID {
    private static let partitionBytes = "/PP-NN".utf8.count

    package static func origin(name: String, number: UInt64) -> [UInt8] {
        QueueRole.sink.clientID("\(name)/\(String(number, radix: 36))".utf8)
    }

    /// `count` is at most 99.
    package static func partition(_ number: Int, of count: Int, origin: [UInt8]) -> [UInt8] {
        origin + "/\(count / 10)\(count % 10)-\(number / 10)\(number % 10)".utf8
    }

    package static func deadLetters(origin: [UInt8]) -> [UInt8] { origin + "/dead".utf8 }

    package static func tenantQueue(origin: [UInt8]) -> [UInt8] { origin + "/each*".utf8 }

    package static func tenantLetters(origin: [UInt8]) -> [UInt8] { origin + "/dead*".utf8 }

    /// A declared group keeps its dead letters as a sink does, under a name that no sink can have.
    package static func origin(ofGroup name: String) -> [UInt8] {
        origin(name: "$group.\(name)", number: 0)
    }

    /// Whether its sink has no other queue in the tenant, so that this one takes every topic.
    package static func isOnlyPartition(_ id: UnsafeRawBufferPointer) -> Bool {
        id.suffix(partitionBytes).elementsEqual("/01-00".utf8) || QueueRole(id).livesWithTenant
    }

    /// The partition of a topic, or of a tenant in a sink for all tenants. It is the same on every
    /// node and in every release.
    package static func partition(of topic: UnsafeRawBufferPointer, among count: Int) -> Int {
        count <= 1 ? 0 : Int(BucketHash.hash(topic) % UInt64(count))
    }

    /// Whether the partition with this ID takes a message that matches one of its filters.
    package static func takes(
        _ id: UnsafeRawBufferPointer, topic: UnsafeRawBufferPointer,
        publisher: UnsafeRawBufferPointer
    ) -> Bool {
        guard id.count > partitionBytes else { return false }
        func number(at index: Int) -> Int { Int(id[index] & 15) * 10 + Int(id[index + 1] & 15) }
        let role = QueueRole(id)
        let level = role.hasLog ? StreamLayout.keyLevel(ofPartition: id) : nil
        let key = StreamLayout.key(of: topic, level: level)
        guard
            role.livesWithTenant
                || partition(of: key, among: number(at: id.count - 5)) == number(at: id.count - 2)
        else { return false }
        return QueueRole(publisher).isClient
            || !publisher.elementsEqual(id.dropLast(partitionBytes))
    }
}
