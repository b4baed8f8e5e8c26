import Base

/// The kinds of records in the replicated configuration. The raw values are stored.
package enum StoredKind: UInt8, CaseIterable, Sendable {
    case tenant = 1
    case user
    case rules
    case ban
    case apiKey
    case connector
    case stream
    case group
    case purge
    case restorePause
    case deletedTenant
    case loginRequirement

    /// The position in `allCases`.
    var index: Int { Int(rawValue) - 1 }
}

/// Identifies one record of the replicated configuration.
///
/// ```
///   kind u8 | tenant (empty for the whole cluster) | 0 | name
/// ```
/// The records of one kind and tenant are therefore adjacent, and sorted by name.
package struct StoredKey: Hashable, Sendable {
    /// The maximum size of an encoded key. It has room for the longest name of any kind.
    static let bytesMax = StoredLimits.nameBytesMax + 128

    package let kind: StoredKind
    /// Nil if the record applies to the whole cluster.
    package let tenant: TenantName?
    let bytes: [UInt8]

    init(kind: StoredKind, tenant: TenantName?, name: [UInt8]) {
        self.kind = kind
        self.tenant = tenant
        var bytes: [UInt8] = []
        bytes.reserveCapacity(2 + (tenant?.text.utf8.count ?? 0) + name.count)
        bytes.append(kind.rawValue)
        if let tenant { bytes += tenant.text.utf8 }
        bytes.append(0)
        bytes += name
        self.bytes = bytes
    }

    package static func tenant(_ name: TenantName) -> StoredKey {
        StoredKey(kind: .tenant, tenant: name, name: [])
    }

    package static func user(_ name: String, in tenant: TenantName) -> StoredKey {
        StoredKey(kind: .user, tenant: tenant, name: Array(name.utf8))
    }

    package static func rules(of tenant: TenantName?) -> StoredKey {
        StoredKey(kind: .rules, tenant: tenant, name: [])
    }

    package static func ban(_ target: StoredBan.Target, in tenant: TenantName?) -> StoredKey {
        StoredKey(kind: .ban, tenant: tenant, name: target.bytes)
    }

    package static func apiKey(_ name: String, in tenant: TenantName?) -> StoredKey {
        StoredKey(kind: .apiKey, tenant: tenant, name: Array(name.utf8))
    }

    package static func connector(_ role: StoredConnector.Role, _ name: String) -> StoredKey {
        StoredKey(kind: .connector, tenant: nil, name: Array("\(role.rawValue)/\(name)".utf8))
    }

    package static func group(_ name: String, in tenant: TenantName) -> StoredKey {
        StoredKey(kind: .group, tenant: tenant, name: Array(name.utf8))
    }

    package static func stream(_ name: String, in tenant: TenantName) -> StoredKey {
        StoredKey(kind: .stream, tenant: tenant, name: Array(name.utf8))
    }

    var name: [UInt8] { Array(bytes.dropFirst(2 + (tenant?.text.utf8.count ?? 0))) }
}

extension StoredKey {
    init?(bytes: ArraySlice<UInt8>) {
        guard bytes.count <= Self.bytesMax, let first = bytes.first,
            let kind = StoredKind(rawValue: first), let end = bytes.firstIndex(of: 0)
        else { return nil }
        let text = String(decoding: bytes[..<end].dropFirst(), as: UTF8.self)
        let tenant = TenantName(text)
        guard tenant != nil || text.isEmpty else { return nil }
        self.init(kind: kind, tenant: tenant, name: Array(bytes[(end + 1)...]))
    }
}
