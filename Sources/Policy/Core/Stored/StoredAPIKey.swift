import Base

/// A key of the HTTP API. Only its digest is stored. Each tenant has its own key names.
///
/// ```
///   value:  SHA-256 of the key, 32 bytes | role u8 | created at u64 (milliseconds since 1970)
/// ```
package struct StoredAPIKey: StoredRecord {
    package static let kind = StoredKind.apiKey
    static let digestBytes = 32

    /// The tenant that the key is limited to; nil for the whole cluster.
    package var tenant: TenantName?
    package var name: String
    package var role: APIRole
    /// The SHA-256 digest of the key.
    package var digest: [UInt8]
    package var createdAt: WallTime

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

    package var problem: String? {
        guard TenantName(name) != nil else {
            return "a key name must have 1 to 64 letters, digits, '-', '_' and '.', and cannot "
                + "begin with '-' or '.'"
        }
        return digest.count == Self.digestBytes ? nil : "the digest must be a SHA-256 of 32 bytes"
    }

    package var value: [UInt8] {
        digest + [role.storedByte] + createdAt.milliseconds.bigEndianBytes
    }

    package init?(key: StoredKey, value: [UInt8]) {
        guard value.count >= Self.digestBytes + 9,
            let role = APIRole.allCases.first(where: { $0.storedByte == value[Self.digestBytes] })
        else { return nil }
        let createdAt = UInt64(bigEndianBytes: value[(Self.digestBytes + 1)...])
        self.init(
            tenant: key.tenant, name: String(decoding: key.name, as: UTF8.self), role: role,
            digest: Array(value.prefix(Self.digestBytes)),
            createdAt: WallTime(milliseconds: createdAt))
    }
}

extension APIRole {
    fileprivate var storedByte: UInt8 {
        switch self {
        case .viewer: 1
        case .operator: 2
        case .admin: 3
        }
    }
}
