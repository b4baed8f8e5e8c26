import Base

/// A query for the longest queues in one part of a range. From `ClusterVersion.definitions` on.
///
/// ```
///   tenant s16 | of groups u8 | first bucket u16 | limit u16
/// ```
package struct BacklogQuery: Equatable, Sendable {
    /// Empty for all tenants.
    package var tenant: [UInt8]
    /// Selects all shared groups, instead of the persistent sessions that have a backlog.
    package var isOfGroups: Bool
    package var firstBucket: UInt16 = 0
    package var limit: UInt16

    package init(tenant: [UInt8], isOfGroups: Bool, limit: UInt16) {
        self.tenant = tenant
        self.isOfGroups = isOfGroups
        self.limit = limit
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: tenant)
        writer.append(isOfGroups ? 1 : 0)
        writer.append(bigEndian: firstBucket)
        writer.append(bigEndian: limit)
    }

    init(_ fields: inout FieldReader) {
        tenant = fields.bytes16()
        isOfGroups = fields.flag()
        firstBucket = fields.u16()
        limit = fields.u16()
    }
}

/// The response to a `BacklogQuery`.
///
/// ```
///   list16 of (tenant s16 | client ID s16 | messages u32) | is truncated u8 | next bucket u32
/// ```
package struct BacklogPage: Equatable, Sendable {
    /// One queue.
    package struct Entry: Equatable, Sendable {
        package var name: SessionName
        package var messages: UInt32
    }

    /// The longest first.
    package var entries: [Entry] = []
    /// Whether the part has further queues that the query selects.
    package var isTruncated = false
    /// The bucket at which to continue, which may be in the next range. Nil after the last bucket.
    package var nextBucket: UInt16?

    package static func decode(_ bytes: [UInt8]) -> BacklogPage? {
        InboxResult.decode(bytes) { fields in
            BacklogPage(
                entries: fields.list16 { Entry(name: SessionName(&$0), messages: $0.u32()) },
                isTruncated: fields.flag(), nextBucket: UInt16(exactly: fields.u32()))
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(list16: entries) { writer, entry in
            entry.name.encode(into: &writer)
            writer.append(bigEndian: entry.messages)
        }
        writer.append(isTruncated ? 1 : 0)
        writer.append(bigEndian: nextBucket.map { UInt32($0) } ?? UInt32.max)
    }
}
