import Base

/// A range whose machine the worker may call itself, instead of asking it.
package struct HomeRange {
    package let bounds: KeyBounds
    package let machine: any RangeMachine
    /// Where the machine's values lie, for reading.
    package let engine: any Engine
    /// Tells the replica from all others that were ever on this worker.
    package let number: UInt32

    package init(
        bounds: KeyBounds, machine: any RangeMachine, engine: any Engine, number: UInt32
    ) {
        self.bounds = bounds
        self.machine = machine
        self.engine = engine
        self.number = number
    }
}

/// Looking into machines without a question. What a machine shows is what is committed and applied.
extension RangeHost {
    /// The range that holds a key, if it is homed here and none can have another leader that this
    /// one does not know of; nil otherwise. Valid while `homeChanges` stays as it is.
    package func home(of store: StoreKind, at key: [UInt8]) -> HomeRange? {
        let replica = replicas.first {
            $0.descriptor.id.store == store && $0.descriptor.bounds.contains(key)
        }
        return replica.flatMap { home($0) }
    }

    /// Whether the replica of a key's range is homed here and leads, as far as it knows.
    package func isLeading(_ store: StoreKind, at key: [UInt8]) -> Bool {
        guard let range = map.descriptor(store, at: key) else { return false }
        return replicaByID[range.id]?.isLeading ?? false
    }

    /// Every range of a store in key order, if that can be said of each; nil otherwise.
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

    private func home(_ replica: RangeReplica) -> HomeRange? {
        // Tests that lose answers are there for questions.
        guard fault == nil, hasFencedEarlierEpochs(replica) else { return nil }
        // Of a range that every replica answers for, the caller looks at the lease itself.
        let isAlone = consensus == nil || !isShared(replica)
        guard sharesQueries(replica) || isAlone && replica.isLeading else { return nil }
        return HomeRange(
            bounds: replica.descriptor.bounds, machine: replica.machine, engine: replica.engine,
            number: replica.number)
    }
}
