import Base
import KV
import NodeAPI
import RangeSimulation

/// The scripts of an operator who changes the cluster.
extension FaultInjector {
    func restartInTurn() {
        for node in world.members.shuffled(using: &random) {
            control.stopInOrder([node])
            if fault.kind == .upgrade { rig.install(.supported, on: node) }
            control.start([node])
            world.require("a restarted node") { rig.isServing(node) }
        }
        guard fault.kind == .upgrade else { return }
        let newest = VersionRange.supported.newest
        world.retry("the upgrade to be finalized") {
            world.call { $0.finalize(newest, $1) }
            return rig.rigWorkers.allSatisfy { $0.worker.sendBuffer.versions.active == newest }
        }
    }

    func replace(_ node: Int) {
        let old = rig.id(of: node)
        control.stop([node])
        guard rig.roles?.configured[node] != .front else { return control.start([node]) }
        let joinsFirst = random.chance(percent: 50)
        if joinsFirst { world.retry("a new node to join") { control.replace(node) } }
        world.retry("a dead node's removal") {
            world.call { $0.remove(old, isForced: false, $1) }
            return world.members.contains { rig.host(of: $0).nodeRegistry[old]?.standing == .gone }
        }
        if !joinsFirst { world.retry("a new node to join") { control.replace(node) } }
        awaitPlacement(without: old)
    }

    private var usualVoters: Int {
        Placement.voterCount(world.scenario[.nodes], votersMax: rig.options.votersMax)
    }

    func changeVoters() {
        let store = random.pick(StoreKind.allCases)
        let others = [1, 3, 5, 7].filter { $0 != usualVoters && $0 <= world.scenario[.nodes] }
        guard let count = others.randomElement(using: &random) else { return }
        world.retry("a change of voters") { hasVoters(count, store) }
        world.wait(fault.length)
        // A delayed copy of the first request can undo the second, which is then repeated.
        world.retry("the usual voters") { hasVoters(usualVoters, store) && isPlaced(without: nil) }
    }

    private func hasVoters(_ count: Int, _ store: StoreKind) -> Bool {
        if rig.rigWorkers.allSatisfy({ $0.worker.host.nodeRegistry.voters(of: store) == count }) {
            return true
        }
        world.call { $0.setVoters(of: store, to: count, $1) }
        return false
    }

    /// A node changes between `full` and `store`, or trades its role with a front node.
    func changeRoles() {
        guard let roles = rig.roles else { return }
        let (front, node) = (random.pick(roles.fronts), random.pick(roles.storing))
        let old = rig.id(of: node)
        let other: NodeRole = roles.configured[node] == .full ? .store : .full
        let changes =
            random.chance(percent: 20) ? [(node, other)] : [(node, .front), (front, other)]
        for (node, role) in changes.shuffled(using: &random) {
            control.stop([node])
            roles.configured[node] = role
            control.start([node])
            world.require("a node in its new role") { rig.isServing(node) }
        }
        if changes.count > 1 { awaitPlacement(without: old) }
    }

    private func awaitPlacement(without node: NodeID) {
        world.retry("the ranges to have their voters") { isPlaced(without: node) }
    }

    private func isPlaced(without node: NodeID?) -> Bool {
        rig.rigWorkers.flatMap(\.worker.host.ranges).allSatisfy { range in
            range.voters.count == usualVoters && !range.voters.contains { $0 == node }
        }
    }

    private func awaitOtherFaults() {
        world.require("the other faults to end") {
            world.history.active == [fault] && world.isWhole
        }
    }

    func recover() {
        awaitOtherFaults()
        let voters = random.pick(rig.rigWorkers[0].worker.client.map.all).voters
        let lost = world.members.filter { voters.contains(rig.id(of: $0)) }.shuffled(using: &random)
            .prefix(world.members.count / 2 + 1)
        // The survivors miss the last changes, so that the ranges go back by different amounts.
        control.cutOff(world.members.filter { !lost.contains($0) }, for: fault.length)
        control.stop(Array(lost), losesPower: true)
        world.history.lost = Set(lost)
        world.wait(8_000)
        let before = world.members.map(rig.host)
        let request = RecoveryRequest(lost: Set(lost.map(rig.id)), acceptsDataLoss: true)
        world.retry("the recovery to begin") {
            let worker = rig.workers(of: world.members[0]).lowerBound
            return world.call(worker: worker) { $0.recover(request, $1) }.value?.verdict
                == .possible
        }
        world.require("a recovered node to be ready") {
            zip(world.members.map(rig.host), before).allSatisfy { $0 !== $1 }
                && world.isReady(world.members[0])
        }
    }

    /// The backup is taken after the last client has left, so nothing may be lost.
    func restore() {
        awaitOtherFaults()
        world.require("the load to end") { !world.isLoaded }
        world.wait(200)
        control.stopInOrder([0])
        world.wait(fault.length)
        do { try rig.restore() } catch { world.fail("the restore failed: \(error)") }
        control.start([0])
    }

    func changeRanges() {
        let divided = random.pick([StoreKind.inbox, .inbox, .dist, .retain])
        for store in StoreKind.allCases {
            let favored = rig.id(
                of: random.pick(fault.nodes + fault.nodes + [random.pick(world.members)]))
            let ranges = rig.rigWorkers[0].worker.client.map[store]
            for range in ranges { change(range.id, .transfer(to: favored)) }
            guard store == divided, let range = ranges.randomElement(using: &random) else {
                continue
            }
            change(range.id, .split(near: nil, boundaryVersion: nil))
        }
        world.wait(300)
    }

    private func change(_ range: RangeID, _ change: AdminRangeChange) {
        let leader = world.members.filter(rig.isServing).flatMap(rig.workers).first { index in
            let worker = rig.rigWorkers[index].worker
            return worker.host.ranges.contains { $0.id == range && $0.leader == worker.address }
        }
        if let leader { _ = world.admin.post(.changeRange(range, change), to: leader) }
        world.wait(20 + random.below(80))
    }

    func moveHomes() {
        var mover = HomeMover(seed: random.next())
        world.wait(fault.length, every: 100) {
            let index = random.below(rig.rigWorkers.count)
            guard rig.isServing(index / rig.options.workers) else { return false }
            rig.beginTurn(index)
            mover.moveReplica(of: rig.rigWorkers[index].worker.host)
            return false
        }
    }
}
