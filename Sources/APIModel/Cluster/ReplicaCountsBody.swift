import Base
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

    package init(_ status: ClusterStatus) {
        stores = StoreKind.allCases.map {
            Store(
                store: "\($0)", voters: status.voters(of: $0), ranges: status.map[$0].count,
                rangesComplete: status.completeRanges(of: $0))
        }
        availableNodes = status.availableNodes
    }
}

/// The desired number of voters of a store.
package struct VotersRequestBody: Decodable {
    package let voters: Int?
}
