import Base

/// The desired number of voters of each store, and how many ranges have reached it.
package struct AdminReplicaCounts: Equatable, Sendable, WireRecord {
    /// The counts of one store.
    package struct Store: Equatable, Sendable {
        package var kind: StoreKind
        /// The desired number of voters of each range.
        package var voters: Int
        package var ranges: Int
        /// The ranges that have exactly `voters` voters.
        package var rangesComplete: Int

        package init(kind: StoreKind, voters: Int, ranges: Int, rangesComplete: Int) {
            self.kind = kind
            self.voters = voters
            self.ranges = ranges
            self.rangesComplete = rangesComplete
        }
    }

    package var stores: [Store]
    /// The nodes that can be voters: those that are alive and not leaving.
    package var availableNodes: Int

    package init(stores: [Store], availableNodes: Int) {
        self.stores = stores
        self.availableNodes = availableNodes
    }

    package static var blank: Self { Self(stores: [], availableNodes: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.list(&stores, .u32, blank: Store(kind: .dist, voters: 0, ranges: 0, rangesComplete: 0))
        {
            $0.field(&$1.kind)
            $0.field(&$1.voters)
            $0.field(&$1.ranges)
            $0.field(&$1.rangesComplete)
        }
        wire.field(&availableNodes)
    }
}
