import Base

/// Lists the delayed messages of a shard. Its response is a `DelayedPage`.
package struct DelayedQuery: Equatable, Sendable {
    let shard: SessionName
    let first: DelayedID
    let limit: Int
    let topicHash: UInt32?

    package init(_ shard: SessionName, from first: DelayedID, limit: Int, topicHash: UInt32?) {
        self.shard = shard
        self.first = first
        self.topicHash = topicHash
        self.limit = min(limit, InboxLimits.listPageMax)
    }

    func encode(into writer: inout ByteWriter) {
        shard.encode(into: &writer)
        first.encode(into: &writer)
        writer.append(bigEndian: UInt16(limit))
        if let topicHash { writer.append(bigEndian: topicHash) }
    }

    init(_ fields: inout FieldReader) {
        self.init(
            SessionName(&fields),
            from: DelayedID(&fields),
            limit: Int(fields.u16()),
            topicHash: fields.remaining > 0 ? fields.u32() : nil)
    }
}

/// Some delayed messages of a shard, in the order of their IDs.
package struct DelayedPage: Sendable {
    /// All messages of the shard.
    package var total = 0
    package var items: [(id: DelayedID, envelope: [UInt8])] = []
    /// Where the next query begins, unless this is the last page.
    package var next: DelayedID?

    /// Writes the response, with the rows of the items. A missing one was published meanwhile.
    func respond(_ rows: [[UInt8]?], into writer: inout ByteWriter) {
        writer.append(status: .ok)
        writer.append(bigEndian: UInt32(total))
        writer.append(
            list16: zip(items, rows).compactMap { item, row in row.map { (item.id, $0) } }
        ) {
            $1.0.encode(into: &$0)
            $0.append(bytes32: Array($1.1.dropFirst()))
        }
        next?.encode(into: &writer)
    }

    package static func decode(_ bytes: [UInt8]) -> DelayedPage? {
        InboxResult.decode(bytes) {
            DelayedPage(
                total: Int($0.u32()), items: $0.list16 { (DelayedID(&$0), $0.bytes32()) },
                next: $0.remaining > 0 ? DelayedID(&$0) : nil)
        }
    }
}
