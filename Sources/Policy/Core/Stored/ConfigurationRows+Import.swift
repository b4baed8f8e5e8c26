/// The rows of a configuration that comes from another broker.
extension ConfigurationRows {
    /// The rows of a new configuration, as if its first command had stored these records.
    package static func rows<Record: StoredRecord>(
        of records: [Record]
    ) -> [(key: [UInt8], value: [UInt8])] {
        guard !records.isEmpty else { return [] }
        var revisions = StoredRevisions()
        revisions.last = 1
        revisions[Record.kind] = 1
        let head = revisions.last.bigEndianBytes
        return [([tag, 0], revisions.bytes)]
            + records.map { ([tag] + $0.key.bytes, head + $0.value) }
    }
}
