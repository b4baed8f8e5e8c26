import Base

/// The type of a gossip message.
package enum GossipKind: UInt8, Sendable, WireValue {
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
package struct GossipHead: Equatable, Sendable, WireRecord {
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

    /// Returns the formats that the sender can read, or nil if the bytes are not a gossip message
    /// of any version.
    package static func versions(of message: RawSpan) -> ProtocolVersions? {
        guard message.byteCount >= 3 else { return nil }
        let (format, oldest, newest) = message.withUnsafeBytes { ($0[0], $0[1], $0[2]) }
        guard oldest <= newest, (oldest...newest).contains(format), oldest > 0 else { return nil }
        return ProtocolVersions(oldest: oldest, newest: newest)
    }

    package static var blank: Self {
        Self(
            format: 0, versions: .current, kind: .ping, cluster: .none, node: NodeID(0),
            epoch: LivenessEpoch(0), number: 0)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&format)
        wire.field(&versions.oldest)
        wire.field(&versions.newest)
        wire.field(&kind)
        wire.field(&cluster.high)
        wire.field(&cluster.low)
        wire.field(&node)
        wire.field(&epoch)
        wire.field(&number)
    }
}

extension MemberAddress: WireRecord {
    package static var blank: Self { unknown }

    /// `family u8 (4 or 6) | address u32 or u128 | port u16`
    package mutating func code(_ wire: inout Wire) {
        var (family, v4): (UInt8, UInt32) = ip.isV4 ? (4, ip.v4) : (6, 0)
        wire.field(&family)
        if family == 4 {
            wire.field(&v4)
            ip = IPAddress(v4: v4)
        } else {
            var (high, low) = (ip.high, ip.low)
            wire.field(&high)
            wire.field(&low)
            ip = IPAddress(high: high, low: low)
            // Reject an IPv4-mapped address here, so that each address has exactly one encoding.
            wire.require(family == 6 && !ip.isV4)
        }
        wire.field(&port)
    }
}
