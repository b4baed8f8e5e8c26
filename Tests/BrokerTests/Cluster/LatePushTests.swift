import Base
import Inbox
import KV
import MQTT
import Policy
import Simulation
import Testing

@Suite("QoS 0 that a former leader pushes late")
struct LatePushTests {
    /// A persistent subscriber whose worker gets resync requests and pushes in a chosen order.
    private final class Scene {
        let rig: Rig
        let client: RigClient
        private let range: RangeDescriptor
        private let owner: Int
        /// The real leader, and two workers that act as its successors.
        private let leaders: [Int]
        private var push: [UInt8] = []

        init() throws {
            var options = RigOptions()
            options.workers = 4
            rig = Rig(seed: 7, options)
            client = RigClient(rig, "client")
            let key = InboxKeys.routingKey(
                SessionName(tenant: TenantName.standard.bytes, clientID: Array("client".utf8)))
            let found = rig.rigWorkers[0].worker.client.map.descriptor(.inbox, at: key)
            range = try #require(found)
            let leader = Int(try #require(found?.leader).worker.rawValue)
            leaders = (0..<3).map { (leader + $0) % 4 }
            owner = (leader + 3) % 4
            client.connect(to: owner, cleanStart: false, expirySeconds: 60)
        }

        var lostCount: UInt64 { rig.rigWorkers[owner].worker.metrics[.deliveriesLost] }

        /// Sends a leader's resync request. Returns whether the connection was announced.
        func elect(_ leader: Int) -> Bool {
            let (buffer, address) = (SendBuffer(), rig.rigWorkers[owner].worker.address)
            buffer.send(.ownerResyncRequest, to: address) {
                OwnerResyncRequest(
                    range: range.id, bounds: range.bounds, term: UInt64(9 + leader),
                    leader: rig.rigWorkers[leaders[leader]].worker.address, isRelayed: true
                ).encode(into: &$0)
            }
            let mail = buffer.block(to: address).bytes.array
            let reply = rig.reply(of: owner, to: mail, from: leaders[leader])
            return Rig.count(.ownerAnnounce, in: reply) == 1
        }

        /// Subscribes, and keeps a copy of a real push.
        func capturePush() throws {
            let publisher = RigClient(rig, "publisher")
            let all = [publisher, client]
            publisher.connect(to: leaders[0])
            try #require(rig.settle(all) { all.allSatisfy(\.isConnected) })
            let asked = client.subscribe(["a"])
            try #require(rig.settle(all) { client.responses[asked] != nil })
            publisher.publish("a", "fills the route cache")
            try #require(rig.settle(all) { client.received.count == 1 })
            rig.isolated = [owner]
            publisher.publish("a", "captured")
            let isCaptured = rig.settle(all) {
                push = rig.blocks(from: leaders[0], to: owner).flatMap { $0 }
                return Rig.count(.inboxPush, in: push) == 1
            }
            try #require(isCaptured)
        }

        /// Pushes from each leader in turn. Returns which messages reached the client.
        func deliveries(from senders: [Int]) -> [Bool] {
            senders.map { sender in
                let before = client.received.count
                _ = rig.reply(of: owner, to: push, from: leaders[sender])
                return rig.settle([client], 20) { client.received.count > before }
            }
        }
    }

    @Test("it is dropped and counted if the leader changed before CONNACK")
    func changeDuringAttach() throws {
        var attachingCount = 0
        for turns in 0..<10 {
            let scene = try Scene()
            _ = scene.rig.settle([scene.client], turns) { false }
            guard !scene.client.isConnected, scene.elect(1) else { continue }
            attachingCount += 1
            try scene.capturePush()
            #expect(scene.deliveries(from: [0, 1, 0, 1]) == [true, true, false, true])
            #expect(scene.lostCount == 1)
        }
        #expect(attachingCount > 0)
    }

    @Test("a third leader does not make the messages of the first acceptable again")
    func twoChanges() throws {
        let scene = try Scene()
        try scene.capturePush()
        #expect(scene.elect(1) && scene.elect(1))
        #expect(scene.deliveries(from: [0, 1, 0]) == [true, true, false])
        #expect(scene.elect(2))
        #expect(scene.deliveries(from: [0, 1, 2, 1, 2]) == [false, true, true, false, true])
        #expect(scene.lostCount == 3)
    }
}
