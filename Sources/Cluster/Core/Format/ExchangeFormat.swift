import Base

/// A summary of what a node knows about one member, sufficient to decide which of two nodes is more
/// up to date.
package struct DigestRow: Equatable, Sendable, WireRecord {
    package static let byteCount = 29

    package var node: NodeID
    package var rank: MemberRank
    /// The stamp up to which the member's metadata is known.
    package var metadata: HybridStamp

    package init(node: NodeID, rank: MemberRank, metadata: HybridStamp) {
        self.node = node
        self.rank = rank
        self.metadata = metadata
    }

    package static var blank: Self {
        Self(node: NodeID(0), rank: MemberUpdate.blank.rank, metadata: .none)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&node)
        wire.field(&rank.epoch)
        wire.field(&rank.incarnation)
        wire.field(&rank.state)
        wire.field(&metadata)
    }
}

/// A member's state, with the part of its metadata that the other side lacks.
package struct MemberRow: Equatable, Sendable, WireRecord {
    package var memberUpdate: MemberUpdate
    package var metadata: MetadataDelta

    package init(memberUpdate: MemberUpdate, metadata: MetadataDelta) {
        self.memberUpdate = memberUpdate
        self.metadata = metadata
    }

    package static var blank: Self { Self(memberUpdate: .blank, metadata: MetadataDelta()) }

    package mutating func code(_ wire: inout Wire) {
        wire.version(GossipUpdate.Kind.member.rawValue)
        wire.field(&memberUpdate)
        wire.field(&metadata.isWhole)
        wire.field(&metadata.complete)
        wire.field(&metadata.cut)
        wire.list(&metadata.metadata, .u8)
    }
}

/// The body of a state exchange message, which follows the `GossipHead`.
///
/// ```
///   initiator -- exchangeOpen: digest ------------->  responder compares it with its table
///             <- exchangeAnswer: rows, wanted -----
///             -- exchangeRest: rows -------------->
///
///   digest: count u16, rows | members: count u16, rows
///   digest row:  node u64 | epoch u64 | incarnation u32 | state u8 | metadata stamp u64
///   member row:  member update | whole u8 | complete u64 | cut u64 | count u8, entries
/// ```
/// In a response, the digest lists the members for which the responder wants newer state. Nodes
/// with identical tables exchange only one digest row per member, in one direction. A message is
/// limited to `exchangeBytesMax`. Rows that do not fit are omitted, and the next exchange finds
/// them still different.
package struct ExchangeContent: Equatable, Sendable {
    package var digest: [DigestRow] = []
    package var members: [MemberRow] = []

    package init() {}

    /// An upper bound on the size of a member row.
    private static let rowBytesMax =
        128 + 2 * (MembershipLimits.metadataBytesMax + MembershipLimits.metadataEntriesMax * 11)

    package func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: UInt16(digest.count))
        for row in digest { row.encode(into: &writer) }
        let position = writer.count
        var count: UInt16 = 0
        writer.append(bigEndian: count)
        for row in members {
            if writer.count + Self.rowBytesMax > MembershipLimits.exchangeBytesMax { break }
            row.encode(into: &writer)
            count += 1
        }
        writer.patch(bigEndian: count, at: position)
    }

    /// Parses content that extends to the end of `bytes`.
    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        var wire = Wire(
            reading: bytes.extracting(try reader.take(reader.remaining).range).borrowedBytes)
        wire.list(&digest, .u16, atMost: MembershipLimits.membersMax)
        wire.list(&members, .u16, atMost: MembershipLimits.membersMax)
        guard wire.isValid, wire.unread.isEmpty else { throw ByteShortage() }
    }
}
