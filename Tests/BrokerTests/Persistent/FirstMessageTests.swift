import Base
import Broker
import MQTT
import NodeAPI
import Simulation
import Testing

@Suite("The first message of a connection")
struct FirstMessageTests {
    private static let filters = ["a", "$share/g/a", "$oshare/g/a"]

    @Test("a sensor that connects for each reading writes to no log", arguments: filters)
    func sensor(filter: String) {
        let pair = DirectPair(filter: filter)
        let (commands, direct) = (pair.commands, pair.metric(.deliveriesDirect))
        for _ in 0..<20 {
            pair.reconnectPublisher()
            pair.wait(.milliseconds(50))
            pair.publish()
            pair.settle { pair.publisher.sending.isEmpty }
        }
        #expect(pair.metric(.deliveriesDirect) - direct == 20)
        #expect(pair.commands == commands)
        #expect(pair.subscriber.received.map(\.payload) == (1...60).map { "\($0)" })
    }

    @Test("sensors that publish together share one query", arguments: filters)
    func sharedQuery(filter: String) {
        let pair = DirectPair(filter: filter)
        let sensors = (0..<30).map { RigClient(pair.rig, "sensor\($0)") }
        func settle(_ condition: () -> Bool) {
            let isSettled = pair.rig.settle(sensors + [pair.subscriber], 40_000, until: condition)
            #expect(isSettled)
        }
        for sensor in sensors { sensor.connect(to: 0) }
        settle { sensors.allSatisfy(\.isConnected) }
        pair.wait(.milliseconds(50))
        let (queries, direct) = (pair.queries, pair.metric(.deliveriesDirect))
        for sensor in sensors { sensor.publish("a", sensor.clientID, qos: .atLeastOnce) }
        settle { sensors.allSatisfy(\.sending.isEmpty) }
        #expect(pair.metric(.deliveriesDirect) - direct == sensors.count)
        #expect(pair.queries - queries <= 2)
    }

    @Test("it goes directly if the connection is older than the shortcut")
    func earlyConnection() {
        let pair = DirectPair()
        let sensor = RigClient(pair.rig, "sensor")
        let busy = RigClient(pair.rig, "busy")
        func send(from client: RigClient) {
            client.publish("a", "x", qos: .atLeastOnce)
            let end = pair.rig.now + .milliseconds(60)
            _ = pair.rig.settle([sensor, busy, pair.subscriber], 40_000) { pair.rig.now >= end }
        }
        for client in [sensor, busy] { client.connect(to: 2) }
        pair.wait(.milliseconds(100))
        for _ in 0..<30 { send(from: busy) }
        let before = pair.rig.rigWorkers[2].worker.metrics[.deliveriesDirect]
        send(from: sensor)
        #expect(pair.rig.rigWorkers[2].worker.metrics[.deliveriesDirect] == before + 1)
    }

    @Test("a program that connects in a loop does not wait for a subscriber that often pauses")
    func loop() {
        let pair = DirectPair { $0.direct.deadline = .seconds(1) }
        var waits = 0
        for number in 0..<200 {
            pair.reconnectPublisher()
            pair.subscriber.defersAcknowledgements = number % 5 == 4
            pair.publish()
            let end = pair.rig.now + .milliseconds(400)
            pair.settle { pair.publisher.sending.isEmpty || pair.rig.now >= end }
            if !pair.publisher.sending.isEmpty { waits += 1 }
            pair.subscriber.sendDeferred()
            pair.settle { pair.publisher.sending.isEmpty }
        }
        #expect(waits <= 10)
    }

    @Test("it is stored if its client leaves without waiting", arguments: filters)
    func leavesAtOnce(filter: String) {
        let pair = DirectPair(filter: filter)
        pair.reconnectPublisher()
        pair.wait(.milliseconds(50))
        let payload = pair.publish()
        pair.publisher.leave()
        pair.wait(.milliseconds(300))
        #expect(pair.copies(of: payload).count == 1)
    }
}

extension DirectPair {
    /// The queries that all nodes have served.
    fileprivate var queries: Int {
        rig.rigWorkers.reduce(0) { $0 + Int($1.worker.host.metrics.queries) }
    }

    fileprivate func reconnectPublisher() {
        publisher.leave()
        settle { publisher.link == nil }
        publisher.connect(to: 0)
        settle { publisher.isConnected }
    }
}
