import Base

/// The secrets from which a node derives the keys of its session tickets: its own, and those that
/// it has received from other nodes.
///
/// ```
///   own:     current (encrypts, decrypts) -> previous -> oldest (decrypt) -> discarded
///   others:  decrypt until they expire
/// ```
/// Each node encrypts with a random secret of its own, so nodes need not agree on anything. Secrets
/// exist only in memory and expire `ownMax` periods after their creation, which limits how long a
/// stolen one is useful. Shared by all loops. The lock is taken briefly during handshakes, and
/// never on the data path. At most `othersMax` secrets of other nodes are kept.
package final class TLSTicketSecrets: Sendable {
    /// The default time for which a secret encrypts new tickets.
    package static let period = Duration.seconds(8 * 3600)
    /// How long a ticket is valid. Its secret lives at least this long after it was last used.
    static let ticketLifetime = period * (ownMax - 1)
    private static let ownMax = 3
    /// Three for each of 500 nodes, and room for those of restarted nodes.
    private static let othersMax = 4096

    struct Secret {
        static let nameByteCount = 16
        static let byteCount = 32

        /// Identifies the secret in a ticket. Not confidential.
        var name = SecureRandom.bytes(nameByteCount)
        var bytes = SecureRandom.bytes(byteCount)
        let expiry: Instant
        /// By the listener's name. They are kept here so that they are discarded with the secret.
        let derived = Guarded<[[UInt8]: TLSTicketKeys.Derived]>([:])

        /// Calls `derive` only for a listener's first ticket.
        func keys(
            of listener: [UInt8], derive: () -> TLSTicketKeys.Derived
        ) -> TLSTicketKeys.Derived {
            if let known = derived.withLock({ $0[listener] }) { return known }
            let keys = derive()
            derived.withLock { $0[listener] = keys }
            return keys
        }
    }

    private struct State {
        /// The current secret comes first.
        var own: [Secret] = []
        var rotatesAt = Instant.zero
        /// Whether `renew` has not reported the current secret yet.
        var isNew = false
        /// Keyed by name.
        var others: [[UInt8]: Secret] = [:]
        /// Ages at each rotation, so that a saved session is not kept for longer than a secret.
        var sessions = TLSSessionCache()
    }

    private let state = Guarded(State())
    private let period: Duration
    private var lifetime: Duration { period * Self.ownMax }

    package init(period: Duration = TLSTicketSecrets.period) {
        self.period = period
        rotate()
    }

    /// Generates a new current secret and discards the oldest.
    package func rotate() { state.withLock { rotate(&$0, System.now) } }

    private func rotate(_ state: inout State, _ now: Instant) {
        state.own = Array(([Secret(expiry: now + lifetime)] + state.own).prefix(Self.ownMax))
        state.rotatesAt = now + period
        state.isNew = true
        state.sessions.age()
    }

    /// Rotates if that is due, and discards expired secrets. Returns true if the current secret has
    /// changed since the previous call, so that other nodes need it.
    package func renew(now: Instant) -> Bool {
        state.withLock { state in
            if now >= state.rotatesAt { rotate(&state, now) }
            state.own.removeAll { $0.expiry <= now }
            for (name, secret) in state.others where secret.expiry <= now {
                state.others[name] = nil
            }
            defer { state.isNew = false }
            return state.isNew
        }
    }

    /// The secret that encrypts new tickets.
    var current: Secret {
        state.withLock { state in
            let now = System.now
            if now >= state.rotatesAt { rotate(&state, now) }
            return state.own[0]
        }
    }

    /// Returns the secret with this name unless it has expired, and whether it is the current one.
    func find(_ name: [UInt8]) -> (secret: Secret, isCurrent: Bool)? {
        state.withLock { state in
            guard let secret = state.own.first(where: { $0.name == name }) ?? state.others[name],
                System.now < secret.expiry
            else { return nil }
            return (secret, name == state.own[0].name)
        }
    }

    // MARK: Sessions without tickets

    func store(session: [UInt8], as key: [UInt8]) {
        state.withLock { $0.sessions.store(session, as: key) }
    }

    func session(_ key: [UInt8]) -> [UInt8]? { state.withLock { $0.sessions.find(key) } }

    // MARK: Exchange between nodes

    /// Encodes this node's secrets. With `includingOthers`, it adds those of other nodes, from
    /// which a restarted node recovers its earlier secrets.
    ///
    /// ```
    ///   per secret:  name 16 | secret 32 | milliseconds until it expires u32
    /// ```
    package func encode(includingOthers: Bool, now: Instant, into writer: inout ByteWriter) {
        let secrets = state.withLock { $0.own + (includingOthers ? Array($0.others.values) : []) }
        for secret in secrets where now < secret.expiry {
            writer.append(secret.name)
            writer.append(secret.bytes)
            writer.append(
                bigEndian: UInt32(clamping: secret.expiry.nanoseconds(since: now) / 1_000_000))
        }
    }

    /// Adds the secrets that another node has encoded. A known secret keeps its expiry. Malformed
    /// input adds nothing.
    package func learn(_ encoded: RawSpan, now: Instant) {
        guard let secrets = try? decode(encoded, now: now) else { return }
        state.withLock { state in
            for secret in secrets where state.others[secret.name] == nil {
                if state.own.contains(where: { $0.name == secret.name }) { continue }
                state.others[secret.name] = secret
            }
            guard state.others.count > Self.othersMax else { return }
            let oldestFirst = state.others.values.sorted { $0.expiry < $1.expiry }
            for secret in oldestFirst.dropLast(Self.othersMax) { state.others[secret.name] = nil }
        }
    }

    private func decode(_ encoded: RawSpan, now: Instant) throws(ByteShortage) -> [Secret] {
        var reader = ByteReader(encoded)
        var secrets: [Secret] = []
        while !reader.isAtEnd, secrets.count < Self.ownMax + Self.othersMax {
            let name = encoded.array(try reader.take(Secret.nameByteCount))
            let bytes = encoded.array(try reader.take(Secret.byteCount))
            let left = Duration.milliseconds(try reader.readUInt32(encoded))
            secrets.append(Secret(name: name, bytes: bytes, expiry: now + min(left, lifetime)))
        }
        return secrets
    }
}
