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

    package static func encode(_ memberUpdate: MemberUpdate, into writer: inout ByteWriter) {
        GossipUpdate.member(memberUpdate).encode(into: &writer)
    }

    package static func encode(
        _ update: MetadataEntry, of node: NodeID, epoch: LivenessEpoch,
        into writer: inout ByteWriter
    ) {
        GossipUpdate.metadataEntry(update, of: node, epoch: epoch).encode(into: &writer)
    }

    /// Parses the next update.
    package static func decode(
        _ bytes: RawSpan, reader: inout ByteReader
    ) throws(ByteShortage) -> GossipUpdate {
        try GossipUpdate(bytes, reader: &reader)
    }
}

extension HybridStamp: WireID {}
extension MemberState: WireValue {}

extension GossipUpdate: WireMessage {
    enum Kind: UInt8, WireValue { case member = 1, metadataEntry }

    package func write(to wire: inout Wire) {
        switch self {
        case .member(let update): wire.put(Kind.member, update)
        case .metadataEntry(let entry, let node, let epoch):
            wire.put(Kind.metadataEntry, node, epoch, entry.previous, entry)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        guard wire.read() as Kind == .metadataEntry else { return .member(wire.read()) }
        let (node, epoch): (NodeID, LivenessEpoch) = (wire.read(), wire.read())
        var entry = MetadataEntry(name: "", value: nil, stamp: .none, previous: wire.read())
        entry.code(&wire)
        return .metadataEntry(entry, of: node, epoch: epoch)
    }
}

extension MemberUpdate: WireRecord {
    package static var blank: Self {
        Self(node: NodeID(0), epoch: LivenessEpoch(0), address: .blank)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&state)
        wire.field(&node)
        wire.field(&epoch)
        wire.field(&incarnation)
        wire.field(&address)
        wire.field(&versions.oldest)
        wire.field(&versions.newest)
        if state == .suspect { wire.field(&accuser) }
        wire.require(node.rawValue != 0 && versions.oldest <= versions.newest)
        // Reject the maximum epoch and incarnation, because no later update could supersede them.
        wire.require(incarnation < .max && epoch.rawValue < .max)
    }
}

extension MetadataEntry: WireRecord {
    package static var blank: Self { Self(name: "", value: nil, stamp: .none) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&stamp)
        var (text, bytes) = (Array(name.utf8), value ?? [])
        let count = wire.count(text.count, .u8)
        wire.bytes(&text, count: count)
        var size = value == nil ? 0 : bytes.count + 1
        wire.number(&size, .u16)
        wire.bytes(&bytes, count: max(size - 1, 0))
        (name, value) = (String(decoding: text, as: UTF8.self), size == 0 ? nil : bytes)
        wire.require(isWithinLimits && stamp.rawValue < .max)
    }
}
