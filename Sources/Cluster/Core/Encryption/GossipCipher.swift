import Base

/// The bytes of a sealed message.
///
/// ```
///  129 u8 | key id u32 | session u64 u64 | number u64 | sealed message | tag 16
/// ```
/// Everything in front of the message is bound to it, and so is how it travels. The first byte
/// tells a sealed message from a plain one, which begins with its format (1 to 127).
package enum CipherFormat {
    package static let version: UInt8 = 129
    static let headByteCount = 29
    /// What sealing adds.
    package static let overhead = headByteCount + AuthenticatedCipher.tagByteCount
}

/// How a message travels: what was sealed for one way is not opened on the other.
package enum GossipCarrier: UInt8, Sendable {
    case datagram = 1
    case stream = 2
}

/// What became of bytes that should be a sealed message.
package enum CipherOutcome: Equatable, Sendable {
    case message([UInt8])
    /// Plain, or cut off.
    case notSealed
    /// By a key that this node does not have.
    case unknownKey(UInt32)
    /// Changed on the way, or made by somebody without the key.
    case forged
    /// Came before, or much too late.
    case replayed
}

/// Seals what a node says and opens what it hears, by keys that the cluster shares.
///
/// Rotation, by a restart of each node for each step: every node first accepts the new key (behind
/// the old), then uses it (in front), then drops the old one. Numbers of each sender are taken once
/// (`ReplayWindow`); after a restart a node has forgotten them, and what is played to it then is
/// old news, which changes nothing. Owned by one loop. Limits: `keysMax`, `peersMax`.
package struct GossipCipher {
    package static let keysMax = 8
    /// Senders whose numbers are remembered; the one that has been silent longest goes first.
    package static let peersMax = 2 * MembershipLimits.membersMax

    private struct Peer {
        var cipher: AuthenticatedCipher
        var datagrams = ReplayWindow()
        var streams = ReplayWindow()
        /// Position in the order of use.
        var lastUse: UInt64
    }

    private struct PeerKey: Hashable {
        var key: UInt32
        var session: CipherSession
    }

    private let keys: [ClusterKey]
    private let session: CipherSession
    private var cipher: AuthenticatedCipher
    private var number: UInt64 = 0
    /// Looked up only: its order reaches nothing.
    private var peers: [PeerKey: Peer] = [:]
    private var uses: UInt64 = 0

    /// `keys`: the first seals, all open. `session`: 128 unpredictable bits, new with each start.
    package init(keys: [ClusterKey], session: CipherSession) {
        invariant(
            !keys.isEmpty && keys.count <= Self.keysMax,
            "invalid number of cluster keys: \(keys.count)")
        self.keys = keys
        self.session = session
        cipher = keys[0].cipher(for: session)
    }

    /// Appends the message sealed.
    package mutating func seal(
        _ message: RawSpan, for carrier: GossipCarrier, into writer: inout ByteWriter
    ) {
        number += 1
        let start = writer.count
        writer.append(CipherFormat.version)
        writer.append(bigEndian: keys[0].id)
        writer.append(bigEndian: session.high)
        writer.append(bigEndian: session.low)
        writer.append(bigEndian: number)
        let bound = Array(writer.bytes[start...]) + [carrier.rawValue]
        bound.withRawSpan { cipher.seal(message, number: number, bound: $0, into: &writer) }
    }

    package mutating func open(_ bytes: RawSpan, from carrier: GossipCarrier) -> CipherOutcome {
        guard let head = Self.readHead(bytes) else { return .notSealed }
        guard let key = keys.first(where: { $0.id == head.key }) else {
            return .unknownKey(head.key)
        }
        let position = PeerKey(key: head.key, session: head.session)
        var peer =
            peers[position] ?? Peer(cipher: key.cipher(for: head.session), lastUse: 0)
        let isNew =
            carrier == .datagram
            ? peer.datagrams.admits(head.number) : peer.streams.admits(head.number)
        guard isNew else { return .replayed }
        let bound =
            bytes.array(ByteRange(offset: 0, count: CipherFormat.headByteCount)) + [
                carrier.rawValue
            ]
        let sealed = bytes.extracting(CipherFormat.headByteCount..<bytes.byteCount)
        let message = bound.withRawSpan {
            peer.cipher.open(sealed, number: head.number, bound: $0)
        }
        guard let message else { return .forged }
        switch carrier {
        case .datagram: peer.datagrams.take(head.number)
        case .stream: peer.streams.take(head.number)
        }
        uses += 1
        peer.lastUse = uses
        makeRoom(for: position)
        peers[position] = peer
        return .message(message)
    }

    private static func readHead(
        _ bytes: RawSpan
    ) -> (key: UInt32, session: CipherSession, number: UInt64)? {
        guard bytes.byteCount >= CipherFormat.overhead else { return nil }
        var reader = ByteReader(bytes)
        do throws(ByteShortage) {
            guard try reader.readUInt8(bytes) == CipherFormat.version else { return nil }
            let key = try reader.readUInt32(bytes)
            let high = try reader.readUInt64(bytes)
            let session = CipherSession(high: high, low: try reader.readUInt64(bytes))
            return (key, session, try reader.readUInt64(bytes))
        } catch {
            return nil
        }
    }

    private mutating func makeRoom(for position: PeerKey) {
        guard peers.count >= Self.peersMax, peers[position] == nil,
            let oldest = peers.min(by: { $0.value.lastUse < $1.value.lastUse })
        else { return }
        peers[oldest.key] = nil
    }
}
