import NodeAPI

/// A range with its replicas.
package struct RangeBody: ResponseBody {
    package let id, name, store, startKey: String
    package let endKey: String?
    package let boundaryVersion: UInt64
    package let voters, learners: [UInt64]
    package let livingVoters, toleratedFailures: Int
    package let hasMajority: Bool
    package let leader: UInt64?
    package let homeLoop, bytes, keys, load: Int?

    package init(_ range: AdminRange) {
        id = RangeNotation.text(of: range.id)
        name = range.name
        store = "\(range.id.store)"
        startKey = RangeNotation.text(of: range.bounds.start)
        endKey = range.bounds.end.map { RangeNotation.text(of: $0) }
        boundaryVersion = range.boundaryVersion
        voters = range.voters.map(\.rawValue)
        learners = range.learners.map(\.rawValue)
        livingVoters = range.liveVoters
        toleratedFailures = range.toleratedFailures
        hasMajority = range.hasMajority
        leader = range.leader?.rawValue
        homeLoop = range.homeLoop.map { Int($0.rawValue) }
        bytes = range.usage?.bytes
        keys = range.usage?.keys
        load = range.usage?.load
    }
}

/// The ranges, ordered by store and key.
package struct RangeListBody: ResponseBody {
    package let ranges: [RangeBody]

    package init(ranges: [RangeBody]) { self.ranges = ranges }
}

/// Where to split a range.
package struct SplitRequestBody: Decodable {
    package var key: String?
    package var boundaryVersion: Int?
}

/// The two halves of a split range.
package struct SplitBody: ResponseBody {
    package let range, newRange, key: String

    package init(range: String, newRange: String, key: String) {
        self.range = range
        self.newRange = newRange
        self.key = key
    }
}

/// The voter that should lead a range.
package struct TransferRequestBody: Decodable {
    package let node: NodeReference?
}

/// The new leader of a range.
package struct TransferBody: ResponseBody {
    package let range: String
    package let leader: UInt64

    package init(range: String, leader: UInt64) {
        self.range = range
        self.leader = leader
    }
}

/// The number of ranges that a store should have.
package struct PresplitRequestBody: Decodable {
    package let store: String?
    package let count: Int?
}

/// How far a store has been split.
package struct PresplitBody: ResponseBody {
    package let store: String
    package let ranges: Int
    package let isComplete: Bool

    package init(store: String, ranges: Int, isComplete: Bool) {
        self.store = store
        self.ranges = ranges
        self.isComplete = isComplete
    }
}
