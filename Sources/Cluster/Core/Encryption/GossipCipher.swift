import Base

/// The format of an encrypted gossip message.
///
/// ```
///   129 u8 | key ID u32 | session u64 u64 | number u64 | ciphertext | tag 16
/// ```
/// The header and the transport (datagram or stream) are authenticated as associated data. The
/// first byte distinguishes an encrypted message from a plaintext one, which begins with its format
/// number (1 to 127).
package enum CipherFormat {
    package static let version: UInt8 = 129
    static let headByteCount = 29
    /// The number of bytes that encryption adds.
    package static let overhead = headByteCount + AuthenticatedCipher.tagByteCount
}

/// The transport of a message. A message encrypted for one transport cannot be decrypted as the
/// other.
package enum GossipCarrier: UInt8, Sendable {
    case datagram = 1
    case stream = 2
}

/// The result of decrypting a message.
package enum CipherOutcome: Equatable, Sendable {
    case message([UInt8])
    /// The message is plaintext or truncated.
    case notSealed
    /// The message was encrypted with a key that this node does not have.
    case unknownKey(UInt32)
    /// Authentication failed: the message was modified in transit or made without the key.
    case forged
    /// The message is a replay, or too old for the replay window.
    case replayed
}

/// Encrypts outgoing and decrypts incoming gossip with the cluster's shared keys.
///
/// Keys are rotated in three steps, each on every node: add the new key after the old one, move it
/// to the front, then remove the old one.
///
/// Each sequence number of a sender is accepted once (`ReplayWindow`). A restarted node has lost
/// its windows, but a message replayed to it contains only outdated updates, which have no effect.
/// Owned by one loop. Bounded by `keysMax` and `peersMax`.
package struct GossipCipher {
    package static let keysMax = 8
    /// The maximum number of senders whose replay windows are kept. The least recently heard sender
    /// is evicted first.
    package static let peersMax = 2 * MembershipLimits.membersMax

    private struct Peer {
        var cipher: AuthenticatedCipher
        var datagrams = ReplayWindow()
        var streams = ReplayWindow()
        /// The value of `uses` at the last use, for LRU eviction.
        var lastUse: UInt64
    }

    private struct PeerKey: Hashable {
        var key: UInt32
        var session: CipherSession
    }

    private var keys: [ClusterKey]
    private let session: CipherSession
    private var cipher: AuthenticatedCipher
    private var number: UInt64 = 0
    /// No result depends on this dictionary's iteration order.
    private var peers: [PeerKey: Peer] = [:]
    private var uses: UInt64 = 0

    /// The first of `keys` encrypts, and all of them decrypt. `session` must be 128 unpredictable
    /// bits, generated at each start.
    package init(keys: [ClusterKey], session: CipherSession) {
        invariant(
            !keys.isEmpty && keys.count <= Self.keysMax,
            "invalid number of cluster keys: \(keys.count)")
        self.keys = keys
        self.session = session
        cipher = keys[0].cipher(for: session)
    }

    /// Changes the keys. The sequence numbers continue, so no nonce repeats if a key returns.
    package mutating func replaceKeys(with fresh: [ClusterKey]) {
        invariant(
            !fresh.isEmpty && fresh.count <= Self.keysMax,
            "invalid number of cluster keys: \(fresh.count)")
        keys = fresh
        cipher = fresh[0].cipher(for: session)
    }

    package func hasKeys(_ others: [ClusterKey]) -> Bool { keys == others }

    /// Encrypts a message and appends it to `writer`.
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
