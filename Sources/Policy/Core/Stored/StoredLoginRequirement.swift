/// Says that the cluster requires logins. The first node with logins stores it, and only an
/// operator deletes it. It has no tenant, name or value, and needs
/// `ClusterVersion.storesLoginRequirement`.
package struct StoredLoginRequirement: StoredRecord {
    package static let kind = StoredKind.loginRequirement

    package init() {}

    package init?(key: StoredKey, value: [UInt8]) {}

    package var key: StoredKey { StoredKey(kind: .loginRequirement, tenant: nil, name: []) }
    package var problem: String? { nil }
    package var value: [UInt8] { [] }
}

extension StoredConfiguration {
    package var requiresLogins: Bool { count(of: .loginRequirement) > 0 }
}
