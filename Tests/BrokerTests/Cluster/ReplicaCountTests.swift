import Base
import KV
import MQTT
import Simulation
import Testing

@Suite("Replica counts and zones in a running cluster")
struct ReplicaCountTests {
    private static func rig(nodes: Int, ranges: Int, zones: [String] = []) -> Rig {
        var options = RigOptions()
        options.nodes = nodes
        options.workers = 1
        options.rangesPerStore = ranges
        options.zones = zones
        options.keepsEvents = true
        return Rig(seed: 3, options)
    }

    /// The local replicas of inbox ranges on all nodes.
    private static func inboxes(_ rig: Rig) -> [RangeDescriptor] {
        rig.rigWorkers.flatMap(\.worker.host.ranges).filter { $0.id.store == .inbox }
    }

    @Test(
        """
        [event clusterConfigurationDiffers] voters go from 3 to 5 and back without loss, and each \
        node warns once
        """)
    func upAndDown() {
        let rig = Self.rig(nodes: 5, ranges: 2)
        let (publisher, subscriber) = (RigClient(rig, "publisher"), RigClient(rig, "subscriber"))
        let all = [publisher, subscriber]
        publisher.connect(to: 0)
        subscriber.connect(to: 4, cleanStart: false, expirySeconds: 3_600)
        #expect(rig.settle(all, 20_000) { publisher.isConnected && subscriber.isConnected })
        let asked = subscriber.subscribe(["topic"])
        #expect(rig.settle(all, 20_000) { subscriber.responses[asked] != nil })
        let admin = RigAdminClient(rig)
        for count in [5, 3] {
            admin.post(to: 0) { $0.setVoters(of: .inbox, to: count, $1) }
            publisher.publish("topic", "\(count)", qos: .exactlyOnce)
            let isPlaced = rig.settle(all, 20_000) {
                let replicas = Self.inboxes(rig)
                return replicas.count == 2 * count
                    && replicas.allSatisfy { $0.voters.count == count }
            }
            #expect(isPlaced)
        }
        #expect(rig.settle(all, 20_000) { subscriber.received.map(\.payload) == ["5", "3"] })
        let difference = "cluster.voters is 3, but the cluster uses 5 for inbox"
        #expect(
            rig.events.map(\.event).filter { $0.kind == .clusterConfigurationDiffers }
                == Array(
                    repeating: .node(.clusterConfigurationDiffers(differences: [difference])),
                    count: 5))
    }

    @Test("replicas move until each range spans all zones, but not while the balancer is paused")
    func zones() {
        let rig = Self.rig(nodes: 4, ranges: 2, zones: ["a", "a", "b", "c"])
        func isSpread() -> Bool {
            let registry = rig.rigWorkers[0].worker.host.nodeRegistry
            let replicas = Self.inboxes(rig)
            return replicas.count == 6
                && replicas.allSatisfy { Set($0.voters.map { registry[$0]?.zone }).count == 3 }
        }
        let admin = RigAdminClient(rig)
        admin.post(to: 0) { $0.pauseBalancer(true, $1) }
        let settled = rig.now + RangeLimits.nodeSettle + .seconds(30)
        #expect(rig.run(80_000) { rig.now > settled })
        #expect(!isSpread())
        admin.post(to: 0) { $0.pauseBalancer(false, $1) }
        #expect(rig.run(20_000) { isSpread() })
    }
}
