import Base
import NodeSetup
import Policy

/// Gives logins with the same large result of `rulesQuery` one grant, so that a user's connections
/// do not multiply its memory. Safe to use from any thread. It keeps no grant alive.
struct SharedGrants: Sendable {
    /// A grant, while a client or the cache has it.
    private struct Entry {
        weak var grant: LoginGrant?
    }

    /// About 100 rows. Each device of a fleet has fewer, and would gain nothing from an entry.
    private static let sharedBytesMin = 4_096

    /// By the digest of the result.
    private let entries = Guarded<[[UInt8]: Entry]>([:])

    /// `options` must be the same in every call.
    func grant(_ result: DatabaseRows, _ options: PostgresConfiguration, skip: (String) -> Void)
        throws(DatabaseFailure) -> LoginGrant
    {
        guard result.bytes >= Self.sharedBytesMin else {
            return try DatabaseRules.grant(result, options, skip: skip)
        }
        let key = Self.digest(result)
        if let known = entries.withLock({ $0[key]?.grant }) { return known }
        let grant = try DatabaseRules.grant(result, options, isShared: true, skip: skip)
        entries.withLock {
            if $0.count == $0.capacity {
                $0 = $0.filter { $0.value.grant != nil }
                $0.reserveCapacity(2 * $0.count)
            }
            $0[key] = Entry(grant: grant)
        }
        return grant
    }

    /// The separators are bytes that UTF-8 lacks.
    private static func digest(_ result: DatabaseRows) -> [UInt8] {
        var bytes: [UInt8] = []
        for row in [result.columns.map(Optional.some)] + result.rows {
            for value in row {
                bytes += (value ?? "").utf8
                bytes.append(value == nil ? 0xFD : 0xFE)
            }
            bytes.append(0xFF)
        }
        return Digest.sha256(bytes)
    }
}
