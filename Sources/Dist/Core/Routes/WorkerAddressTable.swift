import Base

/// Assigns a 16-bit ID to each (node, worker, epoch) triple in a range's transient routes, and
/// tracks which epochs are fenced.
///
/// There are few entries: one per worker in the cluster, plus those of epochs that are not swept
/// yet. The table is bounded by `DistLimits.addressesMax`.
struct WorkerAddressTable {
    struct Entry {
        var address: WorkerAddress
        var epoch: LivenessEpoch
        /// The number of routes that refer to this entry.
        var routes: Int
        var isFenced: Bool
    }

    private struct Key: Hashable {
        var address: WorkerAddress
        var epoch: LivenessEpoch
    }

    private(set) var entries: [Entry] = []
    private var free: [UInt16] = []
    private var ids: [Key: UInt16] = [:]
    /// The highest fenced epoch of each node that has ever been fenced.
    private(set) var fences: [NodeID: LivenessEpoch] = [:]
    /// The number of routes of fenced epochs that remain to be swept.
    private(set) var fencedRoutes = 0
    /// Caches the last lookup, because routes arrive in batches from one worker.
    private var last: (key: Key, id: UInt16)?

    var hasRoom: Bool { ids.count < DistLimits.addressesMax }
    var isHalfFull: Bool { ids.count >= DistLimits.addressesMax / 2 }

    subscript(id: UInt16) -> Entry { entries[Int(id)] }

    func isFenced(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool {
        guard !fences.isEmpty, let fence = fences[node] else { return false }
        return epoch <= fence
    }

    /// Returns the ID of a worker and epoch, or nil if no route refers to them.
    mutating func find(_ address: WorkerAddress, _ epoch: LivenessEpoch) -> UInt16? {
        let key = Key(address: address, epoch: epoch)
        if let last, last.key == key { return last.id }
        guard let id = ids[key] else { return nil }
        last = (key, id)
        return id
    }

    /// Adds a route's reference to a worker and epoch, and returns their ID. The caller must have
    /// checked `hasRoom`.
    mutating func retain(_ address: WorkerAddress, _ epoch: LivenessEpoch) -> UInt16 {
        let id = find(address, epoch) ?? insert(address, epoch)
        entries[Int(id)].routes += 1
        if entries[Int(id)].isFenced { fencedRoutes += 1 }
        return id
    }

    mutating func release(_ id: UInt16) {
        entries[Int(id)].routes -= 1
        if entries[Int(id)].isFenced { fencedRoutes -= 1 }
        guard entries[Int(id)].routes == 0 else { return }
        ids[Key(address: entries[Int(id)].address, epoch: entries[Int(id)].epoch)] = nil
        free.append(id)
        last = nil
    }

    private mutating func insert(_ address: WorkerAddress, _ epoch: LivenessEpoch) -> UInt16 {
        let entry = Entry(
            address: address, epoch: epoch, routes: 0, isFenced: isFenced(address.node, epoch))
        let id: UInt16
        if let freed = free.popLast() {
            id = freed
            entries[Int(id)] = entry
        } else {
            id = UInt16(entries.count)
            entries.append(entry)
        }
        ids[Key(address: address, epoch: epoch)] = id
        return id
    }

    /// Fences a node's epochs up to `epoch`. Returns false if they were already fenced.
    mutating func fence(_ node: NodeID, through epoch: LivenessEpoch) -> Bool {
        guard !isFenced(node, epoch) else { return false }
        fences[node] = epoch
        for index in entries.indices
        where entries[index].address.node == node && entries[index].epoch <= epoch
            && !entries[index].isFenced && entries[index].routes > 0
        {
            entries[index].isFenced = true
            fencedRoutes += entries[index].routes
        }
        return true
    }
}
