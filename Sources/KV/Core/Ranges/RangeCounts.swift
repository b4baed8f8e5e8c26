import Base

/// The number of ranges with which each store starts. `system` always has one.
package struct RangeCounts: Equatable, Sendable {
    package var dist: Int
    package var inbox: Int
    package var retain: Int

    package init(dist: Int, inbox: Int, retain: Int) {
        self.dist = dist
        self.inbox = inbox
        self.retain = retain
    }

    package init(each count: Int) { self.init(dist: count, inbox: count, retain: count) }

    /// Each range adds log entries and messages to the one cluster loop of its nodes. With more
    /// inbox ranges than this, that loop limits a cluster of three nodes before the workers do.
    private static var replicatedInboxesMax: Int { 12 }

    /// The defaults for a node with this many loops. Inbox gets a range per loop. The other stores
    /// get fewer, because each dist range needs a lease and a wildcard subscription reads every
    /// retain range.
    package init(loops: Int, isClustered: Bool = false) {
        let inbox = min(max(loops, 4), isClustered ? Self.replicatedInboxesMax : 64)
        let few = max(inbox / 4, 4)
        self.init(dist: few, inbox: inbox, retain: few)
    }

    package subscript(store: StoreKind) -> Int {
        switch store {
        case .dist: dist
        case .inbox: inbox
        case .retain: retain
        case .system: 1
        }
    }
}
