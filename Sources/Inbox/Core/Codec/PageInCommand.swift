import Base

/// Moves paged entries of a queue into memory on every replica.
///
/// A replica cannot read its store while it applies a command, so the leader reads the rows and
/// sends their fields through the log. The command has no effect unless `first` is still the
/// oldest paged entry and `gaps` has not changed, which makes a retry safe.
package struct PageInCommand: Equatable, Sendable {
    /// The fields of an entry's row, without the message.
    package struct Entry: Equatable, Sendable {
        package var flags: UInt8
        /// The expiry in range time, in milliseconds, or 0 if the entry never expires.
        package var expiresAt: UInt64
        package var byteCount: UInt32
        /// The tags follow the list of entries, if any entry has one.
        var member = MemberTag.none

        var gapLength: UInt64? { PagedGaps.length(flags: flags, expiresAt: expiresAt) }
    }

    package var session: SessionName
    package var incarnation: UInt64
    /// Sequence of the first entry; each of the others follows the one before it.
    package var first: UInt64
    package var entries: [Entry]
    /// The queue's gaps when the rows were read. If it has any, they follow the tags.
    var gaps = PagedGaps()

    func encode(into writer: inout ByteWriter) {
        session.encode(into: &writer)
        writer.append(bigEndian: incarnation)
        writer.append(bigEndian: first)
        writer.append(list16: entries) {
            $0.append($1.flags)
            $0.append(bigEndian: $1.expiresAt)
            $0.append(bigEndian: $1.byteCount)
        }
        guard entries.contains(where: { $0.member != .none }) || !gaps.isEmpty else { return }
        for entry in entries { writer.append(bigEndian: entry.member.rawValue) }
        if !gaps.isEmpty { gaps.encode(into: &writer) }
    }
}

extension PageInCommand {
    init(_ fields: inout FieldReader) {
        session = SessionName(&fields)
        incarnation = fields.u64()
        first = fields.u64()
        entries = fields.list16 { Entry(flags: $0.u8(), expiresAt: $0.u64(), byteCount: $0.u32()) }
        guard fields.remaining > 0 else { return }
        for index in entries.indices { entries[index].member = MemberTag(rawValue: fields.u32()) }
        if fields.remaining > 0 { gaps = PagedGaps(&fields) }
    }
}

extension PageInCommand.Entry {
    /// Nil if `row` is not the value of an entry's row.
    init?(row: [UInt8], isOfGroup: Bool) {
        let entry: Self? = row.withUnsafeBytes { bytes in
            var fields = FieldReader(bytes)
            guard fields.u8() == InboxLimits.formatVersion else { return nil }
            var entry = Self(flags: fields.u8(), expiresAt: fields.u64(), byteCount: 0)
            let ids = fields.slice(Int(fields.u8()) * 4)
            if isOfGroup { entry.member = MemberTag(subscriptionIDs: ids) }
            if fields.u8() == 0 {
                entry.byteCount = UInt32(fields.remaining)
            } else {
                // Bucket, stamp and ordinal of the shared body.
                _ = fields.slice(12)
                entry.byteCount = fields.u32()
            }
            return fields.isValid ? entry : nil
        }
        guard let entry else { return nil }
        self = entry
    }
}
