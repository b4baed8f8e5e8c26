import Base

/// Lists the delayed messages of a shard. Its response is a `DelayedPage`.
package struct DelayedQuery: Equatable, Sendable, WireRecord {
    private(set) var shard: SessionName
    private(set) var first: DelayedID
    private(set) var limit: Int
    private(set) var topicHash: UInt32?

    package init(_ shard: SessionName, from first: DelayedID, limit: Int, topicHash: UInt32?) {
        self.shard = shard
        self.first = first
        self.topicHash = topicHash
        self.limit = min(limit, InboxLimits.listPageMax)
    }

    package static var blank: Self { Self(.blank, from: .blank, limit: 0, topicHash: nil) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&shard)
        wire.field(&first)
        wire.number(&limit, .u16)
        wire.clamp(&limit, to: 0...InboxLimits.listPageMax)
        wire.trailing(&topicHash)
    }
}

/// Some delayed messages of a shard, in the order of their IDs.
package struct DelayedPage: Sendable, InboxResponse {
    /// All messages of the shard.
    package var total = 0
    package var items: [(id: DelayedID, envelope: [UInt8])] = []
    /// Where the next query begins, unless this is the last page.
    package var next: DelayedID?

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.number(&total, .u32)
        wire.list(&items, .u16, blank: (.blank, [])) { wire, item in
            wire.field(&item.id)
            wire.bytes32(&item.envelope)
        }
        wire.trailing(&next)
    }

    /// Writes the response, with the rows of the items. A missing one was published meanwhile.
    func respond(_ rows: [[UInt8]?], into writer: inout ByteWriter) {
        let found = zip(items, rows).compactMap { item, row in
            row.map { (id: item.id, envelope: Array($0.dropFirst())) }
        }
        DelayedPage(total: total, items: found, next: next).respond(into: &writer)
    }
}
