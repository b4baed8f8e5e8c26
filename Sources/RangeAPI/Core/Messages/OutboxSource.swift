import Base

/// Identifies a message from a publisher's durable outbox, so that receivers can drop duplicates.
///
/// `identity` is the bucket hash of the tenant and the publisher. `origin` distinguishes successive
/// incarnations of that outbox and increases. Neither changes when ranges split or move, so a
/// duplicate is recognized wherever it comes from.
package struct OutboxSource: Equatable, Sendable {
    package var identity: UInt64
    package var origin: UInt64
    package var sequence: UInt64

    package init(identity: UInt64, origin: UInt64, sequence: UInt64) {
        self.identity = identity
        self.origin = origin
        self.sequence = sequence
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: identity)
        writer.append(bigEndian: origin)
        writer.append(bigEndian: sequence)
    }

    package init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        identity = try reader.readUInt64(bytes)
        origin = try reader.readUInt64(bytes)
        sequence = try reader.readUInt64(bytes)
    }
}
