import Base
import Broker
import KV
import MQTT
import Simulation
import Testing

@Suite("Rolling upgrades in a simulated cluster")
struct UpgradeTests {
    private static let old = VersionRange.supported
    private static let next = ClusterVersion(rawValue: old.newest.rawValue + 1)
    private static let new = VersionRange(oldest: old.oldest, newest: next)

    private final class Fixture {
        let rig: Rig
        let admin: RigAdminClient

        init(_ versions: [VersionRange], seed: UInt64 = 5) {
            var options = RigOptions()
            options.nodes = versions.count
            options.workers = 1
            options.rangesPerStore = 2
            options.versions = versions
            rig = Rig(seed: seed, options)
            admin = RigAdminClient(rig)
            awaitRegistration()
        }

        var active: [ClusterVersion?] {
            rig.rigWorkers.map(\.worker.host.nodeRegistry.activeVersion)
        }

        /// The versions of the replicas of one store, on all nodes.
        func rangeVersions(_ store: StoreKind) -> Set<ClusterVersion> {
            let states = rig.rigWorkers.flatMap(\.worker.host.states)
            return Set(states.filter { $0.descriptor.id.store == store }.map(\.version))
        }

        func restart(_ node: Int, with versions: VersionRange) {
            rig.kill(node, losesPower: true)
            rig.install(versions, on: node)
            rig.revive(node)
            awaitRegistration()
        }

        private func awaitRegistration() {
            let isRegistered = rig.run(40_000) {
                let hosts = self.rig.rigWorkers.map(\.worker.host)
                return hosts.allSatisfy { viewer in
                    viewer.isReady
                        && hosts.allSatisfy {
                            let known = viewer.nodeRegistry[$0.address.node]
                            return known?.epoch == $0.epoch && known?.runningVersions != nil
                        }
                }
            }
            #expect(isRegistered)
        }
    }

    @Test("a new cluster activates the newest version that all its nodes work with")
    func newCluster() {
        #expect(Fixture([Self.new, Self.new, Self.new]).active.allSatisfy { $0 == Self.next })
        #expect(
            Fixture([Self.new, Self.old, Self.new]).active.allSatisfy { $0 == Self.old.newest })
    }

    @Test("the version rises only by finalizing, once every node is upgraded", arguments: 1...3)
    func rollingUpgrade(seed: Int) {
        let cluster = Fixture([Self.old, Self.old, Self.old], seed: UInt64(seed))
        for node in 0..<3 {
            #expect(cluster.admin.call { $0.finalize(Self.next, $1) } == .refused(.nodeNeeded))
            cluster.restart(node, with: Self.new)
        }
        cluster.restart(1, with: Self.old)
        #expect(cluster.admin.call { $0.finalize(Self.next, $1) } == .refused(.nodeNeeded))
        cluster.restart(1, with: Self.new)
        #expect(cluster.active.allSatisfy { $0 == Self.old.newest })
        #expect(cluster.rangeVersions(.inbox) == [Self.old.newest])
        #expect(cluster.admin.call { $0.finalize(Self.next, $1) } == .done)
        #expect(cluster.rig.run(20_000) { cluster.active.allSatisfy { $0 == Self.next } })
        // The restart makes every range write a fence.
        cluster.restart(2, with: Self.new)
        #expect(cluster.rig.run(20_000) { cluster.rangeVersions(.inbox) == [Self.next] })
    }

    @Test("data below the oldest supported version reaches it once every member has returned")
    func fullStop() {
        let cluster = Fixture([Self.old, Self.old, Self.old])
        let later = VersionRange(oldest: Self.next, newest: Self.next)
        for node in 0..<3 {
            cluster.rig.kill(node, losesPower: true)
            cluster.rig.install(later, on: node)
        }
        for node in 0..<2 { cluster.rig.revive(node) }
        #expect(cluster.rig.run(40_000) { (0..<2).allSatisfy(cluster.rig.isServing) })
        #expect(!cluster.rig.run(5_000) { cluster.active.contains(Self.next) })
        cluster.rig.revive(2)
        #expect(cluster.rig.run(40_000) { cluster.active.allSatisfy { $0 == Self.next } })
    }

    @Test("an upgrade cannot be finalized while a node is down")
    func nodeDown() throws {
        let cluster = Fixture([Self.old, Self.old, Self.old])
        for node in 0..<3 { cluster.restart(node, with: Self.new) }
        cluster.rig.kill(2, losesPower: false)
        let host = cluster.rig.rigWorkers[0].worker.host
        #expect(cluster.rig.run(40_000) { host.nodeRegistry.alive.count == 2 })
        #expect(cluster.admin.call { $0.finalize(Self.next, $1) } == .refused(.nodeNeeded))
        let status = cluster.admin.fetch { $0.status($1) }
        let versions = try #require(status).versions
        #expect(versions.target == Self.next)
        #expect(versions.obstacles.map(\.node) == [cluster.rig.rigWorkers[2].worker.address.node])
    }
}
