import Base
import Broker
import KV
import MQTT
import Simulation
import Testing

@Suite("Many connections at once")
struct ManyConnectionsTests {
    private func storm(_ count: Int, _ rig: Rig, expiry: UInt32 = 0) -> [RigClient] {
        (0..<count).map { number in
            let client = RigClient(rig, "device-\(number)")
            client.connect(to: 0, expirySeconds: expiry) { $0.keepAlive = 60 }
            return client
        }
    }

    @Test("a tenant's CONNECTs wait for each other, all succeed, and delay no other tenant")
    func window() throws {
        let stage = try RigStage(workers: 1)
        let worker = stage.rig.rigWorkers[0].worker
        let devices = storm(8 * WorkerLimits.connectingMax, stage.rig, expiry: 60)
        stage.pass([], turns: 3)
        _ = stage.client("quiet", user: "quiet/u")
        #expect(worker.metrics[.sessionsLive] < devices.count / 2)
        var most = 0
        stage.settle([]) {
            most = max(most, worker.load.operations)
            return worker.metrics[.storedSessionsAttached] == devices.count
        }
        #expect(most == WorkerLimits.connectingMax)
    }

    @Test("a CONNECT that has waited for most of its timeout is refused instead of started")
    func tooLate() throws {
        let stage = try RigStage(workers: 1) { $0.hostFaultPercent = 100 }
        let devices = storm(WorkerLimits.connectingMax + 10, stage.rig)
        stage.pass([], turns: 1)
        stage.settle([]) { stage.rig.rigWorkers[0].worker.metrics[.packetsIn] == devices.count }
        stage.rig.skip(.seconds(WorkerLimits.connectTimeoutSeconds * 3 / 4))
        stage.settle(devices) { devices.allSatisfy { $0.connack != nil } }
        #expect(devices.count { $0.connack?.reasonCode == .serverBusy } == 10)
    }

    @Test("while the ranges are slow, the window stays shut and the listeners pause")
    func slowRanges() throws {
        let stage = try RigStage(workers: 1) { $0.nodes = 3 }
        let (rig, worker) = (stage.rig, stage.rig.rigWorkers[0].worker)
        stage.pass([], turns: 200)
        rig.setHostFaults(percent: 100)
        let (count, start) = (storm(3 * WorkerLimits.connectingMax, rig).count, rig.now)
        stage.pass([], turns: 10)
        #expect(worker.acceptPause == .zero)
        stage.settle([]) { rig.now >= start + .seconds(1) }
        #expect(worker.load.operations < 2 * WorkerLimits.connectingMax)
        #expect(worker.acceptPause > .zero)
        rig.setHostFaults(percent: 0)
        #expect(rig.run(10_000) { worker.metrics[.sessionsLive] == count })
        #expect(worker.acceptPause == .zero)
    }

    @Test("owners are announced, and silent clients disconnected, over several turns")
    func slices() throws {
        let stage = try RigStage(workers: 2)
        let (rig, worker) = (stage.rig, stage.rig.rigWorkers[0].worker)
        let count = storm(WorkerLimits.announcedPerTurn + 10, rig).count
        stage.settle([]) { worker.metrics[.sessionsLive] == count }
        let request = SendBuffer()
        request.send(.ownerResyncRequest, to: worker.address) {
            OwnerResyncRequest(
                range: worker.client.map[.inbox][0].id, bounds: .all, term: 9,
                leader: rig.rigWorkers[1].worker.address, isRelayed: true
            ).encode(into: &$0)
        }
        // The leader repeats its request, which must not restart the scan.
        let turns = (0..<3).map { _ in
            rig.skip(.milliseconds(1))
            return rig.reply(of: 0, to: request.block(to: worker.address).bytes.array, from: 1)
        }
        #expect(turns.map { Rig.count(.ownerResyncDone, in: $0) } == [0, 1, 0])
        #expect(Rig.count(.ownerAnnounce, in: Array(turns.joined())) == count)

        rig.skip(.seconds(100))
        stage.settle([]) { worker.metrics[.sessionsLive] < count }
        #expect(worker.metrics[.sessionsLive] >= count - WorkerLimits.timersPerTurn)
        stage.settle([]) { worker.metrics[.sessionsLive] == 0 }
    }
}
