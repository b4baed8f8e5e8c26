import Inbox
import NodeAPI
import Policy

/// A stream's definition, and what its partitions hold.
package struct StreamStatus: Sendable {
    /// Whether all partitions respond, and have the definition.
    package enum State: String, Sendable {
        case ready, changing, unavailable, deleting
    }

    /// The offsets and the size of one partition.
    package struct Partition: Sendable {
        package let number: Int
        package let first, end, messages, bytes: UInt64
        /// A wall time in milliseconds, unless the partition is empty.
        package let oldestAt: UInt64?
    }

    package let record: StoredStream
    package let revision: UInt64
    package let state: State
    /// Those that have responded.
    package let partitions: [Partition]

    /// See `StreamPartitions.responses`.
    init(_ record: StoredStream, revision: UInt64, _ responses: [[UInt8]?]) {
        self.record = record
        self.revision = revision
        let states = responses.map { $0.flatMap(PartitionState.decode) }
        let isInForce = states.allSatisfy { StoredStream.isInForce($0, revision: revision) }
        state =
            record.isDeleted
            ? .deleting : responses.contains(nil) ? .unavailable : isInForce ? .ready : .changing
        partitions = states.enumerated().compactMap { number, state in
            state.map {
                Partition(
                    number: number, first: $0.first, end: $0.end, messages: $0.messages,
                    bytes: $0.bytes,
                    oldestAt: $0.messages > 0 ? $0.oldestWall : nil)
            }
        }
    }

    package var messages: UInt64 { partitions.reduce(0) { $0 + $1.messages } }
    package var bytes: UInt64 { partitions.reduce(0) { $0 + $1.bytes } }
    package var oldestAt: UInt64? { partitions.compactMap(\.oldestAt).min() }
}
