import Base

/// The response to a `search` query.
package struct SearchResponse: Equatable, Sendable {
    /// A session that meets the criteria, with its selected subscriptions if they were requested.
    package struct Match: Equatable, Sendable {
        package var summary: SessionSummary
        package var subscriptions: [StoredSubscription]
    }

    package var matches: [Match]
    /// The start of the next page, which may be in the next range. Empty at the end of the last
    /// range.
    package var cursor: [UInt8]

    package static func decode(_ bytes: [UInt8]) -> SearchResponse? {
        InboxResult.decode(bytes) { fields in
            let matches = fields.list16 { fields in
                Match(
                    summary: SessionSummary(&fields),
                    subscriptions: fields.list16 { StoredSubscription(&$0) })
            }
            return SearchResponse(matches: matches, cursor: fields.bytes16())
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(list16: matches) { writer, match in
            match.summary.encode(into: &writer)
            writer.append(list16: match.subscriptions) { $1.encode(into: &$0) }
        }
        writer.append(lengthPrefixed16: cursor)
    }
}

/// The members and the backlog of a shared group.
package struct GroupSummary: Equatable, Sendable {
    /// The filter as its members subscribed to it, such as `$share/group/a/#`.
    package var name: [UInt8] = []
    package var members: UInt32 = 0
    package var onlineMembers: UInt32 = 0
    /// The messages in the group's queue. Leased messages count until they are acknowledged.
    package var queuedMessages: UInt32 = 0
    package var queuedBytes: UInt64 = 0
    /// The messages of that queue that members hold and have not acknowledged.
    package var leasedMessages: UInt32 = 0

    package init() {}

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: name)
        writer.append(bigEndian: members)
        writer.append(bigEndian: onlineMembers)
        writer.append(bigEndian: queuedMessages)
        writer.append(bigEndian: queuedBytes)
        writer.append(bigEndian: leasedMessages)
    }

    init(_ fields: inout FieldReader) {
        name = fields.bytes16()
        members = fields.u32()
        onlineMembers = fields.u32()
        queuedMessages = fields.u32()
        queuedBytes = fields.u64()
        leasedMessages = fields.u32()
    }
}

/// The response to a `groups` query.
package struct GroupsResponse: Equatable, Sendable {
    package var groups: [GroupSummary]
    /// As in `SearchResponse`.
    package var cursor: [UInt8]

    package static func decode(_ bytes: [UInt8]) -> GroupsResponse? {
        InboxResult.decode(bytes) {
            GroupsResponse(groups: $0.list16 { GroupSummary(&$0) }, cursor: $0.bytes16())
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(list16: groups) { $1.encode(into: &$0) }
        writer.append(lengthPrefixed16: cursor)
    }
}

/// The result of `expireTenant`.
package struct ExpiryResult: Equatable, Sendable {
    /// The number of sessions that the command has ended.
    package var count: UInt32
    /// The bucket at which to continue, which may be in the next range. Nil after the last bucket.
    package var nextBucket: UInt16?

    package static func decode(_ bytes: [UInt8]) -> ExpiryResult? {
        InboxResult.decode(bytes) {
            ExpiryResult(count: $0.u32(), nextBucket: UInt16(exactly: $0.u32()))
        }
    }
}
