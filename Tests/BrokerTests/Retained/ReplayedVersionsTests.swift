import Base
import Broker
import KV
import MQTT
import Simulation
import Testing

/// A client that subscribes while a message is being retained receives the message once. It
/// receives it a second time only after an older message.
struct ReplayedVersionsTests {
    private static func at(_ seconds: Int) -> Instant { .zero + .seconds(100 + seconds) }

    @Test(
        "a replayed message makes its live copy a duplicate, unless the live copy has a higher QoS")
    func noted() {
        var versions = ReplayedVersions(generationMax: 8)
        versions.note(1, version: 5, qos: 1, now: Self.at(0))
        let responses = [(1, 5, 0), (1, 5, 1), (1, 5, 2), (1, 6, 0), (2, 5, 0)].map {
            versions.recordLive(UInt64($0), version: UInt64($1), qos: UInt8($2), now: Self.at(0))
        }
        #expect(responses == [true, true, false, false, false])
    }

    @Test("after an older message on the topic is delivered live, the newer one is delivered again")
    func olderBetween() {
        var versions = ReplayedVersions(generationMax: 8)
        versions.note(1, version: 5, qos: 1, now: Self.at(0))
        versions.note(1, version: 4, qos: 2, now: Self.at(0))
        let responses = [5, 4, 5].map {
            versions.recordLive(1, version: $0, qos: 1, now: Self.at(0))
        }
        #expect(responses == [true, false, false])
    }

    @Test("a replayed version is remembered for at least the span, and not much longer")
    func forgotten() {
        let span = ReplayedVersions.spanSeconds
        var versions = ReplayedVersions(generationMax: 8)
        versions.note(1, version: 5, qos: 1, now: Self.at(0))
        versions.note(2, version: 5, qos: 1, now: Self.at(span - 1))
        let responses = [(1, span - 1), (2, 2 * span - 2), (2, 3 * span)].map { key, moment in
            versions.recordLive(UInt64(key), version: 5, qos: 1, now: Self.at(moment))
        }
        #expect(responses == [true, true, false])
        let isEmpty = versions.isEmpty
        #expect(isEmpty)
    }

    @Test("at most two generations of versions are kept")
    func bounded() {
        var versions = ReplayedVersions(generationMax: 8)
        for key in 0..<100 { versions.note(UInt64(key), version: 5, qos: 1, now: Self.at(0)) }
        let kept = (0..<100).filter {
            versions.recordLive(UInt64($0), version: 5, qos: 1, now: Self.at(0))
        }
        #expect(kept.count >= 8 && kept.count <= 16)
        #expect(kept.last == 99)
    }

    @Test("a queued copy is skipped if the same or a newer message has since been delivered live")
    func overtakenCopy() {
        var copies = ReplayedCopies()
        for topic in 1...3 as ClosedRange<UInt64> { copies.begin(topic, version: 5) }
        copies.begin(1, version: 5)
        copies.recordLive(1, version: 6)
        copies.recordLive(2, version: 4)
        copies.recordLive(4, version: 6)
        let responses = [1, 1, 2, 3, 4].map { copies.end($0) }
        #expect(responses == [true, true, false, false, false])
        #expect(copies.isEmpty)
    }

    @Test("a live message is not a duplicate while its replayed copy is still unsent")
    func awaitedCopy() {
        var copies = ReplayedCopies()
        copies.begin(1, version: 5)
        copies.begin(1, version: 5)
        copies.begin(2, version: 5)
        let before = (1...3).map { copies.isAwaited(UInt64($0)) }
        #expect(before == [true, true, false])
        copies.recordLive(2, version: 5)
        let isLeftOut = [1, 2].map { copies.end(UInt64($0)) }
        #expect(isLeftOut == [false, true])
        #expect(!copies.isAwaited(1))
        copies.cancel(1)
        #expect(copies.isEmpty)
    }

    @Test("a queued copy of an older version does not count as the copy of the newer version")
    func olderCopy() {
        var copies = ReplayedCopies()
        copies.begin(1, version: 5)
        copies.begin(1, version: 6)
        let isLeftOut = copies.end(1)
        #expect(!isLeftOut && copies.isAwaited(1))
        let isNextLeftOut = copies.end(1)
        #expect(!isNextLeftOut && copies.isEmpty)
    }

    @Test(
        "a message is not lost between its retained and live copies when a newer one is published")
    func newerBetween() throws {
        let stage = try RigStage { $0.lateMailPercent = 60 }
        let publisher = stage.client("publisher", to: 1)
        let subscribers = (0..<3).map { stage.client("subscriber-\($0)", to: $0, expiry: 600) }
        for subscriber in subscribers {
            #expect(stage.subscribe(subscriber, "a/#") == [.grantedQoS2])
        }
        for number in 0..<120 {
            let topic = "a/\(number)"
            for subscriber in subscribers { _ = subscriber.subscribe([topic]) }
            stage.pass([publisher] + subscribers, turns: number % 3)
            publisher.publish(topic, "older", qos: .atLeastOnce, retain: true)
            stage.pass([publisher] + subscribers, turns: number % 5)
            publisher.publish(topic, "newer", retain: true)
            stage.settle([publisher] + subscribers) { publisher.sending.isEmpty }
        }
        stage.pass([publisher] + subscribers, turns: 200)
        for subscriber in subscribers {
            let had = Set(subscriber.received.filter { $0.payload == "older" }.map(\.topic))
            #expect(had.count == 120, "\(120 - had.count) are missing")
        }
    }

    @Test("a retained message that a newer one has overtaken is not delivered")
    func overtaken() throws {
        let stage = try RigStage(workers: 1) {
            // The page must stay in transit for a step, so that the test can hold it.
            ($0.nodes, $0.rangesPerStore, $0.lateMailPercent) = (3, 1, 80)
        }
        stage.pass([], for: .seconds(1))
        let leader = try #require(
            stage.rig.rigWorkers.firstIndex { $0.worker.host.isLeading(.retain, at: []) })
        let far = (leader + 1) % 3
        let publisher = stage.client("publisher", to: (leader + 2) % 3)
        let subscriber = stage.client("subscriber", to: far)
        publisher.publish("a", "older", qos: .atLeastOnce, retain: true)
        stage.settle([publisher]) { publisher.sending.isEmpty }
        _ = subscriber.subscribe(["a"])
        stage.settle([]) {
            stage.frames(.queryResponse, to: far).contains { $0.contains("older".utf8) }
        }
        stage.rig.severed = [Rig.Direction(from: leader, to: far)]
        publisher.publish("a", "newer", qos: .atLeastOnce, retain: true)
        stage.settle([subscriber]) { !subscriber.received.isEmpty }
        stage.rig.severed = []
        stage.pass([subscriber], for: .seconds(1))
        #expect(subscriber.received.map(\.payload) == ["newer"])
    }

    @Test("a retained message precedes newer messages, and concurrent publishes arrive in order")
    func inOrder() throws {
        let stage = try RigStage { $0.lateMailPercent = 60 }
        let publisher = stage.client("publisher", to: 1)
        let subscribers = (0..<3).map { stage.client("subscriber-\($0)", to: $0) }
        // The topics are spread over the ranges of all workers.
        for topic in (0..<40).map({ "a/\($0)" }) {
            publisher.publish(topic, "0", qos: .atLeastOnce, retain: true)
            stage.settle([publisher]) { publisher.sending.isEmpty }
            for subscriber in subscribers { _ = subscriber.subscribe([topic]) }
            for number in 1...6 {
                publisher.publish(topic, "\(number)", qos: .atLeastOnce, retain: true)
                stage.pass([publisher] + subscribers, turns: 1)
            }
            stage.settle([publisher] + subscribers) {
                subscribers.allSatisfy {
                    $0.received.last?.topic == topic && $0.received.last?.payload == "6"
                }
            }
            for subscriber in subscribers {
                let all = subscriber.received.filter { $0.topic == topic }
                    .map { ($0.payload, $0.isRetained) }
                let live = all.filter { !$0.1 }.map(\.0)
                #expect(live == Set(live).sorted())
                if let position = all.firstIndex(where: \.1) {
                    #expect(all[..<position].allSatisfy { $0.0 < all[position].0 })
                }
            }
        }
    }
}
