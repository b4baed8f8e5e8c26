/// A record of the replicated configuration.
package protocol StoredRecord: Equatable, Sendable {
    static var kind: StoredKind { get }

    var key: StoredKey { get }

    /// Why the record cannot be stored, with the remedy; nil if it is valid.
    var problem: String? { get }

    /// The encoding of the fields that are not in the key.
    var value: [UInt8] { get }

    /// Returns nil if the bytes are not a record of this kind.
    init?(key: StoredKey, value: [UInt8])
}

/// A record and the revision of the batch that last wrote it. Revisions start at 1, are the same
/// on every node, and are never used twice.
package struct Versioned<Record: StoredRecord>: Equatable, Sendable {
    package let record: Record
    package let revision: UInt64
}

/// A record that cannot be stored. The description says why, and what to do.
package struct StoredRecordError: Error, Equatable, CustomStringConvertible {
    package let description: String
}
