import Base
import MQTT
import Policy
import Simulation
import Testing

@Suite("A subscriber's PUBACK shares a write")
struct HeldAcknowledgementTests {
    /// A publisher and a persistent subscriber on the first worker.
    private final class Pair {
        let rig: Rig
        let publisher: RigClient
        let subscriber: RigClient

        init(nodes: Int = 1, settings: [String: String] = [:]) throws {
            var options = RigOptions()
            options.nodes = nodes
            options.workers = 1
            options.hasDisk = true
            // These tests are about stored messages.
            options.direct.isEnabled = false
            var overrides = TenantOverrides()
            for (name, value) in settings { try overrides.set(name, to: value) }
            let wanted = overrides
            try options.tenants.update { table throws(SettingError) in
                try table.store(wanted, for: .standard)
            }
            rig = Rig(seed: 7, options)
            publisher = RigClient(rig, "publisher")
            subscriber = RigClient(rig, "subscriber")
            publisher.connect(to: 0)
            subscriber.connect(to: 0, cleanStart: false, expirySeconds: 600)
            settle { publisher.isConnected && subscriber.isConnected }
            let asked = subscriber.subscribe(["a"])
            settle { subscriber.responses[asked] != nil }
            wait(.seconds(1))
        }

        /// The batches and the commands that the first node has applied.
        var batches: Int { Int(rig.rigWorkers[0].worker.host.metrics.entries) }
        var commands: Int { Int(rig.rigWorkers[0].worker.host.metrics.commands) }

        func settle(_ condition: () -> Bool) {
            let isSettled = rig.settle([publisher, subscriber], 20_000, until: condition)
            #expect(isSettled)
        }

        func wait(_ span: Duration) {
            let end = rig.now + span
            settle { rig.now >= end }
        }

        /// Publishes messages one at a time, each after the previous one has arrived.
        func send(_ count: Int, qos: QoS = .atLeastOnce) {
            for _ in 0..<count {
                let number = subscriber.received.count
                publisher.publish("a", "\(number)", qos: qos)
                settle { subscriber.received.count > number && publisher.sending.isEmpty }
            }
        }

        /// Connects with the subscriber's client id, and returns the payloads that are redelivered.
        func resume(on worker: Int = 0) -> [String] {
            let successor = RigClient(rig, "subscriber")
            successor.connect(to: worker, cleanStart: false, expirySeconds: 600)
            #expect(rig.settle([successor, subscriber], 20_000) { successor.isConnected })
            #expect(successor.connack?.sessionPresent == true)
            let end = rig.now + .seconds(1)
            #expect(rig.settle([successor]) { rig.now >= end })
            #expect(successor.received.allSatisfy { $0.isDuplicate })
            return successor.received.map(\.payload)
        }

        func crash() {
            rig.kill(0, losesPower: true)
            rig.revive(0)
            #expect(rig.run(20_000) { rig.isServing(0) })
        }
    }

    @Test("in steady traffic, PUBACKs are committed without a batch of their own")
    func sharesWrites() throws {
        let pair = try Pair()
        let (batches, commands) = (pair.batches, pair.commands)
        pair.send(100)
        #expect(pair.batches - batches == 100)
        #expect(pair.commands - commands > 100)
    }

    @Test("the last PUBACK is committed after a bounded time")
    func timeIsBounded() throws {
        let pair = try Pair()
        pair.send(1)
        pair.wait(.milliseconds(200))
        pair.crash()
        #expect(pair.resume() == [])
    }

    @Test("a crash redelivers only the latest messages, with the DUP flag")
    func crashRedelivers() throws {
        let pair = try Pair()
        pair.send(50)
        pair.crash()
        let again = pair.resume()
        #expect(again.count < 10)
        #expect(again == (50 - again.count..<50).map { "\($0)" } && again.last == "49")
    }

    @Test("a takeover commits the held PUBACKs first", arguments: [1, 3])
    func takeover(nodes: Int) throws {
        let pair = try Pair(nodes: nodes)
        pair.send(30)
        #expect(pair.resume(on: nodes - 1) == [])
    }

    @Test("a shutdown commits the held PUBACKs first")
    func shutdown() throws {
        let pair = try Pair()
        pair.send(1)
        // The PUBACK is read before the response to a later request is written.
        let asked = pair.subscriber.subscribe(["b"])
        pair.settle { pair.subscriber.responses[asked] != nil }
        let worker = pair.rig.rigWorkers[0].worker
        worker.drain()
        pair.settle { worker.isDrained }
        pair.crash()
        #expect(pair.resume() == [])
    }

    @Test("PUBREC and PUBCOMP are not held")
    func exactlyOnce() throws {
        let pair = try Pair()
        let (commands, start) = (pair.commands, pair.rig.now)
        pair.send(1, qos: .exactlyOnce)
        pair.settle { pair.commands == commands + 3 }
        #expect(pair.rig.now - start < .milliseconds(90))
    }

    @Test("PUBACKs are not held in a small queue")
    func smallQueue() throws {
        let pair = try Pair(settings: ["SessionInboxSize": "100"])
        let (commands, start) = (pair.commands, pair.rig.now)
        pair.send(1)
        pair.settle { pair.commands == commands + 2 }
        #expect(pair.rig.now - start < .milliseconds(90))
    }
}
