/// Identifies a cluster node, which is one process together with its data. The id stays the same
/// across restarts and address changes.
@usableFromInline
package struct NodeID: Hashable, Comparable, Sendable {
    @usableFromInline
    package var rawValue: UInt64
    @inlinable
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable
    package static func < (left: NodeID, right: NodeID) -> Bool { left.rawValue < right.rawValue }
    @inlinable
    package func _rawHashValue(seed: Int) -> Int { TableHash.bucket(of: rawValue, seed: seed) }
}

/// Identifies a cluster from its bootstrap onwards. A cluster never accepts data that belongs to
/// another.
package struct ClusterID: Hashable, Sendable, CustomStringConvertible {
    package var high: UInt64
    package var low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// The id held by a node that does not belong to a cluster yet.
    package static let none = ClusterID(high: 0, low: 0)

    /// 32 hexadecimal digits.
    package var description: String {
        [high, low].map { part in
            let digits = String(part, radix: 16)
            return String(repeating: "0", count: 16 - digits.count) + digits
        }.joined()
    }
}

/// Identifies a worker loop within a node. Each worker is one thread on one core.
@usableFromInline
package struct WorkerIndex: Hashable, Comparable, Sendable {
    @usableFromInline
    package var rawValue: UInt16
    @inlinable
    package init(_ rawValue: UInt16) { self.rawValue = rawValue }
    @inlinable
    package static func < (left: WorkerIndex, right: WorkerIndex) -> Bool {
        left.rawValue < right.rawValue
    }
}

extension WorkerIndex {
    /// Addresses a node's cluster loop, regardless of the loop's actual index on that node.
    package static let consensus = WorkerIndex(0xFFFE)
}

/// The address of a worker in the cluster: its node and its index. Receivers are grouped by worker
/// address, never by subscriber.
@usableFromInline
package struct WorkerAddress: Hashable, Sendable {
    @usableFromInline
    package var node: NodeID
    @usableFromInline
    package var worker: WorkerIndex
    @inlinable
    package init(node: NodeID, worker: WorkerIndex) {
        self.node = node
        self.worker = worker
    }
}

/// A node epoch, which serves as a fencing token. Routes and ownership records carry it and become
/// invalid once it is fenced. It increases with every start of the node, and is 1 on a node that
/// has never been fenced.
@usableFromInline
package struct LivenessEpoch: Hashable, Comparable, Sendable {
    @usableFromInline
    package var rawValue: UInt64
    @inlinable
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable
    package static func < (left: LivenessEpoch, right: LivenessEpoch) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// The fencing token of a client id's owner. It increases each time a connection claims the client
/// id.
@usableFromInline
package struct OwnerEpoch: Hashable, Comparable, Sendable {
    @usableFromInline
    package var rawValue: UInt64
    @inlinable
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @usableFromInline
    package static let none = OwnerEpoch(0)
    @inlinable
    package static func < (left: OwnerEpoch, right: OwnerEpoch) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// The four stores. Each is a sorted key space that is split into ranges.
@usableFromInline
package enum StoreKind: UInt8, CaseIterable, Sendable {
    case dist = 1
    case inbox = 2
    case retain = 3
    case system = 4
}

/// Identifies a range, which is one replicated part of a store's key space. Ids are never reused.
@usableFromInline
package struct RangeID: Hashable, Comparable, Sendable {
    @usableFromInline
    package var store: StoreKind
    @usableFromInline
    package var number: UInt64
    @inlinable
    package init(store: StoreKind, number: UInt64) {
        self.store = store
        self.number = number
    }
    @inlinable
    package static func < (left: RangeID, right: RangeID) -> Bool {
        (left.store.rawValue, left.number) < (right.store.rawValue, right.number)
    }
    @inlinable
    package func _rawHashValue(seed: Int) -> Int {
        TableHash.bucket(of: number &<< 3 | UInt64(store.rawValue), seed: seed)
    }
}
