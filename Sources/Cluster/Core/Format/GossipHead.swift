import Base

/// The type of a gossip message.
package enum GossipKind: UInt8, Sendable {
    /// A direct probe. The receiver responds with an `ack` that has the same number.
    case ping = 1
    /// Asks the receiver to probe another member on the sender's behalf.
    case pingRequest = 2
    case ack = 3
    /// The indirect probe was sent, but its target has not responded yet.
    case nack = 4
    /// Carries only piggybacked updates.
    case update = 5
    /// The sender rejects the receiver, and gives a reason.
    case refusal = 6
    /// The three messages of a state exchange. They are sent on a stream, never in a datagram.
    case exchangeOpen = 16
    case exchangeResponse = 17
    case exchangeRest = 18

    package var isForStream: Bool { rawValue >= 16 }
}

/// The reason why one node rejects another.
package enum RefusalReason: UInt8, Sendable {
    case otherCluster = 1
    case incompatible = 2
    /// Another process has the same node id.
    case duplicateNode = 3
}

/// The header of every gossip message.
///
/// ```
///   format u8 | oldest u8 | newest u8 | kind u8
///   cluster u64 u64 | node u64 | epoch u64 | number u32
/// ```
/// The first three bytes have the same meaning in every version: the format of this message, and
/// the range of formats that the sender can read. The receiver can therefore diagnose a version
/// mismatch, whatever follows.
package struct GossipHead: Equatable, Sendable {
    package static let byteCount = 40

    package var format: UInt8
    package var versions: ProtocolVersions
    package var kind: GossipKind
    package var cluster: ClusterID
    package var node: NodeID
    package var epoch: LivenessEpoch
    /// The sequence number of a ping, repeated in its responses.
    package var number: UInt32

    package init(
        format: UInt8, versions: ProtocolVersions, kind: GossipKind, cluster: ClusterID,
        node: NodeID, epoch: LivenessEpoch, number: UInt32
    ) {
        self.format = format
        self.versions = versions
        self.kind = kind
        self.cluster = cluster
        self.node = node
        self.epoch = epoch
        self.number = number
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(format)
        writer.append(versions.oldest)
        writer.append(versions.newest)
        writer.append(kind.rawValue)
        writer.append(bigEndian: cluster.high)
        writer.append(bigEndian: cluster.low)
        writer.append(bigEndian: node.rawValue)
        writer.append(bigEndian: epoch.rawValue)
        writer.append(bigEndian: number)
    }

    /// Returns the formats that the sender can read, or nil if the bytes are not a gossip message
    /// of any version.
    package static func versions(of message: RawSpan) -> ProtocolVersions? {
        guard message.byteCount >= 3 else { return nil }
        let (format, oldest, newest) = message.withUnsafeBytes { ($0[0], $0[1], $0[2]) }
        guard oldest <= newest, (oldest...newest).contains(format), oldest > 0 else { return nil }
        return ProtocolVersions(oldest: oldest, newest: newest)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        format = try reader.readUInt8(bytes)
        versions = ProtocolVersions(
            oldest: try reader.readUInt8(bytes), newest: try reader.readUInt8(bytes))
        guard let kind = GossipKind(rawValue: try reader.readUInt8(bytes)) else {
            throw ByteShortage()
        }
        self.kind = kind
        cluster = ClusterID(
            high: try reader.readUInt64(bytes), low: try reader.readUInt64(bytes))
        node = NodeID(try reader.readUInt64(bytes))
        epoch = LivenessEpoch(try reader.readUInt64(bytes))
        number = try reader.readUInt32(bytes)
    }
}

extension MemberAddress {
    /// `family u8 (4 or 6) | address u32 or u128 | port u16`
    package func encode(into writer: inout ByteWriter) { writer.append(address: self) }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        self = try reader.readAddress(bytes)
    }
}

extension ByteWriter {
    mutating func append(address: MemberAddress) {
        append(address.ip.isV4 ? 4 : 6 as UInt8)
        if address.ip.isV4 {
            append(bigEndian: address.ip.v4)
        } else {
            append(bigEndian: address.ip.high)
            append(bigEndian: address.ip.low)
        }
        append(bigEndian: address.port)
    }
}

extension ByteReader {
    mutating func readAddress(_ bytes: RawSpan) throws(ByteShortage) -> MemberAddress {
        let ip: IPAddress
        switch try readUInt8(bytes) {
        case 4: ip = IPAddress(v4: try readUInt32(bytes))
        case 6:
            ip = IPAddress(high: try readUInt64(bytes), low: try readUInt64(bytes))
            // Reject an IPv4-mapped address here, so that each address has exactly one encoding.
            guard !ip.isV4 else { throw ByteShortage() }
        default: throw ByteShortage()
        }
        return MemberAddress(ip, port: try readUInt16(bytes))
    }
}
