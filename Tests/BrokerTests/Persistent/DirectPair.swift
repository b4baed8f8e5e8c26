import Base
import Broker
import MQTT
import NodeAPI
import Simulation
import Testing

/// A publisher on the first of three nodes, and a persistent subscriber on the second.
final class DirectPair {
    let rig: Rig
    let publisher: RigClient
    let subscriber: RigClient
    private var sentCount = 0

    init(
        filter: String = "a", receiveMaximum: UInt16 = .max,
        change: (inout RigOptions) -> Void = { _ in }
    ) {
        var options = RigOptions()
        options.nodes = 3
        options.workers = 1
        options.mimicsShell = true
        options.versions = Array(repeating: .supported, count: 3)
        change(&options)
        rig = Rig(seed: 7, options)
        publisher = RigClient(rig, "publisher")
        subscriber = RigClient(rig, "subscriber")
        settle { rig.rigWorkers.allSatisfy { $0.worker.isReady } }
        wait(.seconds(2))
        publisher.connect(to: 0)
        subscriber.connect(to: 1, cleanStart: false, expirySeconds: 600) {
            $0.properties.receiveMaximum = receiveMaximum
        }
        settle { publisher.isConnected && subscriber.isConnected }
        let asked = subscriber.subscribe([filter])
        settle { subscriber.responses[asked] != nil }
        send(40)
        wait(.milliseconds(300))
    }

    /// The commands that the first node has applied.
    var commands: Int { Int(rig.rigWorkers[0].worker.host.metrics.commands) }

    func metric(_ id: MetricID) -> Int { Int(rig.rigWorkers[0].worker.metrics[id]) }

    func settle(_ condition: () -> Bool) {
        let isSettled = rig.settle([publisher, subscriber], 40_000, until: condition)
        #expect(isSettled)
    }

    func wait(_ span: Duration) {
        let end = rig.now + span
        settle { rig.now >= end }
    }

    @discardableResult
    func publish(qos: QoS = .atLeastOnce, retain: Bool = false) -> String {
        sentCount += 1
        publisher.publish("a", "\(sentCount)", qos: qos, retain: retain)
        return "\(sentCount)"
    }

    /// Publishes messages with pauses between them.
    func send(_ count: Int) {
        for _ in 0..<count {
            publish()
            settle { publisher.sending.isEmpty }
            wait(.milliseconds(60))
        }
    }

    func copies(of payload: String) -> [RigMessage] {
        subscriber.received.filter { $0.payload == payload }
    }

    func reconnect(to worker: Int) {
        subscriber.cut()
        subscriber.defersAcknowledgements = false
        subscriber.connect(to: worker, cleanStart: false, expirySeconds: 600)
        settle { subscriber.isConnected }
        wait(.seconds(1))
    }
}
