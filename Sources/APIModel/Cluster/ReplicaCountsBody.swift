import NodeAPI

/// The number of voters of each store.
package struct ReplicaCountsBody: ResponseBody {
    /// The desired voters of a store, and how many of its ranges have them.
    package struct Store: ResponseBody {
        package let store: String
        package let voters, ranges, rangesComplete: Int
    }

    package let stores: [Store]
    package let availableNodes: Int

    package init(_ counts: AdminReplicaCounts) {
        stores = counts.stores.map {
            Store(
                store: "\($0.kind)", voters: $0.voters, ranges: $0.ranges,
                rangesComplete: $0.rangesComplete)
        }
        availableNodes = counts.availableNodes
    }
}

/// The desired number of voters of a store.
package struct VotersRequestBody: Decodable {
    package let voters: Int?
}
