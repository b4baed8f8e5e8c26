import Base
import Broker
import Inbox
import KV
import MQTT
import Policy
import Simulation
import Testing

@Suite("Takeover of a client id")
struct TakeoverTests {
    @Test("the older connection gets 0x8E before the newer one gets its CONNACK")
    func takeover() {
        let rig = Rig(seed: 12)
        let older = RigClient(rig, "same")
        let newer = RigClient(rig, "same")
        older.connect(to: 0)
        #expect(rig.settle([older]) { older.isConnected })
        newer.connect(to: 1)
        let isDone = rig.settle([older, newer]) {
            if newer.isConnected { #expect(older.disconnect != nil) }
            return newer.isConnected
        }
        #expect(isDone)
        #expect(older.disconnect?.reasonCode == .sessionTakenOver)
        #expect(older.link == nil)
    }

    @Test("of many concurrent connections with one client ID, exactly one remains")
    func rivals() {
        let rig = Rig(seed: 13)
        let rivals = (0..<6).map { _ in RigClient(rig, "same") }
        for round in 0..<20 {
            for (number, rival) in rivals.enumerated() where !rival.isConnected {
                rival.connect(to: (number + round) % 3)
            }
            let isQuiet = rig.settle(rivals) {
                rivals.allSatisfy { $0.link == nil || $0.isConnected }
            }
            #expect(isQuiet, "round \(round)")
            #expect(rivals.count(where: \.isConnected) == 1, "round \(round)")
        }
    }

    /// A client sends a SUBSCRIBE whose authorization is delayed, then DISCONNECT, and reconnects
    /// to another worker. Returns the wills that were published and how long the new connection
    /// waited for CONNACK.
    private func comeBack(
        _ response: @escaping @Sendable (AccessVerdict) -> ScriptedAuthoriser.Response
    ) throws -> (wills: [String], waited: Duration) {
        let authoriser = ScriptedAuthoriser {
            if case .subscribe("slow", _) = $0 { return response(ScriptedAuthoriser.free) }
            return .now(ScriptedAuthoriser.free)
        }
        let stage = try RigStage(authoriser)
        let watcher = stage.client("watcher", to: 2)
        #expect(stage.subscribe(watcher, "will") == [.grantedQoS2])
        let older = stage.client("same", to: 0) {
            $0.will = WillMessage(
                topic: Array("will".utf8), payload: Array("discarded".utf8), qos: .atMostOnce,
                retain: false)
        }
        _ = older.subscribe(["slow"])
        older.leave()
        let newer = RigClient(stage.rig, "same")
        let start = stage.rig.now
        stage.connect(newer, to: 1)
        for _ in 0..<100 {
            // Keep the rig busy. Otherwise its clock would jump to the next timer.
            watcher.publish("elsewhere", "")
            stage.pass([newer, watcher], turns: 1)
        }
        #expect(!newer.isConnected)
        authoriser.respond()
        stage.settle([newer, watcher]) { newer.isConnected }
        let waited = stage.rig.now - start
        stage.pass([newer, watcher])
        return (watcher.received.map(\.payload), waited)
    }

    @Test(
        """
        a DISCONNECT takes effect even if it is queued behind a packet that is still being \
        processed
        """)
    func lastWordBehindSubscribe() throws {
        #expect(try comeBack({ .later($0) }).wills == [])
    }

    @Test("a packet that takes too long to process does not block the next connection")
    func packetWithoutEnd() throws {
        let (wills, waited) = try comeBack({ _ in .never })
        #expect(wills == ["discarded"])
        #expect(waited < WorkerLimits.evictionTimeout + .milliseconds(100))
    }

    @Test("the way clients disconnected is remembered during a long outage of their range")
    func leavesDuringOutage() throws {
        let stage = try RigStage(change: { $0.rangesPerStore = 1 })
        let watcher = stage.client("watcher", to: 2)
        #expect(stage.subscribe(watcher, "will") == [.grantedQoS2])
        let clients = ["first", "lost", "left"].map { name in
            stage.client(name, expiry: 600) {
                $0.will = WillMessage(
                    topic: Array("will".utf8), payload: Array(name.utf8), qos: .atLeastOnce,
                    retain: false)
            }
        }
        stage.rig.setHostFaults(percent: 100)
        // The proposal that was already sent to the range eventually arrives. Commands queued
        // behind it time out.
        clients[0].cut()
        stage.pass([watcher], turns: 60)
        clients[1].cut()
        clients[2].leave()
        let end = stage.rig.now + RangeLimits.unproposedTimeMax + .seconds(2)
        while stage.rig.now < end { stage.pass([watcher], turns: 1) }
        stage.rig.setHostFaults(percent: 0)
        let wills: Set = ["first", "lost"]
        stage.settle([watcher]) { wills.isSubset(of: watcher.received.map(\.payload)) }
        let back = stage.client("left")
        stage.pass([watcher, back], turns: 100)
        #expect(Set(watcher.received.map(\.payload)) == wills)
    }

    @Test(
        """
        a route of an earlier session with the same client ID does not affect the current \
        session's deliveries
        """)
    func routeOfEarlierLife() throws {
        let stage = try RigStage()
        let client = stage.client("same", expiry: 600)
        #expect(stage.subscribe(client, "a/b", qos: .atMostOnce) == [.grantedQoS0])
        // Inject a very late intent to add a route with QoS 2 and a subscription identifier.
        let worker = stage.rig.rigWorkers[0].worker
        let sendBuffer = SendBuffer()
        sendBuffer.send(.intentReady, to: worker.address) {
            $0.append(InboxLimits.formatVersion)
            $0.append(lengthPrefixed16: Array("default".utf8))
            $0.append(lengthPrefixed16: Array("same".utf8))
            $0.append(bigEndian: UInt16(1))
            $0.append(bigEndian: UInt64(1_000_000))
            $0.append(1)
            $0.append(bigEndian: UInt64(1))
            $0.append(lengthPrefixed16: Array("a/#".utf8))
            $0.append(2)
            $0.append(bigEndian: UInt32(7))
        }
        worker.beginTurn(now: stage.rig.now, wallTime: stage.rig.wallTime)
        sendBuffer.block(to: worker.address).bytes.array.withUnsafeBytes {
            worker.mail($0, from: worker.address)
        }
        stage.pass([client], turns: 100)
        #expect(worker.metrics[.damagedFrames] == 0)
        let publisher = stage.client("publisher", to: 1)
        publisher.publish("a/b", "x", qos: .atLeastOnce)
        stage.settle([client, publisher]) { !client.received.isEmpty }
        #expect(client.received.first?.qos == .atMostOnce)
        #expect(client.received.first?.subscriptionIDs == [])
    }

    private func storedSessions(_ rig: Rig) -> UInt64 {
        var count: UInt64 = 0
        for rigWorker in rig.rigWorkers {
            rigWorker.worker.host.forEachMachine { _, machine in
                count += (machine as? InboxMachine)?.storedSessions ?? 0
            }
        }
        return count
    }

    @Test("connections that repeatedly take over from each other each get their CONNACK first")
    func followed() {
        let rig = Rig(seed: 14)
        let rivals = (0..<3).map { _ in RigClient(rig, "same") }
        var codes: [ReasonCode] = []
        let isDone = rig.settle(rivals) {
            for (number, rival) in rivals.enumerated() where rival.link == nil {
                if let code = rival.disconnect?.reasonCode ?? rival.connack?.reasonCode {
                    codes.append(code)
                }
                rival.connect(to: number, cleanStart: false, expirySeconds: 600)
            }
            return codes.count > 20
        }
        #expect(isDone, "\(codes.count)")
        #expect(codes.allSatisfy { $0 == .sessionTakenOver })
    }

    @Test("a delayed will survives a connection that closes before CONNACK")
    func delayedWill() throws {
        let stage = try RigStage(change: { $0.lateMailPercent = 50 })
        let watcher = stage.client("watcher", to: 2)
        #expect(stage.subscribe(watcher, "will") == [.grantedQoS2])
        let names = (0..<24).map { "client-\($0)" }
        for (number, name) in names.enumerated() {
            var will = WillMessage(
                topic: Array("will".utf8), payload: Array(name.utf8), qos: .atLeastOnce,
                retain: false)
            will.delayInterval = 60
            let delayed = will
            stage.client(name, to: number % 3, expiry: 600) { $0.will = delayed }.cut()
            stage.pass([watcher])
            let next = RigClient(stage.rig, name)
            stage.connect(next, to: number % 2, expiry: 600, cleanStart: false) {
                $0.will = delayed
            }
            stage.pass([], turns: number % 12)
            next.cut()
        }
        stage.pass([watcher], turns: 100)
        stage.rig.skip(.seconds(61))
        stage.settle([watcher]) { watcher.received.count >= names.count }
        #expect(watcher.received.map(\.payload).sorted() == names.sorted())
    }

    @Test("the session of a connection that closes before CONNACK expires like any other")
    func endsBeforeConnack() throws {
        let stage = try RigStage(change: { $0.lateMailPercent = 50 })
        for number in 0..<60 {
            let client = RigClient(stage.rig, "client-\(number)")
            stage.connect(client, to: number % 3, expiry: 600)
            stage.pass([], turns: number % 12)
            client.cut()
        }
        stage.pass([], turns: 100)
        #expect(storedSessions(stage.rig) > 0)
        stage.rig.skip(.seconds(601))
        stage.settle([]) { storedSessions(stage.rig) == 0 }
    }
}
