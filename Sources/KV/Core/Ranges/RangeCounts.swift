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

    /// The defaults for a node with this many loops. Inbox gets a range per loop. The other stores
    /// get fewer, because each dist range needs a lease and a wildcard subscription reads every
    /// retain range.
    package init(loops: Int) {
        let few = min(max(loops / 4, 4), 16)
        self.init(dist: few, inbox: min(max(loops, 4), 64), retain: few)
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
