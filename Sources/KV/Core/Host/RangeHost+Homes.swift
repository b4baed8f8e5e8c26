import Base

/// Direct read access to local machines. A machine exposes only committed and applied state.
extension RangeHost {
    /// The range that holds a key, if it is homed here and cannot have another leader unknown to
    /// this replica. Otherwise nil. The result is valid until `homeChanges` changes.
    package func home(of store: StoreKind, at key: [UInt8]) -> HomeRange? {
        localReplica(of: store, at: key).flatMap { home($0) }
    }

    /// Whether `home(of:at:)` has a result.
    package func hasHome(of store: StoreKind, at key: [UInt8]) -> Bool {
        localReplica(of: store, at: key).map(isReadDirectly) ?? false
    }

    private func localReplica(of store: StoreKind, at key: [UInt8]) -> RangeReplica? {
        // The variant for a span is inlined, so the descriptor is not copied for it.
        guard let range = map.range(store, at: key), let replica = replicaByID[range],
            replica.descriptor.bounds.contains(key.span.bytes)
        else { return nil }
        return replica
    }

    /// Whether the range that holds a key is homed here and the local replica believes that it is
    /// the leader.
    package func isLeading(_ store: StoreKind, at key: [UInt8]) -> Bool {
        guard let range = map.descriptor(store, at: key) else { return false }
        return replicaByID[range.id]?.isLeading ?? false
    }

    /// All ranges of a store in key order, if every one of them can be read directly. Otherwise
    /// nil.
    package func homes(of store: StoreKind) -> [HomeRange]? {
        var homes: [HomeRange] = []
        for replica in replicas where replica.descriptor.id.store == store {
            guard let home = home(replica) else { return nil }
            homes.append(home)
        }
        homes.sort { KeyOrder.compare($0.bounds.start, $1.bounds.start) < 0 }
        var reached: [UInt8]? = []
        for home in homes {
            guard home.bounds.start == reached else { return nil }
            reached = home.bounds.end
        }
        return reached == nil ? homes : nil
    }

    private func isReadDirectly(_ replica: RangeReplica) -> Bool {
        // Fault injection is meant to exercise queries, so it disables direct access.
        guard fault == nil, hasFencedEarlierEpochs(replica) else { return false }
        // For a range that uses read leases, the caller checks the lease itself.
        let isAlone = consensus == nil || !isShared(replica)
        return usesReadLeases(replica) || isAlone && replica.isLeading
    }

    private func home(_ replica: RangeReplica) -> HomeRange? {
        guard isReadDirectly(replica) else { return nil }
        return HomeRange(
            bounds: replica.descriptor.bounds, machine: replica.machine, engine: replica.engine,
            number: replica.number)
    }
}
