import Base
import Broker
import MQTT
import Policy
import Simulation
import TestKit
import Testing

/// Tests messages that have more receivers on one worker than fit in a slice.
@Suite("Fan-outs in slices")
struct FanOutSliceTests {
    /// Creates a rig whose workers deliver to `slice` receivers per slice.
    private func stage(
        workers: Int = 2, seed: UInt64 = 1, slice: Int = 3, bytesMax: Int = 64 << 20,
        authenticator: (any Authenticator)? = nil
    ) throws -> SettingRig {
        try SettingRig(workers: workers, seed: seed) {
            $0.authenticator = authenticator
            $0.fanOut.slice = slice
            $0.fanOut.receiversAtOnce = slice
            $0.fanOut.bytesMax = bytesMax
        }
    }

    private func readers(
        _ rig: SettingRig, _ count: Int, _ filters: String..., version: ProtocolVersion = .v5,
        subscriptionIDs: [UInt32] = [0]
    ) -> [RigClient] {
        (0..<count).map { number in
            let reader = rig.connect("reader-\(number)", version)
            for (position, filter) in filters.enumerated() {
                let identifier = subscriptionIDs[position % subscriptionIDs.count]
                #expect(rig.subscribe(reader, filter, subscriptionID: identifier) == "0x2")
            }
            return reader
        }
    }

    private func sliced(_ rig: SettingRig) -> UInt64 {
        rig.rig.rigWorkers.reduce(0) { $0 + $1.worker.metrics.fanOutsSliced }
    }

    /// Runs until every message has reached its last receiver.
    private func finish(_ rig: SettingRig) {
        var quietTurns = 0
        #expect(
            rig.settle {
                rig.rig.skip(.zero)
                let isQuiet = rig.rig.rigWorkers.allSatisfy { $0.worker.load.fanOuts == 0 }
                quietTurns = isQuiet ? quietTurns + 1 : 0
                return quietTurns == 8
            })
    }

    @Test(
        "every receiver gets each publisher's messages on a topic once and in order",
        arguments: Seed.series(4), [["a/b"], ["a/b", "a/+"]])
    func order(seed: Seed, filters: [String]) throws {
        let rig = try stage(seed: seed.value)
        let readers = (0..<11).map { number in
            let reader = rig.connect("reader-\(number)", number % 2 == 0 ? .v5 : .v311)
            for filter in filters { #expect(rig.subscribe(reader, filter) == "0x2") }
            return reader
        }
        // One publisher on the receivers' worker and one on another worker.
        let publishers = [rig.connect("near"), rig.connect("far", to: 1)]
        var random = SeededRandom(seed: seed.value)
        for number in 0..<40 {
            for publisher in publishers {
                let qos = QoS(rawValue: UInt8(random.below(3))) ?? .atMostOnce
                publisher.publish("a/b", "\(publisher.clientID) \(number)", qos: qos)
            }
            if random.chance(percent: 30) { rig.pass(1) }
        }
        finish(rig)
        #expect(publishers.allSatisfy { $0.sending.isEmpty })
        #expect(sliced(rig) == 80)
        for reader in readers {
            for publisher in publishers {
                let got = reader.payloads.filter { $0.hasPrefix(publisher.clientID) }
                #expect(got == (0..<40).map { "\(publisher.clientID) \($0)" })
            }
        }
    }

    @Test(
        "PUBACK and PUBCOMP come after the last slice", arguments: [0, 1],
        [QoS.atLeastOnce, .exactlyOnce])
    func acknowledgedLast(worker: Int, qos: QoS) throws {
        let rig = try stage()
        let readers = readers(rig, 10, "a")
        let publisher = rig.connect("publisher", to: worker)
        let other = rig.connect("other", to: worker)
        publisher.publish("a", "slow", qos: qos)
        other.publish("elsewhere", "quick", qos: qos)
        var wasQuicker = false
        #expect(
            rig.settle {
                if other.acknowledged["quick"] != nil, publisher.acknowledged["slow"] == nil {
                    wasQuicker = true
                }
                return publisher.sending.first?.message.isReleased != false
            })
        // The publisher gets no acknowledgement before every receiver has the message.
        #expect(readers.map(\.payloads.count) == Array(repeating: 1, count: 10))
        finish(rig)
        #expect(publisher.acknowledged["slow"] == .success)
        #expect(wasQuicker)
        #expect(rig.rig.rigWorkers.allSatisfy { $0.worker.load.trackers == 0 })
    }

    @Test(
        "a publisher's message on another topic waits for its fan-out in progress",
        arguments: [0, 1])
    func acrossTopics(worker: Int) throws {
        let rig = try stage(slice: 2)
        let last = readers(rig, 12, "many")[11]
        #expect(rig.subscribe(last, "few") == "0x2")
        let publisher = rig.connect("publisher", to: worker)
        let payloads = (0..<20).map { "\($0)" }
        for (index, payload) in payloads.enumerated() {
            publisher.publish(index % 2 == 0 ? "many" : "few", payload, qos: .atLeastOnce)
        }
        #expect(rig.settle { last.received.count == payloads.count })
        #expect(last.payloads == payloads)
    }

    @Test("another publisher's message on another topic overtakes a fan-out in progress")
    func bystander() throws {
        let rig = try stage(slice: 2)
        let readers = readers(rig, 12, "a")
        let bystander = rig.connect("bystander")
        #expect(rig.subscribe(bystander, "b") == "0x2")
        let publisher = rig.connect("publisher")
        let neighbour = rig.connect("neighbour", to: 1)
        publisher.publish("a", "many")
        rig.pass(1)
        neighbour.publish("b", "few", qos: .atLeastOnce)
        #expect(rig.settle { neighbour.sending.isEmpty })
        #expect(bystander.payloads == ["few"])
        #expect(readers.contains { $0.received.isEmpty })
        finish(rig)
        #expect(readers.allSatisfy { $0.payloads == ["many"] })
    }

    @Test(
        "when receivers change between slices, only those that stay get the message, and only once",
        arguments: [["a"], ["a", "+"]])
    func comeAndGo(filters: [String]) throws {
        let rig = try stage(slice: 1)
        let readers = (0..<12).map { number in
            let reader = rig.connect("reader-\(number)")
            for filter in filters { #expect(rig.subscribe(reader, filter) == "0x2") }
            return reader
        }
        let publisher = rig.connect("publisher")
        publisher.publish("a", "late", qos: .atLeastOnce)
        rig.pass(2)
        #expect(readers[6...].allSatisfy { $0.received.isEmpty })
        // Disconnect a receiver that already has the message, so that others move into its
        // position. Disconnect one that does not have it yet, so that a new client reuses its
        // session slot. A third receiver unsubscribes.
        let steps = rig.rig.rigWorkers[0].worker.metrics.fanOutSlices
        readers[0].cut()
        readers[8].cut()
        _ = readers[9].unsubscribe(filters)
        let newcomer = RigClient(rig.rig, "newcomer")
        newcomer.connect(to: 0)
        _ = newcomer.subscribe(["a"])
        #expect(steps < 6)
        finish(rig)
        rig.pass(20)
        newcomer.receive()
        #expect(publisher.acknowledged["late"] == .success)
        for (number, reader) in readers.enumerated() where ![0, 8, 9].contains(number) {
            #expect(reader.payloads == ["late"], "\(number)")
        }
        #expect(readers[9].payloads.isEmpty && newcomer.received.isEmpty)
        #expect(newcomer.isConnected && newcomer.responses.count == 1)
    }

    @Test("a client that reuses a session slot gets no message published before it connected")
    func sameCell() throws {
        let rig = try stage(slice: 1)
        let readers = readers(rig, 80, "a")
        let publisher = rig.connect("publisher")
        publisher.publish("a", "early", qos: .atLeastOnce)
        rig.pass(2)
        readers[79].cut()
        rig.pass(2)
        let newcomer = rig.connect("newcomer")
        #expect(rig.subscribe(newcomer, "a") == "0x2")
        #expect(rig.rig.rigWorkers[0].worker.load.fanOuts == 1)
        finish(rig)
        #expect(newcomer.received.isEmpty)
        #expect(readers[..<79].allSatisfy { $0.payloads == ["early"] })
    }

    @Test(
        "a message with few receivers waits for an earlier message with many receivers",
        arguments: [["a"], ["a", "+"]])
    func fewAfterMany(filters: [String]) throws {
        var waits = 0
        for seed in 1...5 {
            let rig = try stage(seed: UInt64(seed), slice: 2)
            let readers = (0..<60).map { number in
                let reader = rig.connect("reader-\(number)")
                for filter in filters { #expect(rig.subscribe(reader, filter) == "0x2") }
                return reader
            }
            let publisher = rig.connect("publisher")
            publisher.publish("a", "first")
            rig.pass(2)
            for reader in readers[..<58] { reader.cut() }
            rig.pass(2)
            publisher.publish("a", "second")
            rig.pass(2)
            if rig.rig.rigWorkers[0].worker.load.fanOuts > 0 { waits += 1 }
            finish(rig)
            #expect(readers[58...].allSatisfy { $0.payloads == ["first", "second"] })
        }
        // Packet timing is random, so the second message does not wait under every seed.
        #expect(waits > 0)
    }

    @Test("a message keeps its tenant and its order when one of its filters loses its subscriber")
    func staleToken() throws {
        let other = try #require(TenantName("other"))
        let authenticator = ClosureAuthenticator { request in
            let tenant: TenantName = request.clientID == "neighbour" ? .standard : other
            return .accepted(Principal(tenant: tenant, user: ""))
        }
        for seed in 1...6 {
            let rig = try stage(seed: UInt64(seed), slice: 1, authenticator: authenticator)
            rig.connect("neighbour")
            let leaver = rig.connect("leaver")
            #expect(rig.subscribe(leaver, "a") == "0x2")
            let readers = readers(rig, 20, "+")
            let publisher = rig.connect("publisher", to: 1)
            #expect(rig.publish(publisher, "a", "first") == "0x0")
            leaver.cut()
            for number in 0..<5 {
                publisher.publish("a", "\(number)")
                rig.pass(1)
            }
            finish(rig)
            #expect(readers.allSatisfy { $0.payloads == ["first", "0", "1", "2", "3", "4"] })
            #expect(rig.count(.delivered) == 0, "the other tenant must have no deliveries")
        }
    }

    @Test(
        "overlapping filters yield one copy with all subscription identifiers in a sliced fan-out")
    func identifiers() throws {
        let rig = try stage()
        let readers = readers(rig, 8, "a/b", "a/#", "+/b", subscriptionIDs: [3, 1, 2])
        let publisher = rig.connect("publisher", to: 1)
        #expect(rig.publish(publisher, "a/b", "once", qos: .exactlyOnce) == "0x0")
        finish(rig)
        for reader in readers {
            #expect(reader.payloads == ["once"])
            #expect(reader.received.first.map { Set($0.subscriptionIDs) } == [1, 2, 3])
        }
        #expect(sliced(rig) == 1)
    }

    @Test("a publisher with No Local does not receive its own message in a sliced fan-out")
    func noLocal() throws {
        let rig = try stage()
        let readers = readers(rig, 6, "a")
        let publisher = rig.connect("publisher")
        var request = SubscribeRequest(
            packetID: 77,
            entries: [
                SubscribeRequest.Entry(
                    filter: Array("a".utf8),
                    options: SubscriptionOptions(
                        maximumQoS: .exactlyOnce, noLocal: true, retainAsPublished: false,
                        retainHandling: .send))
            ])
        request.subscriptionID = 0
        var writer = ByteWriter()
        request.encode(.v5, into: &writer)
        publisher.sendRaw(writer.array)
        #expect(rig.settle { publisher.responses[77] == [.grantedQoS2] })
        #expect(rig.publish(publisher, "a", "mine") == "0x0")
        finish(rig)
        #expect(readers.allSatisfy { $0.payloads == ["mine"] })
        #expect(publisher.received.isEmpty)
    }

    @Test("reading from a publisher pauses while it is far ahead of its receivers, then resumes")
    func held() throws {
        let rig = try stage(slice: 1)
        let readers = readers(rig, 5, "a")
        let publisher = rig.connect("publisher")
        // The first publish caches the topic's routes.
        #expect(rig.publish(publisher, "a", "first") == "0x0")
        let before = rig.rig.rigWorkers[0].worker.metrics[.publishesIn]
        for number in 0..<150 { publisher.publish("a", "\(number)") }
        rig.pass(4)
        let taken = Int(rig.rig.rigWorkers[0].worker.metrics[.publishesIn] - before)
        #expect(taken <= WorkerLimits.fanOutAheadMax)
        #expect(
            rig.settle {
                readers.allSatisfy { $0.payloads == ["first"] + (0..<150).map { "\($0)" } }
            })
    }

    @Test(
        """
        at the limit of pending fan-outs, QoS 0 is dropped and counted, and QoS 1 is still \
        delivered
        """)
    func bound() throws {
        let rig = try stage(slice: 1, bytesMax: 4_000)
        let readers = readers(rig, 4, "a")
        let publisher = rig.connect("publisher", to: 1)
        let body = String(repeating: "x", count: 600)
        for number in 0..<10 { publisher.publish("a", body + "q0 \(number)") }
        for number in 0..<10 { publisher.publish("a", body + "q1 \(number)", qos: .atLeastOnce) }
        finish(rig)
        #expect(publisher.sending.isEmpty)
        let worker = rig.rig.rigWorkers[0].worker
        #expect(worker.metrics.fanOutsRushed > 0)
        let dropped = rig.drops(.loopLate)
        #expect(dropped > 0 && dropped % 4 == 0)
        for reader in readers {
            #expect(reader.received.count { $0.qos == .atMostOnce } == 10 - dropped / 4)
            let kept = reader.payloads.filter { $0.contains("q1") }
            #expect(kept == (0..<10).map { body + "q1 \($0)" })
        }
    }

    @Test("a publisher disconnect or a node drain during a fan-out leaks no state")
    func ends() throws {
        let rig = try stage(slice: 1)
        let readers = readers(rig, 6, "a")
        let publisher = rig.connect("publisher")
        publisher.publish("a", "last words", qos: .atLeastOnce)
        publisher.publish("a", "and these", qos: .atMostOnce)
        rig.pass(1)
        publisher.cut()
        finish(rig)
        #expect(readers.allSatisfy { $0.payloads == ["last words", "and these"] })
        let another = rig.connect("another")
        another.publish("a", "in vain", qos: .exactlyOnce)
        rig.pass(1)
        for rigWorker in rig.rig.rigWorkers {
            rigWorker.worker.beginTurn(now: rig.rig.now, wallTime: rig.rig.wallTime)
            rigWorker.worker.drain()
        }
        #expect(rig.settle { rig.rig.rigWorkers.allSatisfy { $0.worker.isDrained } })
        #expect(
            rig.settle { rig.rig.rigWorkers.allSatisfy { $0.worker.load == WorkerLoad() } })
    }
}
