import Base

/// One gossiped update: a change to a member's state or to its metadata.
package enum GossipUpdate: Equatable, Sendable {
    case member(MemberUpdate)
    case metadataEntry(MetadataEntry, of: NodeID, epoch: LivenessEpoch)
}

/// The encoding of gossip updates. They are piggybacked on datagrams, and member updates also
/// appear in state exchanges.
///
/// ```
///   member:   1 u8 | state u8 | node u64 | epoch u64 | incarnation u32 | address
///             oldest u8 | newest u8 | accuser u64, only for a suspect
///   metadata: 2 u8 | node u64 | epoch u64 | previous u64 | entry
///   entry:    stamp u64 | name bytes8 | value: length + 1 u16, 0 if deleted | bytes
///   address:  4 u8 | IPv4 u32 | port u16      or   6 u8 | IPv6 u64 u64 | port u16
/// ```
package enum GossipUpdateFormat {
    /// A lower bound on the size of an encoded update.
    static let bytesMin = 30
    private static let member: UInt8 = 1
    private static let metadataEntry: UInt8 = 2

    package static func encode(_ memberUpdate: MemberUpdate, into writer: inout ByteWriter) {
        writer.append(member)
        writer.append(memberUpdate.state.rawValue)
        writer.append(bigEndian: memberUpdate.node.rawValue)
        writer.append(bigEndian: memberUpdate.epoch.rawValue)
        writer.append(bigEndian: memberUpdate.incarnation)
        writer.append(address: memberUpdate.address)
        writer.append(memberUpdate.versions.oldest)
        writer.append(memberUpdate.versions.newest)
        if memberUpdate.state == .suspect {
            writer.append(bigEndian: memberUpdate.accuser.rawValue)
        }
    }

    package static func encode(
        _ update: MetadataEntry, of node: NodeID, epoch: LivenessEpoch,
        into writer: inout ByteWriter
    ) {
        writer.append(metadataEntry)
        writer.append(bigEndian: node.rawValue)
        writer.append(bigEndian: epoch.rawValue)
        writer.append(bigEndian: update.previous.rawValue)
        encode(update, into: &writer)
    }

    static func encode(_ metadataEntry: MetadataEntry, into writer: inout ByteWriter) {
        writer.append(bigEndian: metadataEntry.stamp.rawValue)
        writer.append(UInt8(metadataEntry.name.utf8.count))
        writer.append(utf8: metadataEntry.name)
        guard let value = metadataEntry.value else { return writer.append(bigEndian: 0 as UInt16) }
        writer.append(bigEndian: UInt16(value.count + 1))
        writer.append(value)
    }

    /// Parses the next update.
    package static func decode(
        _ bytes: RawSpan, reader: inout ByteReader
    ) throws(ByteShortage) -> GossipUpdate {
        switch try reader.readUInt8(bytes) {
        case member: return .member(try readMemberUpdate(bytes, reader: &reader))
        case metadataEntry:
            let node = NodeID(try reader.readUInt64(bytes))
            let epoch = LivenessEpoch(try reader.readUInt64(bytes))
            let previous = HybridStamp(try reader.readUInt64(bytes))
            var metadataEntry = try readMetadataEntry(bytes, reader: &reader)
            metadataEntry.previous = previous
            return .metadataEntry(metadataEntry, of: node, epoch: epoch)
        default: throw ByteShortage()
        }
    }

    /// Parses a member update whose kind byte has already been read.
    private static func readMemberUpdate(
        _ bytes: RawSpan, reader: inout ByteReader
    ) throws(ByteShortage) -> MemberUpdate {
        guard let state = MemberState(rawValue: try reader.readUInt8(bytes)) else {
            throw ByteShortage()
        }
        let node = NodeID(try reader.readUInt64(bytes))
        let epoch = LivenessEpoch(try reader.readUInt64(bytes))
        let incarnation = try reader.readUInt32(bytes)
        var memberUpdate = MemberUpdate(
            node: node, epoch: epoch, address: try reader.readAddress(bytes))
        memberUpdate.state = state
        memberUpdate.incarnation = incarnation
        let oldest = try reader.readUInt8(bytes)
        memberUpdate.versions = ProtocolVersions(
            oldest: oldest, newest: try reader.readUInt8(bytes))
        if state == .suspect { memberUpdate.accuser = NodeID(try reader.readUInt64(bytes)) }
        // Reject the maximum epoch and incarnation, because no later update could supersede them.
        guard node.rawValue != 0, incarnation < .max, epoch.rawValue < .max,
            memberUpdate.versions.oldest <= memberUpdate.versions.newest
        else { throw ByteShortage() }
        return memberUpdate
    }

    static func readMetadataEntry(
        _ bytes: RawSpan, reader: inout ByteReader
    ) throws(ByteShortage) -> MetadataEntry {
        let stamp = HybridStamp(try reader.readUInt64(bytes))
        let name = bytes.string(try reader.take(Int(reader.readUInt8(bytes))))
        let size = Int(try reader.readUInt16(bytes))
        let value = size == 0 ? nil : bytes.array(try reader.take(size - 1))
        let metadataEntry = MetadataEntry(name: name, value: value, stamp: stamp)
        guard metadataEntry.isWithinLimits, stamp.rawValue < .max else { throw ByteShortage() }
        return metadataEntry
    }
}
