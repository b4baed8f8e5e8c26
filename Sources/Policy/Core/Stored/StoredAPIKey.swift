import Base

/// A key of the HTTP API. Only its digest is stored. Each tenant has its own key names.
///
/// ```
///   value:  SHA-256 of the key, 32 bytes | role u8 | created at u64 (milliseconds since 1970)
///           | expires at u64 | last used at u64     (0 for none; both absent if both are 0)
/// ```
package struct StoredAPIKey: StoredRecord {
    package static let kind = StoredKind.apiKey
    static let digestBytes = 32
    private static let timeBytes = MemoryLayout<UInt64>.size
    /// The digest, the role and the time of creation, which every record has.
    private static let requiredBytes = digestBytes + 1 + timeBytes

    /// The tenant that the key is limited to; nil for the whole cluster.
    package var tenant: TenantName?
    package var name: String
    package var role: APIRole
    /// The SHA-256 digest of the key.
    package var digest: [UInt8]
    package var createdAt: WallTime
    /// The key is refused from this time on, but stays stored.
    package var expiresAt: WallTime?
    package var lastUsedAt: WallTime?

    package init(
        tenant: TenantName?, name: String, role: APIRole, digest: [UInt8], createdAt: WallTime
    ) {
        self.tenant = tenant
        self.name = name
        self.role = role
        self.digest = digest
        self.createdAt = createdAt
    }

    package static func digest(of secret: String) -> [UInt8] { Digest.sha256(Array(secret.utf8)) }

    package var key: StoredKey { .apiKey(name, in: tenant) }

    package func isExpired(at now: WallTime) -> Bool { expiresAt.map { $0 <= now } ?? false }

    package var problem: String? {
        if role == .metrics, tenant != nil {
            return "metrics cover all tenants, so a key with the role metrics cannot have a tenant"
        }
        guard TenantName(name) != nil else {
            return "a key name must have 1 to 64 letters, digits, '-', '_' and '.', and cannot "
                + "begin with '-' or '.'"
        }
        return digest.count == Self.digestBytes ? nil : "the digest must be a SHA-256 of 32 bytes"
    }

    package var value: [UInt8] {
        let later = expiresAt == nil && lastUsedAt == nil ? [] : [expiresAt, lastUsedAt]
        let times: [UInt8] = ([createdAt] + later).flatMap {
            ($0?.milliseconds ?? 0).bigEndianBytes
        }
        return digest + [role.storedByte] + times
    }

    package init?(key: StoredKey, value: [UInt8]) {
        guard value.count >= Self.requiredBytes,
            let role = APIRole.allCases.first(where: { $0.storedByte == value[Self.digestBytes] })
        else { return nil }
        let createdAt = UInt64(bigEndianBytes: value[(Self.digestBytes + 1)...])
        self.init(
            tenant: key.tenant, name: String(decoding: key.name, as: UTF8.self), role: role,
            digest: Array(value.prefix(Self.digestBytes)),
            createdAt: WallTime(milliseconds: createdAt))
        let later = value.dropFirst(Self.requiredBytes)
        guard later.count >= 2 * Self.timeBytes else { return }
        expiresAt = Self.optionalTime(later)
        lastUsedAt = Self.optionalTime(later.dropFirst(Self.timeBytes))
    }

    private static func optionalTime(_ bytes: ArraySlice<UInt8>) -> WallTime? {
        let milliseconds = UInt64(bigEndianBytes: bytes)
        return milliseconds == 0 ? nil : WallTime(milliseconds: milliseconds)
    }
}

extension APIRole {
    fileprivate var storedByte: UInt8 {
        switch self {
        case .viewer: 1
        case .operator: 2
        case .admin: 3
        case .metrics: 4
        case .publisher: 5
        }
    }
}
