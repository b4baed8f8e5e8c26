/// Identifies the rows of the replicated configuration in the `system` store. `SystemMachine` has
/// their layout.
package enum ConfigurationRows {
    /// The first byte of every key, and of the command that changes them.
    package static let tag: UInt8 = 128
    /// A row's value begins with the record's revision.
    private static let revisionBytes = 8

    /// The row that finalizing an upgrade from 0.6.0 stores. It belongs to no tenant, so it neither
    /// creates a tenant nor is lost when a script replaces a tenant's settings.
    package static let upgradeFromRelease6: (key: [UInt8], value: [UInt8]) = ([tag, 0, 6], [1])

    /// The row that a restore adds, as if the first command had stored it.
    package static var restorePause: (key: [UInt8], value: [UInt8]) {
        ([tag] + StoredRestorePause().key.bytes, UInt64(1).bigEndianBytes)
    }

    /// The value of a row with another record and the same revision.
    package static func value(_ old: [UInt8], with record: some StoredRecord) -> [UInt8] {
        Array(old.prefix(revisionBytes)) + record.value
    }

    /// Whether a key of the configuration belongs to a record that an operator would count.
    package static func isRecord(_ key: [UInt8]) -> Bool {
        let others = [0, StoredKind.restorePause.rawValue, StoredKind.loginRequirement.rawValue]
        return !others.contains { key.starts(with: [tag, $0]) }
    }

    /// The record in a row of the configuration, or nil if it is of another kind.
    package static func record<Record: StoredRecord>(
        _ type: Record.Type, key: [UInt8], value: [UInt8]
    ) -> Record? {
        guard let key = StoredKey(bytes: key.dropFirst()), key.kind == Record.kind else {
            return nil
        }
        return Record(key: key, value: Array(value.dropFirst(revisionBytes)))
    }
}
