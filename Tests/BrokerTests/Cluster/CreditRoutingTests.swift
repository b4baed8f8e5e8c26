import Base
import Inbox
import KV
import MQTT
import Policy
import Simulation
import Testing

@Suite("A session's credit reaches the leader of its queue")
struct CreditRoutingTests {
    /// Three nodes with one worker each. The device's node has restarted since the leader's owner
    /// resync, so that leader has never sent it a request.
    private final class Scene {
        let rig: Rig
        let device: RigClient
        let leader: Int
        let owner: Int
        let third: Int
        private let range: RangeDescriptor

        /// `distance` chooses which of the two followers has the device.
        init(distance: Int = 1) throws {
            var options = RigOptions()
            (options.nodes, options.workers, options.rangesPerStore) = (3, 1, 1)
            (options.mimicsShell, options.hasDisk) = (true, true)
            let rig = Rig(seed: 7, options)
            self.rig = rig
            device = RigClient(rig, "device")
            try #require(rig.run(100_000) { rig.rigWorkers.allSatisfy(\.worker.isReady) })
            let found = try #require(rig.rigWorkers[0].worker.client.map[.inbox].first)
            range = found
            leader = try #require(rig.rigWorkers.firstIndex { $0.worker.address == found.leader })
            owner = (leader + distance) % 3
            third = (owner + distance) % 3
            rig.kill(owner, losesPower: false)
            pass(.seconds(1))
            rig.revive(owner)
            try #require(rig.run(100_000) { rig.rigWorkers.allSatisfy(\.worker.isReady) })
        }

        func pass(_ span: Duration) {
            let end = rig.now + span
            #expect(rig.settle([device], 100_000) { rig.now >= end })
        }

        /// The device needs new credit for each message.
        func subscribe() throws {
            device.connect(to: owner, cleanStart: false, expirySeconds: 60) {
                $0.properties.receiveMaximum = 1
            }
            try #require(rig.settle([device]) { device.isConnected })
            let asked = device.subscribe(["commands"], qos: .atLeastOnce)
            try #require(rig.settle([device], 100_000) { device.responses[asked] != nil })
        }

        func publish(_ count: Int) throws {
            let backend = RigClient(rig, "backend")
            backend.connect(to: leader)
            try #require(rig.settle([backend], 100_000) { backend.isConnected })
            for number in 0..<count { backend.publish("commands", "\(number)", qos: .atLeastOnce) }
            try #require(rig.settle([backend, device], 100_000) { backend.sending.isEmpty })
        }

        /// Hands the device's worker a request in which the third node claims to lead. Returns
        /// whether the connection was announced.
        @discardableResult
        func requestResync(termsAhead: Int) -> Bool {
            let (buffer, address) = (SendBuffer(), rig.rigWorkers[owner].worker.address)
            buffer.send(.ownerResyncRequest, to: address) {
                OwnerResyncRequest(
                    range: range.id, bounds: range.bounds,
                    term: UInt64(Int(range.leaderTerm) + termsAhead),
                    leader: rig.rigWorkers[third].worker.address, isRelayed: true
                ).encode(into: &$0)
            }
            let reply = rig.reply(of: owner, to: buffer.block(to: address).bytes.array, from: third)
            return Rig.count(.ownerAnnounce, in: reply) == 1
        }

        /// A new leader would restart the credit, and so hide a loss.
        func expectDelivery(of count: Int) {
            let expected = (0..<count).map(String.init)
            #expect(rig.settle([device], 10_000) { device.received.map(\.payload) == expected })
            let current = rig.rigWorkers[owner].worker.client.map[.inbox].first
            #expect(current?.leaderTerm == range.leaderTerm)
        }
    }

    @Test("a request that precedes the attach does not divert the credit to a dead node")
    func requestBeforeAttach() throws {
        let scene = try Scene()
        // A node that has just started knows no later term yet.
        scene.requestResync(termsAhead: 0)
        scene.rig.kill(scene.third, losesPower: false)
        scene.pass(.milliseconds(10))
        try scene.subscribe()
        try scene.publish(3)
        scene.expectDelivery(of: 3)
    }

    @Test("a former leader's request that arrives after CONNACK is ignored")
    func lateRequest() throws {
        let scene = try Scene()
        try scene.subscribe()
        #expect(!scene.requestResync(termsAhead: -1))
        scene.rig.kill(scene.third, losesPower: false)
        try scene.publish(3)
        scene.expectDelivery(of: 3)
    }

    @Test(
        "credit does not follow the search for another leader while the leader is slow",
        arguments: [1, 2], [700, 1_200] as [Int64])
    func slowLeader(distance: Int, milliseconds: Int64) throws {
        let scene = try Scene(distance: distance)
        let neighbour = RigClient(scene.rig, "neighbour")
        neighbour.connect(to: scene.owner, cleanStart: false, expirySeconds: 60)
        try scene.subscribe()
        scene.device.defersAcknowledgements = true
        try scene.publish(3)
        scene.rig.kill(scene.third, losesPower: false)
        try #require(scene.rig.settle([neighbour]) { neighbour.isConnected })
        scene.rig.paused = [scene.leader]
        // This command times out, and is then sent to each of the other voters in turn.
        _ = neighbour.subscribe(["other"])
        scene.pass(.milliseconds(milliseconds))
        scene.device.defersAcknowledgements = false
        scene.device.sendDeferred()
        scene.pass(.milliseconds(100))
        scene.rig.paused = []
        scene.expectDelivery(of: 3)
    }
}
