import Base

/// What a node knows of a member, in one line: enough to see who knows more.
package struct DigestRow: Equatable, Sendable {
    package static let byteCount = 29

    package var node: NodeID
    package var rank: MemberRank
    /// Up to which of the member's changes its facts are known.
    package var metadata: HybridStamp

    package init(node: NodeID, rank: MemberRank, metadata: HybridStamp) {
        self.node = node
        self.rank = rank
        self.metadata = metadata
    }
}

/// A member with what the other side does not know of it.
package struct MemberRow: Equatable, Sendable {
    package var memberUpdate: MemberUpdate
    package var metadata: MetadataDelta

    package init(memberUpdate: MemberUpdate, metadata: MetadataDelta) {
        self.memberUpdate = memberUpdate
        self.metadata = metadata
    }
}

/// The content of a state exchange, behind the head (`GossipHead`).
///
/// ```
///  opener   -- exchangeOpen: digest --------------------->  who compares it with what it knows
///           <- exchangeAnswer: rows, wanted --------------
///           -- exchangeRest: rows ----------------------->
///
///  digest: count u16, rows | members: count u16, rows
///  digest row:  node u64 | epoch u64 | incarnation u32 | state u8 | facts known up to u64
///  member row:  member news | whole u8 | complete u64 | cut u64 | count u8, facts
/// ```
/// In an answer the digest names the members of which the answerer wants to know more. Nodes with
/// equal tables exchange one line for each member, once. Limit: `exchangeBytesMax`; rows that do
/// not fit are left out, and differ still at the next exchange.
package struct ExchangeContent: Equatable, Sendable {
    package var digest: [DigestRow] = []
    package var members: [MemberRow] = []

    package init() {}

    /// Bytes of the largest member row, with room to spare.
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

    /// Reads content that fills the rest of the bytes.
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
