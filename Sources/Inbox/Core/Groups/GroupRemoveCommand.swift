import Base

/// Removes messages from a group's queue after their dead letters are stored. Its `BatchResult`
/// has `noSession` for a message that had left already, or is not paged in yet. From
/// `ClusterVersion.definitions` on.
package struct GroupRemoveCommand: Equatable, Sendable {
    let group: SessionName
    /// The incarnation of the queue that the sequence numbers belong to.
    let incarnation: UInt64
    let sequences: [UInt64]

    package init(_ group: SessionName, incarnation: UInt64, sequences: [UInt64]) {
        self.group = group
        self.incarnation = incarnation
        self.sequences = sequences
    }

    func encode(into writer: inout ByteWriter) {
        group.encode(into: &writer)
        writer.append(bigEndian: incarnation)
        writer.append(list16: sequences) { $0.append(bigEndian: $1) }
    }

    init(_ fields: inout FieldReader) {
        group = SessionName(&fields)
        incarnation = fields.u64()
        sequences = fields.list16(countMax: InboxLimits.itemsPerCommandMax) { $0.u64() }
    }
}
