/// A small set of replicas, such as voters or learners, in ascending order.
///
/// Groups have three to seven members, so a sorted array is faster than a hash table. Its order is
/// also the same in every process.
package struct ReplicaSet: Equatable, Sendable {
    /// In ascending order, without duplicates.
    package private(set) var ids: [ReplicaID]

    package init(_ ids: [ReplicaID] = []) {
        self.ids = []
        self.ids.reserveCapacity(ids.count)
        for id in ids { insert(id) }
    }

    /// Creates a set from ids that are already sorted.
    init(ascending ids: [ReplicaID]) { self.ids = ids }

    package var isEmpty: Bool { ids.isEmpty }
    package var count: Int { ids.count }

    package func contains(_ id: ReplicaID) -> Bool {
        for member in ids where member == id { return true }
        return false
    }

    package mutating func insert(_ id: ReplicaID) {
        let position = ids.firstIndex { $0 >= id } ?? ids.endIndex
        if position < ids.endIndex, ids[position] == id { return }
        ids.insert(id, at: position)
    }

    package mutating func remove(_ id: ReplicaID) {
        ids.removeAll { $0 == id }
    }

    package func union(_ other: ReplicaSet) -> ReplicaSet {
        var all = self
        for id in other.ids { all.insert(id) }
        return all
    }

    package func isDisjoint(with other: ReplicaSet) -> Bool {
        !ids.contains(where: other.contains)
    }

    /// The number of replicas that are in exactly one of the two sets.
    package func countOfDifferences(to other: ReplicaSet) -> Int {
        ids.count { !other.contains($0) } + other.ids.count { !contains($0) }
    }
}

extension ReplicaSet: CustomStringConvertible {
    package var description: String {
        "(" + ids.map { String($0.rawValue) }.joined(separator: " ") + ")"
    }
}
