import Base
import Broker
import Dist
import Inbox
import KV
import MQTT
import NodeAPI
import Policy
import Queues
import Simulation
import Testing

@Suite("A range that is out of reach or has a new leader")
struct RangeOutageTests {
    @Test("a dist range without a lease holds only the publishers to its topics, and in order")
    func missingLease() throws {
        let stage = try RigStage(workers: 3) { ($0.nodes, $0.rangesPerStore) = (3, 3) }
        let tenant = Array("default".utf8)
        let lost = try #require(
            stage.rig.rigWorkers[1].worker.host.ranges.first { $0.id.store == .dist })
        try #require(!lost.bounds.overlaps(DistKeys.wildcardBounds(tenant: tenant)))
        let topics = Dictionary(grouping: (0..<30).map { "t\($0)" }) {
            lost.bounds.contains(DistKeys.exactKey(tenant: tenant, topic: Array($0.utf8)))
        }
        let (held, free) = (try #require(topics[true]?.first), try #require(topics[false]?.first))
        let (subscriber, publisher) = (stage.client("subscriber"), stage.client("publisher"))
        let other = stage.client("other")
        _ = stage.subscribe(subscriber, held, free)
        // These put the topic's routes into the cache.
        for count in 1...3 {
            publisher.publish(held, "early")
            stage.settle([subscriber]) { subscriber.received.count == count }
        }
        stage.rig.isolated = [1]
        stage.pass([], for: .milliseconds(1_200))
        for (topic, payload) in [(held, "1"), (free, "2"), (held, "3")] {
            publisher.publish(topic, payload, qos: .atLeastOnce)
        }
        other.publish(free, "free", qos: .atLeastOnce)
        stage.pass([subscriber], for: .milliseconds(200))
        #expect(subscriber.received.dropFirst(3).map(\.payload) == ["free"])
        stage.rig.isolated = []
        stage.settle([subscriber, publisher]) { publisher.sending.isEmpty }
        #expect(subscriber.received.dropFirst(4).map(\.payload) == ["1", "2", "3"])
    }

    @Test("the time by which messages expire does not go back when an idle cluster fails over")
    func idleClock() throws {
        let stage = try RigStage(workers: 1) {
            ($0.nodes, $0.rangesPerStore, $0.mimicsShell) = (3, 1, true)
        }
        let rig = stage.rig
        stage.pass([], for: .seconds(1))
        let leader = try #require(
            rig.rigWorkers.firstIndex { $0.worker.host.isLeading(.system, at: []) })
        // The followers' clocks now lose 10 ms a second.
        for node in 0..<3 where node != leader { rig.setClock(of: node, byMilliseconds: -60_000) }
        stage.pass([], for: .seconds(40))
        rig.kill(leader, losesPower: false)
        stage.pass([], for: .milliseconds(500))
        var time: WallTime?
        stage.settle([]) {
            for body in [1, 2].flatMap({ stage.frames(.leaseGrant, to: (leader + $0) % 3) }) {
                var reader = ByteReader(body.span.bytes)
                let grant = try? LeaseGrant(body.span.bytes, reader: &reader)
                if grant?.range == .system { time = grant?.time }
            }
            return time != nil
        }
        #expect(try #require(time).milliseconds + 200 > rig.wallTime.milliseconds)
    }

    @Test(
        "a group's member ignores the late push of a former leader",
        arguments: [QoS.atMostOnce, .atLeastOnce])
    func formerLeader(qos: QoS) throws {
        let stage = try RigStage(workers: 2) {
            ($0.hasDisk, $0.rangesPerStore, $0.versions) = (true, 1, [.supported])
            // The push must stay in transit for a step, so that the test can copy it.
            $0.lateMailPercent = 95
        }
        let workers = stage.rig.rigWorkers.map(\.worker)
        let home = try #require(workers.firstIndex { $0.host.isLeading(.inbox, at: [0, 0]) })
        let (former, worker) = (workers[home], workers[1 - home])
        let range = try #require(former.host.ranges.first { $0.id.store == .inbox })
        let member = stage.client("member", to: 1 - home, expiry: 60)
        let publisher = stage.client("publisher")
        _ = stage.subscribe(member, "$share/g/a")
        publisher.publish("a", "1", qos: qos)
        stage.settle([]) { !stage.frames(.groupPush, to: 1 - home).isEmpty }
        let late = stage.frames(.groupPush, to: 1 - home)
        stage.pass([member], for: .milliseconds(500))
        _ = former.host.moveHome(range.id, to: worker.address.worker)
        stage.settle([]) { worker.host.isLeading(.inbox, at: [0, 0]) }
        publisher.publish("a", "2", qos: .atLeastOnce)
        stage.settle([member]) { member.received.count == 2 }
        stage.deliver(.groupPush, late, from: home, to: 1 - home)
        stage.pass([member])
        #expect(member.received.map(\.payload) == ["1", "2"])
    }

    @Test("a late push to a member that has left does not repeat what the member acknowledged")
    func acknowledgedBeforeLeaving() throws {
        let stage = try RigStage(workers: 2) {
            ($0.hasDisk, $0.rangesPerStore, $0.versions) = (true, 1, [.supported])
            $0.lateMailPercent = 90
        }
        let workers = stage.rig.rigWorkers.map(\.worker)
        let home = try #require(workers.firstIndex { $0.host.isLeading(.inbox, at: [0, 0]) })
        let first = stage.client("first", to: 1 - home, expiry: 60)
        let second = stage.client("second", to: home, expiry: 60)
        let publisher = stage.client("publisher")
        first.defersAcknowledgements = true
        _ = stage.subscribe(first, "$share/g/a")
        publisher.publish("a", "1", qos: .atLeastOnce)
        stage.settle([]) { !stage.frames(.groupPush, to: 1 - home).isEmpty }
        let late = stage.frames(.groupPush, to: 1 - home)
        stage.settle([first]) { first.received.count == 1 }
        _ = stage.subscribe(second, "$share/g/a")
        stage.pass([second], for: .milliseconds(100))
        stage.rig.isolated = [home]
        first.sendDeferred()
        first.leave()
        stage.pass([], for: .milliseconds(50))
        stage.deliver(.groupPush, late, from: home, to: 1 - home)
        stage.pass([], for: .milliseconds(250))
        stage.rig.isolated = []
        stage.pass([second], for: .seconds(2))
        publisher.publish("a", "2", qos: .atLeastOnce)
        stage.pass([second], for: .seconds(2))
        #expect(second.received.map(\.payload) == ["2"])
    }

    @Test("a lease, a will and a group leave survive an outage that fills the queue of retries")
    func fullRetryQueue() throws {
        let stage = try RigStage(workers: 2) { ($0.rangesPerStore, $0.lateMailPercent) = (1, 90) }
        let workers = stage.rig.rigWorkers.map(\.worker)
        let home = try #require(workers.firstIndex { $0.host.isLeading(.inbox, at: [0, 0]) })
        let leaver = stage.client("leaver", to: 1 - home, expiry: 600)
        let member = stage.client("member", to: 1 - home, expiry: 600)
        let publisher = stage.client("publisher", to: home)
        let quitter = stage.client("quitter", to: 1 - home)
        let device = stage.client("device", to: 1 - home, expiry: 600) {
            $0.will = WillMessage(
                topic: Array("will".utf8), payload: [33], qos: .atLeastOnce, retain: false)
        }
        _ = stage.subscribe(publisher, "will")
        _ = stage.subscribe(quitter, "$share/h/d")
        leaver.defersAcknowledgements = true
        _ = stage.subscribe(leaver, "$share/g/a", "$share/g/b")
        _ = stage.subscribe(member, "$share/g/c")
        var late: [[UInt8]] = []
        for topic in ["a", "b"] {
            publisher.publish(topic, "1", qos: .atLeastOnce)
            stage.settle([]) { !stage.frames(.groupPush, to: 1 - home).isEmpty }
            late += stage.frames(.groupPush, to: 1 - home)
            stage.settle([leaver]) { leaver.received.count == late.count }
        }
        publisher.publish("c", "2", qos: .exactlyOnce)
        stage.settle([publisher]) {
            workers[1 - home].metrics[.groupPushes] == 3 && publisher.sending.isEmpty
        }
        stage.rig.isolated = [home]
        leaver.sendDeferred()
        leaver.leave()
        stage.pass([member], for: RangeLimits.outcomeTimeMax - .milliseconds(200))
        // Each push adds a final credit, which waits for the leaver's acknowledgements.
        let pushes = (0...WorkerLimits.retriesMax).map { late[$0 % 2] }
        stage.deliver(.groupPush, pushes, from: home, to: 1 - home)
        device.cut()
        quitter.leave()
        stage.pass([member], for: .seconds(2))
        #expect(member.received.isEmpty && !workers[1 - home].hasRoomForRetry)
        stage.rig.isolated = []
        stage.pass([member, publisher], for: .seconds(6))
        #expect(member.received.map(\.payload) == ["2"])
        #expect(publisher.received.map(\.payload) == ["!"])
        // The group has ended with its only member.
        let group = StoredGroup("h", in: .standard, filter: "d").queue
        let query = InboxQuery.peek(group.inboxName, from: 0, limit: 1)
        let response = RigAdminClient(stage.rig).ask(
            .connector(.init(group, .query(query.encoded))))
        #expect(response?.bytes.flatMap(InboxResult.status) == .noSession)
    }

    @Test("a QoS 2 message that returns to its group during a long outage is stored once")
    func returnedOnce() throws {
        let stage = try RigStage(workers: 2) { $0.rangesPerStore = 1 }
        let workers = stage.rig.rigWorkers.map(\.worker)
        let home = try #require(workers.firstIndex { $0.host.isLeading(.inbox, at: [0, 0]) })
        let first = stage.client("first", to: 1 - home) { $0.properties.receiveMaximum = 1 }
        let second = stage.client("second", to: 1 - home)
        let publisher = stage.client("publisher", to: 1 - home)
        _ = stage.subscribe(first, "$oshare/g/a")
        for payload in ["sent", "queued"] { publisher.publish("a", payload, qos: .exactlyOnce) }
        stage.settle([publisher]) { publisher.sending.isEmpty }
        _ = stage.subscribe(second, "$oshare/g/a")
        stage.rig.isolated = [home]
        first.cut()
        stage.pass([second], for: RangeLimits.outcomeTimeMax + .seconds(2))
        #expect(second.received.isEmpty && workers[1 - home].metrics.groupReturns == 1)
        stage.rig.isolated = []
        stage.pass([second], for: .seconds(5))
        #expect(second.received.map(\.payload) == ["queued"])
    }
}
