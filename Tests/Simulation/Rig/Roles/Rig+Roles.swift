import Base
import KV

/// The checks of a rig whose nodes have roles.
extension Rig {
    /// The host of a node's first worker.
    package func host(of node: Int) -> RangeHost { rigWorkers[node * options.workers].worker.host }

    /// Whether a handshake between two processes would complete.
    func areLinked(_ one: Int, _ other: Int) -> Bool {
        let way = Direction(from: one, to: other)
        return one != other && !severed.contains(way) && !severed.contains(way.reversed)
            && cutOff.union(paused).isDisjoint(with: [one, other])
    }

    /// Describes each range that relies on a front node. There must never be one.
    package var roleViolations: [String] {
        guard let roles else { return [] }
        let fronts = roles.disposable.sorted().filter { !dead.contains($0) }.map(id(of:))
        return rigWorkers.flatMap(\.worker.host.ranges).flatMap { range in
            fronts.filter {
                range.id == .system ? range.voters.contains($0) : range.hasReplica(on: $0)
            }.map { "\(range.id) relies on front node \($0.rawValue)" }
        }
    }

    /// Describes each node that does not list exactly the running nodes, in their roles, as the
    /// members of the cluster and of `system`. Without faults, that must pass.
    package var staleMemberships: [String] {
        guard let roles else { return [] }
        let running = roles.configured.indices.filter { !dead.contains($0) }
        let wanted = Dictionary(
            uniqueKeysWithValues: running.map { (id(of: $0), roles.configured[$0]) })
        return running.compactMap { node in
            let members = host(of: node).nodeRegistry.nodes.filter { $0.value.standing != .gone }
            let replicas = host(of: node).map[.system].flatMap { $0.voters + $0.learners }
            if members.mapValues(\.role) == wanted, Set(replicas) == Set(wanted.keys) { return nil }
            return "node \(node) lists \(members.keys.sorted()) with replicas \(replicas), "
                + "instead of \(wanted.keys.sorted())"
        }
    }
}
