import Base
import Dist
import KV
import MQTT
import Simulation
import Testing

@Suite("Leased route caches on nodes without a replica")
struct LeasedRouteCacheTests {
    /// Four nodes with one worker each, and a publisher on the one that has no routes.
    private final class Stage {
        let rig: Rig
        let publisher: RigClient
        let subscriber: RigClient
        let publisherNode: Int
        let subscriberNode: Int

        init() throws {
            var options = RigOptions()
            (options.nodes, options.workers, options.copiesMax) = (4, 1, 3)
            options.rangesPerStore = 1
            options.versions = Array(repeating: .supported, count: options.nodes)
            let rig = Rig(seed: 7, options)
            self.rig = rig
            let workers = rig.rigWorkers.map(\.worker)
            #expect(
                rig.run(40_000) {
                    workers.count { $0.host.ranges.contains { $0.id.store == .dist } } == 3
                        && workers.count { $0.client.queriesLeadersForRoutes } == 1
                        && (0..<4).allSatisfy(rig.isServing)
                })
            publisherNode = try #require(workers.firstIndex { $0.client.queriesLeadersForRoutes })
            subscriberNode = try #require(
                workers.firstIndex {
                    !$0.client.queriesLeadersForRoutes && !$0.host.isLeading(.dist, at: [])
                })
            publisher = RigClient(rig, "publisher")
            subscriber = RigClient(rig, "subscriber")
            publisher.connect(to: publisherNode)
            subscriber.connect(to: subscriberNode)
            settle { publisher.isConnected && subscriber.isConnected }
        }

        func settle(until condition: () -> Bool) {
            let isSettled = rig.settle([publisher, subscriber], 20_000, until: condition)
            #expect(isSettled)
        }

        /// Publishes, and returns whether a route query was needed.
        @discardableResult
        func publish(_ topic: String, _ payload: String = "") -> Bool {
            let parked = rig.rigWorkers[publisherNode].worker.metrics[.parked]
            publisher.publish(topic, payload, qos: .atLeastOnce)
            settle { publisher.sending.isEmpty }
            return rig.rigWorkers[publisherNode].worker.metrics[.parked] > parked
        }

        /// Publishes until the topic's plan comes from the cache.
        func cache(_ topic: String) {
            #expect((0..<400).contains { _ in !publish(topic) }, "\(topic) is never cached")
        }

        func subscribe(_ filter: String) {
            let asked = subscriber.subscribe([filter], retainHandling: .doNotSend)
            settle { subscriber.responses[asked] != nil }
        }

        func checkDelivery(_ topic: String) {
            publish(topic, topic)
            settle { subscriber.received.last?.payload == topic }
        }

        func leader() throws -> Int {
            try #require(rig.rigWorkers.firstIndex { $0.worker.host.isLeading(.dist, at: []) })
        }
    }

    @Test("a repeated topic needs no query until a subscription matches it")
    func cached() throws {
        let stage = try Stage()
        stage.cache("other")
        for (topic, filter) in [("a/b", "a/b"), ("c/d", "c/+")] {
            stage.cache(topic)
            stage.subscribe(filter)
            stage.checkDelivery(topic)
            #expect(!stage.publish(topic))
        }
        let end = stage.rig.now + RangeLimits.leaseTime * 3
        stage.settle { stage.rig.now >= end }
        #expect(!stage.publish("other"))
    }

    @Test("a worker that has missed an invalidation does not use its cache after the SUBACK")
    func partition() throws {
        let stage = try Stage()
        stage.cache("a")
        stage.rig.isolated = [stage.publisherNode]
        stage.subscribe("a")
        let worker = stage.rig.rigWorkers[stage.publisherNode].worker
        let taken = worker.metrics[.publishesIn]
        stage.publisher.publish("a", "after", qos: .atLeastOnce)
        stage.settle { worker.metrics[.publishesIn] > taken }
        stage.rig.isolated = []
        stage.settle { stage.subscriber.received.last?.payload == "after" }
    }

    @Test("a subscription is found after the leader that granted the lease has died")
    func leaderChange() throws {
        let stage = try Stage()
        stage.cache("a")
        stage.rig.kill(try stage.leader(), losesPower: false)
        stage.subscribe("a")
        stage.checkDelivery("a")
        stage.cache("a")
    }

    @Test("cached routes survive a transfer of the leadership, and are still invalidated")
    func transfer() throws {
        let stage = try Stage()
        stage.cache("a")
        let host = stage.rig.rigWorkers[try stage.leader()].worker.host
        let range = host.map[.dist][0]
        let target = try #require(range.voters.first { $0 != host.address.node })
        host.requestTransfer(range.id, to: target, ticket: RangeChangeTicket(.test, 1))
        let end = stage.rig.now + RangeLimits.leaseTime * 3
        stage.settle { stage.rig.now >= end }
        #expect(stage.rig.rigWorkers[try stage.leader()].worker.address.node == target)
        #expect(!stage.publish("a"))
        stage.subscribe("a")
        stage.checkDelivery("a")
    }

    @Test("a subscription right after a transfer is found")
    func subscribesAfterTransfer() throws {
        let stage = try Stage()
        stage.cache("a")
        let host = stage.rig.rigWorkers[try stage.leader()].worker.host
        let range = host.map[.dist][0]
        let target = try #require(range.voters.first { $0 != host.address.node })
        host.requestTransfer(range.id, to: target, ticket: RangeChangeTicket(.test, 1))
        // The new leader applies the route before it knows the holder.
        stage.rig.isolated = [stage.publisherNode]
        stage.settle { !host.isLeading(.dist, at: []) }
        let asked = stage.subscriber.subscribe(["a"], retainHandling: .doNotSend)
        let index = host.metrics.commands
        stage.settle { host.metrics.commands > index }
        stage.rig.isolated = []
        stage.settle { stage.subscriber.responses[asked] != nil }
        stage.checkDelivery("a")
    }

    @Test("a subscription in the upper half of a split is found, and both halves are leased")
    func split() throws {
        let stage = try Stage()
        stage.cache("a/b")
        let host = stage.rig.rigWorkers[try stage.leader()].worker.host
        let ranges = host.map[.dist]
        #expect(host.split(ranges[0].id, near: DistKeys.wildcardBounds(tenant: [1]).start))
        stage.settle { host.map[.dist].count > ranges.count }
        stage.subscribe("a/+")
        stage.checkDelivery("a/b")
        stage.cache("a/b")
    }
}
