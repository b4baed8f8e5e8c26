import Base

/// A summary of what a node knows about one member, sufficient to decide which of two nodes is more
/// up to date.
package struct DigestRow: Equatable, Sendable {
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
}

/// A member's state, with the part of its metadata that the other side lacks.
package struct MemberRow: Equatable, Sendable {
    package var memberUpdate: MemberUpdate
    package var metadata: MetadataDelta

    package init(memberUpdate: MemberUpdate, metadata: MetadataDelta) {
        self.memberUpdate = memberUpdate
        self.metadata = metadata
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
        for row in digest {
            writer.append(bigEndian: row.node.rawValue)
            writer.append(bigEndian: row.rank.epoch.rawValue)
            writer.append(bigEndian: row.rank.incarnation)
            writer.append(row.rank.state.rawValue)
            writer.append(bigEndian: row.metadata.rawValue)
        }
        let position = writer.count
        var count: UInt16 = 0
        writer.append(bigEndian: count)
        for row in members {
            if writer.count + Self.rowBytesMax > MembershipLimits.exchangeBytesMax { break }
            GossipUpdateFormat.encode(row.memberUpdate, into: &writer)
            Self.encode(row.metadata, into: &writer)
            count += 1
        }
        writer.patch(bigEndian: count, at: position)
    }

    private static func encode(_ page: MetadataDelta, into writer: inout ByteWriter) {
        writer.append(page.isWhole ? 1 : 0 as UInt8)
        writer.append(bigEndian: page.complete.rawValue)
        writer.append(bigEndian: page.cut.rawValue)
        writer.append(UInt8(page.metadata.count))
        for metadataEntry in page.metadata {
            GossipUpdateFormat.encode(metadataEntry, into: &writer)
        }
    }

    /// Parses content that extends to the end of `bytes`.
    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        let lines = Int(try reader.readUInt16(bytes))
        guard lines <= MembershipLimits.membersMax, reader.remaining >= lines * DigestRow.byteCount
        else { throw ByteShortage() }
        digest.reserveCapacity(lines)
        for _ in 0..<lines { digest.append(try Self.readDigest(bytes, reader: &reader)) }
        let rows = Int(try reader.readUInt16(bytes))
        guard rows <= MembershipLimits.membersMax else { throw ByteShortage() }
        for _ in 0..<rows { members.append(try Self.readMember(bytes, reader: &reader)) }
        guard reader.isAtEnd else { throw ByteShortage() }
    }

    private static func readDigest(
        _ bytes: RawSpan, reader: inout ByteReader
    ) throws(ByteShortage) -> DigestRow {
        let node = NodeID(try reader.readUInt64(bytes))
        let epoch = LivenessEpoch(try reader.readUInt64(bytes))
        let incarnation = try reader.readUInt32(bytes)
        guard let state = MemberState(rawValue: try reader.readUInt8(bytes)) else {
            throw ByteShortage()
        }
        return DigestRow(
            node: node, rank: MemberRank(epoch: epoch, incarnation: incarnation, state: state),
            metadata: HybridStamp(try reader.readUInt64(bytes)))
    }

    private static func readMember(
        _ bytes: RawSpan, reader: inout ByteReader
    ) throws(ByteShortage) -> MemberRow {
        guard case .member(let memberUpdate) = try GossipUpdateFormat.decode(bytes, reader: &reader)
        else {
            throw ByteShortage()
        }
        var page = MetadataDelta()
        let whole = try reader.readUInt8(bytes)
        guard whole < 2 else { throw ByteShortage() }
        page.isWhole = whole == 1
        page.complete = HybridStamp(try reader.readUInt64(bytes))
        page.cut = HybridStamp(try reader.readUInt64(bytes))
        for _ in 0..<(try reader.readUInt8(bytes)) {
            page.metadata.append(try GossipUpdateFormat.readMetadataEntry(bytes, reader: &reader))
        }
        return MemberRow(memberUpdate: memberUpdate, metadata: page)
    }
}
