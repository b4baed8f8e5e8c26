import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

/// Tests overload and drain with a simulated clock and simulated memory usage.
@Suite("Overload")
struct OverloadTests {
    private let limits: NodeLimits = {
        var limits = NodeLimits()
        limits.memory = 1_000
        limits.disconnectRate = 10
        return limits
    }()

    private func rig() -> Rig {
        var options = RigOptions()
        options.workers = 1
        options.limits = NodeLimitStore(limits)
        return Rig(seed: 5, options)
    }

    private func open(_ rig: Rig, _ clientID: String, _ version: ProtocolVersion = .v5) -> Rig.Link?
    {
        guard let link = rig.connect(to: 0) else { return nil }
        rig.send(link, ClientPackets.connect(version, clientID))
        var response: [UInt8] = []
        _ = rig.run(500) {
            response += rig.take(link)
            return !response.isEmpty
        }
        #expect(response.first == 0x20 && response[3] == 0, "\(clientID): \(response)")
        return link
    }

    @Test("[refusal D13] only clients that do not read are disconnected when memory is exhausted")
    func slowReadersAreShed() throws {
        let rig = rig()
        let reader = try #require(open(rig, "reader"))
        let sleeper = try #require(open(rig, "sleeper"))
        for link in [reader, sleeper] { rig.send(link, ClientPackets.subscribe("a", packetID: 1)) }
        let publisher = try #require(open(rig, "publisher"))
        _ = rig.take(sleeper)
        let payload = [UInt8](repeating: 7, count: 60_000)
        for _ in 0..<20 {
            rig.send(publisher, ClientPackets.publish("a", payload))
            rig.step()
            _ = rig.take(reader)
        }
        _ = rig.options.load.measured(1_000, limits)
        rig.send(publisher, [0xC0, 0])
        for _ in 0..<10 {
            rig.skip(.milliseconds(100))
            rig.step()
        }
        #expect(rig.take(sleeper).suffix(3) == [0xE0, 1, 0x89])
        #expect(!rig.isOpen(sleeper))
        #expect(rig.isOpen(reader) && rig.isOpen(publisher))
        #expect(rig.rigWorkers[0].worker.metrics[.clientsShed] == 1)
    }

    @Test("under memory pressure, drops are counted and publishers are read ten times a second")
    func publishersAreSlowed() throws {
        let rig = rig()
        let publisher = try #require(open(rig, "publisher"))
        _ = rig.options.load.measured(900, limits)
        rig.step()
        for number in 1...3 as ClosedRange<UInt16> {
            rig.send(publisher, ClientPackets.publish("a", qos: .atLeastOnce, packetID: number))
        }
        var answered: [Instant] = []
        for _ in 0..<400 where answered.count < 3 {
            rig.step()
            if !rig.take(publisher).isEmpty { answered.append(rig.now) }
        }
        #expect(answered.count == 3)
        for (earlier, later) in zip(answered, answered.dropFirst()) {
            #expect(later - earlier >= .milliseconds(90))
        }
        _ = rig.options.load.measured(1_000, limits)
        rig.step()
        rig.send(publisher, ClientPackets.publish("a"))
        rig.skip(.milliseconds(200))
        for _ in 0..<20 { rig.step() }
        let worker = rig.rigWorkers[0].worker
        same(worker.events.total(.memoryPressure, TenantSlot(0)), 1)
    }

    @Test("under memory pressure, only clients that resume a persistent session are accepted")
    func storedSessionsComeBack() throws {
        let node = try RefusalRig { $0.limits = NodeLimitStore(limits) }
        func connect(_ clientID: String, cleanStart: Bool = false) throws -> HostileRow.Response? {
            let wire = try #require(RigWire(node.rig))
            wire.send(
                ClientPackets.connect(.v5, clientID) {
                    $0.cleanStart = cleanStart
                    $0.properties.sessionExpiryInterval = 600
                })
            return HostileRow.respond(wire, .v5)
        }
        #expect(try connect("known") == .connack(0))
        _ = node.rig.options.load.measured(1_000, limits)
        #expect(try connect("known") == .connack(0))
        #expect(try connect("unknown") == .connack(0x89))
        #expect(try connect("known", cleanStart: true) == .connack(0x89))
        _ = node.rig.options.load.measured(0, limits)
        #expect(try connect("unknown") == .connack(0))
        #expect(node.rig.options.load.clients == 2)
    }

    @Test(
        """
        [refusal P15] a full disk rejects messages that would be stored, and other messages are \
        delivered
        """)
    func diskFull() throws {
        let node = try RefusalRig(["QueueQoS0Offline": "true"]) { options in
            var limits = NodeLimits()
            limits.diskReserve = 1_000
            options.limits = NodeLimitStore(limits)
        }
        let stored = try #require(RigWire(node.rig))
        stored.send(
            ClientPackets.connect(.v5, "stored") { $0.properties.sessionExpiryInterval = 600 }
                + ClientPackets.subscribe("stored/#", qos: .atLeastOnce))
        #expect(HostileRow.respond(stored, .v5) == .connack(0))
        #expect(HostileRow.respond(stored, .v5) == .suback([1]))
        let live = try node.subscriber("live", qos: .atLeastOnce)
        let publisher = try node.open("publisher")
        func respond(_ topic: String, _ packetID: UInt16) -> HostileRow.Response? {
            publisher.send(
                ClientPackets.publish(topic, [1], qos: .atLeastOnce, packetID: packetID))
            return HostileRow.respond(publisher, .v5)
        }
        for rigWorker in node.rig.rigWorkers { rigWorker.worker.recordFreeDisk(free: 999) }
        #expect(respond("stored/a", 1) == .puback(0x97))
        #expect(respond("a", 2) == .puback(0))
        #expect(live.next()?.last == 1)
        publisher.send(ClientPackets.publish("stored/a"))
        node.pass()
        let drops = node.rig.rigWorkers.reduce(0) {
            $0 + $1.worker.events.total(.diskFull, TenantSlot(0))
        }
        #expect(drops == 1)
        // The disk stops counting as full when the free space is an eighth above the reserve.
        for rigWorker in node.rig.rigWorkers { rigWorker.worker.recordFreeDisk(free: 1_100) }
        #expect(respond("stored/a", 3) == .puback(0x97))
        for rigWorker in node.rig.rigWorkers { rigWorker.worker.recordFreeDisk(free: 1_125) }
        #expect(respond("stored/a", 4) == .puback(0))
    }

    @Test(
        """
        [refusal P15] a full disk also rejects new and large retained messages, group messages \
        and QoS 2 from persistent sessions
        """)
    func diskFullForOthers() throws {
        let node = try RefusalRig { options in
            var limits = NodeLimits()
            limits.diskReserve = 1_000
            options.limits = NodeLimitStore(limits)
        }
        let publisher = try node.open("publisher") {
            $0.properties.sessionExpiryInterval = 600
        }
        let live = try node.subscriber("live")
        let member = try node.open("member") { $0.properties.sessionExpiryInterval = 600 }
        member.send(ClientPackets.subscribe("$share/g/jobs", qos: .atLeastOnce))
        member.expectResponses(.suback([1]))
        func publish(
            _ topic: String, _ payload: [UInt8], _ qos: QoS = .atLeastOnce, retain: Bool = false
        ) {
            publisher.send(ClientPackets.publish(topic, payload, qos: qos, retain: retain))
        }
        publish("a", [1], retain: true)
        publisher.expectResponses(.puback(0))
        #expect(live.delivery()?.payload == [1])
        for rigWorker in node.rig.rigWorkers { rigWorker.worker.recordFreeDisk(free: 999) }
        let large = [UInt8](repeating: 2, count: 5_000)
        publish("a", large, retain: true)
        publisher.expectResponses(.puback(0x97))
        publish("new", [2], retain: true)
        publisher.expectResponses(.puback(0x97))
        publish("a", [3], .exactlyOnce)
        publisher.expectResponses(.pubrec(0x97))
        publish("jobs", [4])
        publisher.expectResponses(.puback(0x97))
        // A small value replaces the old one, even if it is larger.
        publish("a", [5, 5], .atMostOnce, retain: true)
        #expect(live.delivery()?.payload == [5, 5])
        // This message is delivered but not retained.
        publish("a", large, .atMostOnce, retain: true)
        #expect(live.delivery()?.payload == large)
        let late = try node.subscriber("late")
        #expect(late.delivery()?.payload == [5, 5])
        // Deleting a retained message frees space, so it is allowed.
        publish("a", [], retain: true)
        publisher.expectResponses(.puback(0))
        for rigWorker in node.rig.rigWorkers { rigWorker.worker.recordFreeDisk(free: 2_000) }
        publish("jobs", [6])
        publisher.expectResponses(.puback(0))
        #expect(member.delivery()?.payload == [6])
    }

    @Test(
        """
        [refusal P15] nothing is stored while peers' disks are full, and storing resumes when they \
        have space
        """)
    func diskFullElsewhere() throws {
        let node = try RefusalRig { options in
            var limits = NodeLimits()
            limits.diskReserve = 1_000
            options.limits = NodeLimitStore(limits)
        }
        let load = node.rig.options.load
        let live = try node.subscriber("live")
        let publisher = try node.open("publisher")
        load.recordPeerDisks(areFull: true)
        for rigWorker in node.rig.rigWorkers { rigWorker.worker.recordFreeDisk(free: 2_000) }
        publisher.send(ClientPackets.publish("a", [1], qos: .atLeastOnce, retain: true))
        publisher.expectResponses(.puback(0x97))
        // Otherwise two nodes would keep each other in the disk-full state forever.
        #expect(!load.isOwnDiskFull)
        load.recordPeerDisks(areFull: false)
        publisher.send(ClientPackets.publish("a", [2], qos: .atLeastOnce, retain: true))
        publisher.expectResponses(.puback(0))
        #expect(live.delivery()?.payload == [2])
    }

    @Test("a full disk does not drop QoS 0 for connected sessions, which needs no disk space")
    func diskFullWithoutQueue() throws {
        let node = try RefusalRig { options in
            var limits = NodeLimits()
            limits.diskReserve = 1_000
            options.limits = NodeLimitStore(limits)
        }
        let stored = try node.open("stored") { $0.properties.sessionExpiryInterval = 600 }
        stored.send(ClientPackets.subscribe("a"))
        stored.expectResponses(.suback([0]))
        stored.send(ClientPackets.subscribe("$share/g/jobs"))
        stored.expectResponses(.suback([0]))
        let publisher = try node.open("publisher")
        for rigWorker in node.rig.rigWorkers { rigWorker.worker.recordFreeDisk(free: 999) }
        for topic in ["a", "jobs"] {
            publisher.send(ClientPackets.publish(topic, Array(topic.utf8)))
            #expect(stored.delivery()?.payload == Array(topic.utf8))
        }
    }

    @Test("[refusal P15] a full disk rejects only the share of a group's one persistent member")
    func diskFullForOneMember() throws {
        let node = try RefusalRig { options in
            var limits = NodeLimits()
            limits.diskReserve = 1_000
            options.limits = NodeLimitStore(limits)
        }
        for (clientID, expiry) in [("stored", 600), ("first", 0), ("second", 0)] {
            let member = try node.open(clientID) {
                $0.properties.sessionExpiryInterval = UInt32(expiry)
            }
            member.send(ClientPackets.subscribe("$share/g/jobs", qos: .atLeastOnce))
            member.expectResponses(.suback([1]))
        }
        let publisher = try node.open("publisher")
        for rigWorker in node.rig.rigWorkers { rigWorker.worker.recordFreeDisk(free: 999) }
        var responses: [HostileRow.Response?] = []
        for _ in 0..<9 {
            publisher.send(ClientPackets.publish("jobs", qos: .atLeastOnce))
            responses.append(HostileRow.respond(publisher, .v5))
        }
        #expect(responses.count { $0 == .puback(0x97) } == 3, "\(responses)")
        #expect(responses.count { $0 == .puback(0) } == 6, "\(responses)")
    }

    @Test(
        """
        a client that retains on ever new topics is read only as fast as the messages are \
        committed
        """)
    func retainingIsBounded() throws {
        let node = try RefusalRig()
        let publisher = try node.open("publisher")
        let rigWorker = node.rig.rigWorkers[0]
        let total = 2 * WorkerLimits.retainingMax + 1
        var packets: [UInt8] = []
        for number in 0..<total {
            packets += ClientPackets.publish("a/\(10_000 + number)", [1], retain: true)
        }
        let slot = try #require(rigWorker.port[publisher.link.key]).slot
        rigWorker.worker.beginTurn(now: node.rig.now, wallTime: node.rig.wallTime)
        let consumed = packets.withUnsafeMutableBytes { rigWorker.worker.receive(slot, $0) }
        #expect(consumed == packets.count / total * WorkerLimits.retainingMax)
        _ = rigWorker.worker.endTurn()
        publisher.send(Array(packets[consumed...]))
        let areRetained = node.rig.run { rigWorker.worker.metrics[.retainedSet] == UInt64(total) }
        #expect(areRetained)
        publisher.send([0xC0, 0])
        publisher.expectResponses(.pingresp)
    }

    @Test("reading from a client pauses while it does not read, and no response is lost")
    func deafClient() throws {
        let node = try RefusalRig(["MaxUserPayloadBytes": "8000000"])
        let wire = try node.subscriber("deaf", qos: .atMostOnce)
        let publisher = try node.open("publisher")
        let port = node.rig.rigWorkers[0].port
        func publish(_ size: Int) {
            publisher.send(ClientPackets.publish("a", [UInt8](repeating: 7, count: size)))
            node.pass(1)
        }
        for _ in 0..<30 { publish(200_000) }
        // QoS 0 output alone never pauses reading from a client, whatever its volume.
        wire.send([0xC0, 0])
        node.pass()
        #expect(port[wire.link.key]?.isPaused == false)
        while wire.next()?.first != 0xD0 {}
        for _ in 0..<20 { publish(200_000) }
        publish(5_000_000)
        node.pass()
        #expect(port.outputCount(wire.link.key) > WorkerLimits.outputHeldMax)
        wire.send([0xC0, 0])
        node.pass()
        #expect(port[wire.link.key]?.isPaused == true)
        let waiting = port.outputCount(wire.link.key)
        wire.send([0xC0, 0, 0xC0, 0])
        node.pass()
        #expect(port.outputCount(wire.link.key) == waiting)
        var pings = 0
        while pings < 3, let packet = wire.next() { pings += packet[0] == 0xD0 ? 1 : 0 }
        #expect(pings == 3)
        #expect(port[wire.link.key]?.isPaused == false)
    }

    @Test("a client that reads all its output while more is being written is not treated as slow")
    func takesMeanwhile() throws {
        let node = try RefusalRig()
        let publisher = try node.open("publisher", .v311)
        let rigWorker = node.rig.rigWorkers[0]
        let port = rigWorker.port
        let small = ClientPackets.publish("a", [], version: .v311)
        // Repeat, because the claimed output space often ends before the high watermark is crossed.
        for number in 0..<8 {
            let wire = try node.subscriber("quick-\(number)", .v311)
            func publish(_ size: Int) {
                publisher.send(
                    ClientPackets.publish("a", [UInt8](repeating: 7, count: size), version: .v311))
                node.pass()
            }
            for _ in 0..<5 { publish(200_000) }
            // Fill the output to just below the high watermark.
            publish(
                WorkerLimits.outputHighWatermark - port.outputCount(wire.link.key)
                    - 4 * small.count)
            let slot = try #require(port[publisher.link.key]).slot
            rigWorker.worker.beginTurn(now: node.rig.now, wallTime: node.rig.wallTime)
            for _ in 0..<6 {
                var packet = small
                _ = packet.withUnsafeMutableBytes { rigWorker.worker.receive(slot, $0) }
                _ = port.takeOutput(wire.link.key)
            }
            _ = rigWorker.worker.endTurn()
            for packetID in 1...20 {
                publisher.send(
                    ClientPackets.publish(
                        "a", [1], qos: .atLeastOnce, version: .v311, packetID: UInt16(packetID)))
            }
            node.pass()
            wire.read()
            var received = 0
            while let delivery = wire.waitingDelivery() {
                received += delivery.packetID.isEmpty ? 0 : 1
            }
            #expect(received == 20)
            node.rig.cut(wire.link)
            node.pass()
        }
    }

    @Test(
        """
        [refusal C22, D09] a stopping node disconnects clients at the configured rate and accepts \
        no new ones
        """)
    func drain() throws {
        let rig = rig()
        let links = try (0..<5).map { try #require(open(rig, "client-\($0)")) }
        let (newer, older) = (rig.connect(to: 0), rig.connect(to: 0))
        rig.step()
        let worker = rig.rigWorkers[0].worker
        worker.drain()
        #expect(rig.connect(to: 0) == nil)
        if let newer { rig.send(newer, ClientPackets.connect(.v5, "newer")) }
        if let older { rig.send(older, ClientPackets.connect(.v311, "older")) }
        let start = rig.now
        for _ in 0..<3 { rig.step() }
        #expect(newer.map { rig.take($0) }?.dropFirst(2).prefix(2) == [0, 0x88])
        #expect(older.map { rig.take($0) } == [0x20, 2, 0, 3])
        #expect(links.count { !rig.isOpen($0) } == 1, "one at once, then ten a second")
        var heard: [Rig.Link: [UInt8]] = [:]
        let isDrained = rig.run {
            for link in links { heard[link, default: []] += rig.take(link) }
            return worker.isDrained
        }
        #expect(isDrained)
        #expect(rig.now - start >= .milliseconds(390))
        for link in links { #expect(heard[link] == [0xE0, 1, 0x8B]) }
    }

    @Test("a memory pressure level begins at its limit and ends 5% of the memory limit below it")
    func hysteresis() {
        func after(_ used: Int, _ before: MemoryPressure) -> MemoryPressure {
            MemoryPressure.of(used, limits, before: before)
        }
        #expect(after(799, .none) == .none)
        #expect(after(800, .none) == .high)
        #expect(after(750, .high) == .high)
        #expect(after(749, .high) == .none)
        #expect(after(1_000, .none) == .over)
        #expect(after(950, .over) == .over)
        #expect(after(949, .over) == .high)
        #expect(MemoryPressure.of(1_000, NodeLimits(), before: .over) == .none)
    }
}
