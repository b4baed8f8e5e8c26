import Base

/// Removes messages from a group's queue after their dead letters are stored. Its `BatchResult`
/// has `noSession` for a message that had left already, or is not paged in yet. From
/// `ClusterVersion.definitions` on.
package struct GroupRemoveCommand: Equatable, Sendable, WireRecord {
    private(set) var group: SessionName
    /// The incarnation of the queue that the sequence numbers belong to.
    private(set) var incarnation: UInt64
    private(set) var sequences: [UInt64]

    package init(_ group: SessionName, incarnation: UInt64, sequences: [UInt64]) {
        self.group = group
        self.incarnation = incarnation
        self.sequences = sequences
    }

    package static var blank: Self { Self(.blank, incarnation: 0, sequences: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&group)
        wire.field(&incarnation)
        wire.list(&sequences, .u16, atMost: InboxLimits.itemsPerCommandMax)
    }
}
