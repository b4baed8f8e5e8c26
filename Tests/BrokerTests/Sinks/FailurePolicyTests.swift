import Base
import Policy
import SinkRuntime
import Sinks
import Testing

/// A destination that is slow, dislikes some messages, and for a while refuses or misses all of
/// them.
private struct MisbehavingDestination {
    static let count: UInt64 = 2_000
    static let timeout = Duration.seconds(15)

    let refused: Set<UInt64>
    /// It fails any batch that has this message, as if it had crashed.
    let poison: UInt64
    private let timePerMessage: Duration
    private var episodes: [(after: Int, failure: ConnectorFailure)]
    private var episode: (failure: ConnectorFailure, until: Instant)?
    private(set) var confirmed: [UInt64] = []
    /// The rows of batches that have timed out.
    private(set) var copies = 0

    init(seed: Int) {
        var random = SeededRandom(seed: UInt64(seed))
        refused = Set((1...Self.count).filter { _ in random.below(1_000) < seed })
        poison = Self.count + 1 + UInt64(random.below(100))
        timePerMessage = .milliseconds(random.below(3) * random.below(100))
        let failures: [ConnectorFailure] = [
            .init(.message, "404"), .init(.temporary, "down"), .init(.configuration, "401"),
            .init(.temporary, "500", suspect: .content),
            .init(.temporary, "429", retryAfter: .seconds(5)),
        ]
        episodes = failures.shuffled(using: &random).map { (random.below(900), $0) }
    }

    mutating func send(_ numbers: [UInt64], now: inout Instant) -> SendResult {
        now = now + .milliseconds(1)
        if let episode, now < episode.until {
            return SendResult(handled: 0, failure: episode.failure)
        }
        if let next = episodes.last, next.after <= confirmed.count {
            episode = (episodes.removeLast().failure, now + .seconds(60))
            return SendResult(handled: 0, failure: next.failure)
        }
        if numbers.contains(poison) {
            return SendResult(handled: 0, failure: .init(.temporary, "500", suspect: .content))
        }
        if numbers.contains(where: refused.contains) {
            return SendResult(handled: 0, failure: .init(.message, "400"))
        }
        now = now + min(timePerMessage * numbers.count, Self.timeout)
        guard timePerMessage * numbers.count < Self.timeout else {
            copies += numbers.count
            return SendResult(handled: 0, failure: .init(.temporary, "timed out", suspect: .size))
        }
        confirmed += numbers
        return SendResult(handled: numbers.count)
    }
}

@Suite("What a sink concludes from failures")
struct FailurePolicyTests {
    @Test(
        "the stream survives in order, and stops exactly at a message that crashes",
        arguments: 0..<40, [false, true])
    func misbehavingDestination(seed: Int, hasProgressMark: Bool) throws {
        var sink = try ModelSink(hasProgressMark: hasProgressMark)
        var destination = MisbehavingDestination(seed: seed)
        for _ in 1...destination.poison + 50 { sink.publish("a", by: "device") }
        sink.run(for: .seconds(3_600)) { destination.send($0, now: &$1) }
        #expect(sink.written == (1..<destination.poison).filter { !sink.letters.contains($0) })
        #expect(sink.letters.isSuperset(of: destination.refused))
        #expect(sink.letters.subtracting(destination.refused).count <= sink.definition.blockAfter)
        #expect(destination.copies < MisbehavingDestination.count)
        #expect(sink.queued.min() == destination.poison && sink.queued.count == 51)
        #expect(
            sink.machine.backoff.failure?.reason.contains("-\(destination.poison) on a") == true)
    }

    private static let http = #""http": {"url": "http://h"}"#

    private static func handlerError() -> SendResult {
        var failure = ConnectorFailure(.temporary, "500", suspect: .content)
        failure.isHandlerError = true
        return SendResult(handled: 0, failure: failure)
    }

    /// Whether each of `publishers` devices, which took turns, has its messages written in order.
    private static func isInOrder(_ sink: ModelSink, publishers: UInt64) -> Bool {
        Dictionary(grouping: sink.written) { $0 % publishers }.values.allSatisfy {
            $0 == $0.sorted()
        }
    }

    @Test(
        "a handler that fails at everything for ten minutes causes no letter and no reordering",
        arguments: [1, 3, 40] as [UInt64], [1, 7] as [UInt64])
    func handlerOutage(publishers: UInt64, topicsEach: UInt64) throws {
        // The outage ends after a number of requests, and so at every point of a round.
        for extra in 0..<40 {
            var sink = try ModelSink(destination: Self.http)
            for number in 0..<400 as Range<UInt64> {
                sink.publish(
                    "t/\(number % (publishers * topicsEach))", by: "\(number % publishers)")
            }
            var left = extra
            sink.run(for: .seconds(3_600)) { numbers, now in
                if now >= .zero + .seconds(600) { left -= 1 }
                return left >= 0 ? Self.handlerError() : SendResult(handled: numbers.count)
            }
            #expect(sink.letters == [] && sink.queued.isEmpty, "after \(extra) more requests")
            #expect(Self.isInOrder(sink, publishers: publishers), "after \(extra) more requests")
        }
    }

    @Test("a handler that fails one request in ten causes no letter", arguments: 0..<10)
    func randomHandlerErrors(seed: Int) throws {
        var sink = try ModelSink(destination: Self.http)
        var random = SeededRandom(seed: UInt64(seed))
        for number in 0..<1_000 {
            sink.publish("t/\(number % 10)", by: "\(number % 5)")
            sink.run(for: .milliseconds(number < 999 ? 200 : 600_000)) { numbers, _ in
                random.chance(percent: 10)
                    ? Self.handlerError() : SendResult(handled: numbers.count)
            }
        }
        #expect(sink.letters == [] && sink.queued.isEmpty)
        #expect(Self.isInOrder(sink, publishers: 5))
    }

    @Test("a message that always makes the handler fail becomes a letter, and the others arrive")
    func handlerErrorOfOneMessage() throws {
        var sink = try ModelSink(destination: Self.http)
        // Only the first such message is repeated with pauses.
        for seconds in [40, 2] {
            let bad = sink.publish("t/odd", by: "odd")
            for number in 0..<50 { sink.publish("t/\(number % 10)", by: "\(number % 10)") }
            sink.run(for: .seconds(seconds)) { numbers, _ in
                numbers.contains(bad) ? Self.handlerError() : SendResult(handled: numbers.count)
            }
            #expect(sink.letters.contains(bad) && sink.queued.isEmpty)
        }
        #expect(sink.letters.count == 2)
    }

    /// A handler that fails any batch with a bad message. A request takes `time`.
    private static func handler(
        taking time: Duration = .milliseconds(5), failing isBad: @escaping (UInt64) -> Bool
    ) -> ModelSink.Destination {
        { numbers, now in
            now = now + time
            return numbers.contains(where: isBad)
                ? handlerError() : SendResult(handled: numbers.count)
        }
    }

    @Test(
        "a handler that fails for more than three of its publishers causes no letter",
        arguments: [(4, 5), (4, 16), (20, 21), (50, 200)] as [(UInt64, UInt64)])
    func partialOutage(failing: UInt64, publishers: UInt64) throws {
        var sink = try ModelSink(destination: Self.http)
        // The failing publishers are spread among the others.
        let isBad = { (number: UInt64) in number * failing % publishers < failing }
        for number in 1...1_000 as ClosedRange<UInt64> {
            sink.publish("t/\(number % publishers)", by: "\(number % publishers)")
        }
        sink.run(for: .seconds(600), Self.handler(failing: isBad))
        #expect(sink.requests < 500)
        sink.run(for: .seconds(60), Self.handler { _ in false })
        #expect(sink.letters == [] && sink.queued.isEmpty)
        #expect(Self.isInOrder(sink, publishers: publishers))
    }

    @Test("rare bad messages of many devices do not stop a backlog")
    func rareBadMessages() throws {
        var sink = try ModelSink(destination: Self.http)
        var bad: Set<UInt64> = []
        for number in 0..<200 {
            let sequence = sink.publish("t/\(number)", by: "\(number)")
            if number % 37 == 11 { bad.insert(sequence) }
        }
        sink.run(for: .seconds(600), Self.handler(failing: bad.contains))
        #expect(sink.letters == bad && sink.queued.isEmpty)
    }

    @Test("four devices with one bad message each do not stop a sink for good")
    func fourBadDevices() throws {
        var sink = try ModelSink(destination: Self.http)
        var bad: Set<UInt64> = []
        for number in 0..<200 {
            let sequence = sink.publish("t/\(number % 20)", by: "\(number % 20)")
            if [23, 27, 31, 35].contains(number) { bad.insert(sequence) }
        }
        sink.run(for: .seconds(1_500), Self.handler(failing: bad.contains))
        #expect(sink.letters == bad && sink.queued.isEmpty)
    }

    @Test("four devices that always fail do not stop a fleet of 200", arguments: [1, 7, 50])
    func badDevicesInFleet(distance: Int) throws {
        var sink = try ModelSink(destination: Self.http)
        var bad: Set<UInt64> = []
        for second in 0..<120 {
            for device in (second * 10..<second * 10 + 10).map({ $0 % 200 }) {
                let sequence = sink.publish("t/\(device)", by: "\(device)")
                if device % distance == 0, device / distance < 4 { bad.insert(sequence) }
            }
            sink.run(for: .seconds(1), Self.handler(failing: bad.contains))
        }
        #expect(sink.queued.count < 300 && sink.letters.isSubset(of: bad))
    }

    /// 1,000 devices send 100 messages a second for two minutes. Returns the bad messages.
    private static func runFleet(
        _ sink: inout ModelSink, taking time: Duration, isBad: (_ number: Int) -> Bool
    ) -> Set<UInt64> {
        var bad: Set<UInt64> = []
        for second in 0..<120 {
            for number in second * 100..<second * 100 + 100 {
                let sequence = sink.publish("t/\(number % 1_000)", by: "\(number % 1_000)")
                if isBad(number) { bad.insert(sequence) }
            }
            sink.run(for: .seconds(1), Self.handler(taking: time, failing: bad.contains))
        }
        return bad
    }

    @Test("twenty devices that always fail do not stop a fleet of 1,000", arguments: [1, 50])
    func manyBadDevicesInFleet(distance: Int) throws {
        var sink = try ModelSink(destination: Self.http)
        let bad = Self.runFleet(&sink, taking: .milliseconds(1)) { number in
            let device = number % 1_000
            return device % distance == 0 && device / distance < 20
        }
        #expect(sink.queued.count < 1_000 && sink.letters.isSubset(of: bad))
    }

    @Test("a slow receiver keeps up with a fleet in which another device fails every ten seconds")
    func rareBadMessagesInFleet() throws {
        var sink = try ModelSink(destination: Self.http)
        let bad = Self.runFleet(&sink, taking: .milliseconds(50)) { $0 % 997 == 100 }
        #expect(sink.queued.count < 1_000 && sink.letters.isSubset(of: bad))
        #expect(sink.requests < 3_000)
    }

    @Test("a shard of a large fleet that is down causes no letter", arguments: [2, 4, 10])
    func partialOutageOfFleet(shards: Int) throws {
        var sink = try ModelSink(destination: Self.http)
        _ = Self.runFleet(&sink, taking: .milliseconds(1)) { $0 % shards == 0 }
        sink.run(for: .seconds(120), Self.handler { _ in false })
        #expect(sink.letters == [] && sink.queued.isEmpty)
    }

    @Test("devices that share a topic cannot be probed, and cost at most three letters a minute")
    func partialOutageOfSharedTopic() throws {
        var sink = try ModelSink(destination: Self.http)
        for number in 1...3_000 {
            let isHeartbeat = number % 50 == 0
            sink.publish(isHeartbeat ? "up" : "data", by: isHeartbeat ? "hub" : "\(number % 20)")
            sink.run(for: .milliseconds(100), Self.handler { $0 % 50 != 0 })
        }
        sink.run(for: .seconds(60), Self.handler { _ in false })
        #expect(sink.letters.count <= 3 * 5 && sink.queued.isEmpty)
    }

    @Test("a shard whose devices fail one after the other makes letters of only three")
    func failingShard() throws {
        var sink = try ModelSink(destination: Self.http)
        // After this letter, the sink repeats a failing message without pauses.
        let odd = sink.publish("t/odd", by: "odd")
        sink.publish("t/1", by: "1")
        sink.run(for: .seconds(600), Self.handler { $0 == odd })
        for number in 3..<1_000 {
            sink.publish("t/\(number % 40)", by: "\(number % 40)")
            sink.run(for: .milliseconds(200), Self.handler { $0 % 4 == 0 })
        }
        sink.run(for: .seconds(60), Self.handler { _ in false })
        #expect(sink.letters.count <= 1 + 3 && sink.queued.isEmpty)
    }

    @Test(
        "a handler that fails three requests in four causes no letter while many publishers wait",
        arguments: 0..<10)
    func frequentHandlerErrors(seed: Int) throws {
        var sink = try ModelSink(destination: Self.http)
        var random = SeededRandom(seed: UInt64(seed))
        for _ in 0..<600 {
            for number in 0..<20 { sink.publish("t/\(number)", by: "\(number)") }
        }
        sink.run(for: .seconds(600)) { numbers, _ in
            random.chance(percent: 75) ? Self.handlerError() : SendResult(handled: numbers.count)
        }
        #expect(sink.queued.count > 20)
        #expect(sink.letters == [])
    }

    @Test(
        "one bad device among many costs few requests, also if it keeps changing its client ID",
        arguments: [false, true], [Duration.milliseconds(5), .seconds(14)])
    func badDeviceInFleet(changesID: Bool, time: Duration) throws {
        var sink = try ModelSink(destination: Self.http)
        var bad: Set<UInt64> = []
        for round in 0..<10 {
            bad.insert(sink.publish("t/odd", by: changesID ? "odd\(round)" : "odd"))
            for number in 0..<200 { sink.publish("t/\(number)", by: "\(number)") }
        }
        sink.run(
            for: time * 4_000 + .seconds(20), Self.handler(taking: time, failing: bad.contains))
        #expect(sink.letters == bad && sink.queued.isEmpty)
        if time < .seconds(1) { #expect(sink.requests < 200 + 10 * 50) }
    }

    @Test("a limit of size that answers 429 delays a backlog by less than 20 s")
    func limitOfSize() throws {
        var sink = try ModelSink(destination: Self.http)
        sink.window.usual = 8_192
        for _ in 0..<3_000 { sink.publish("t", by: "device") }
        sink.run(for: .seconds(20)) { numbers, _ in
            numbers.count > 100 ? Self.tooManyRequests : SendResult(handled: numbers.count)
        }
        #expect(sink.queued.isEmpty)
    }

    @Test(
        "a limit of rate that answers 429 gets only full batches", arguments: [1, 5, 10, 60, 200])
    func limitOfRate(seconds: Int) throws {
        var sink = try ModelSink(destination: Self.http)
        sink.window.usual = 8_192
        for _ in 0..<8_000 { sink.publish("t", by: "device") }
        var opensAt = Instant.zero
        var sizes: [Int] = []
        sink.run(for: .seconds(3_600)) { numbers, now in
            now = now + .milliseconds(5)
            guard now >= opensAt else { return Self.tooManyRequests }
            opensAt = now + .seconds(seconds)
            sizes.append(numbers.count)
            return SendResult(handled: numbers.count)
        }
        #expect(sizes == Array(repeating: 1_000, count: 8))
    }

    @Test("after a timeout, batches grow while each of their responses is prompt")
    func growthAfterTimeout() throws {
        var sink = try ModelSink(destination: Self.http)
        sink.window.usual = 8_192
        for _ in 0..<5_000 { sink.publish("t", by: "device") }
        var sizes: [Int] = []
        sink.run(for: .seconds(3_600)) { numbers, now in
            now = now + .seconds(15)
            guard now > .zero + .seconds(60) else {
                return SendResult(handled: 0, failure: .init(.temporary, "timeout", suspect: .size))
            }
            sizes.append(numbers.count)
            var result = SendResult(handled: numbers.count)
            result.longestWait = .milliseconds(100)
            return result
        }
        #expect(sizes.max() == 1_000)
    }

    private static let tooManyRequests = SendResult(handled: 0, failure: .init(.temporary, "429"))

    /// How a destination says that it refuses a message.
    enum Style: CaseIterable {
        /// As an HTTP server, PostgreSQL, PostgreSQL's row security and Elasticsearch do.
        case wholeBatch, firstRow, doubtfulRow, eachItem

        func refusing(_ isBad: @escaping (UInt64) -> Bool) -> ModelSink.Destination {
            { numbers, now in
                now = now + .milliseconds(1)
                let bad = numbers.indices.lazy.filter { isBad(numbers[$0]) }
                guard let first = bad.first else { return SendResult(handled: numbers.count) }
                if self == .wholeBatch {
                    return SendResult(handled: 0, failure: .init(.message, "400"))
                }
                return SendResult(
                    handled: self == .eachItem ? numbers.count : first + 1,
                    rejections: (self == .eachItem ? Array(bad) : [first]).map {
                        .init(
                            offset: $0, reason: "bad", self == .doubtfulRow ? .doubtful : .refused)
                    })
            }
        }
    }

    @Test(
        "bursts of bad messages become letters, and all others are written, through crashes",
        arguments: 0..<16, Style.allCases)
    func bursts(seed: Int, style: Style) throws {
        var random = SeededRandom(seed: UInt64(seed))
        var sink = try ModelSink(hasProgressMark: seed % 2 == 0 && style != .eachItem, seed: seed)
        sink.crashPercent = seed % 3
        var bad: Set<UInt64> = []
        for _ in 0..<4 {
            let camera = "camera\(random.below(3))"
            let topics = [1, 3, 1_000][random.below(3)]
            for _ in 0..<random.below(400) {
                let sequence = sink.publish("\(camera)/\(random.below(topics))", by: camera)
                if random.chance(percent: 98) { bad.insert(sequence) }
            }
            for sensor in 0...random.below(50) { sink.publish("s/\(sensor)", by: "s\(sensor)") }
        }
        for _ in 0..<20 where !sink.queued.isEmpty {
            sink.run(for: .seconds(60), style.refusing(bad.contains))
            if !sink.queued.isEmpty { sink.publish("s/0", by: "s0") }
        }
        #expect(sink.queued.isEmpty && sink.letters == bad)
    }

    @Test(
        "a bad burst delays other senders only by its own requests",
        arguments: [("t/b", "sensor"), ("t/b", "camera"), ("t/a", "sensor")], [false, true])
    func delayOfOthers(other: (topic: String, publisher: String), hasProgressMark: Bool) throws {
        for quietTime in [Duration.zero, .seconds(100)] {
            var sink = try ModelSink(hasProgressMark: hasProgressMark)
            let destination = Style.wholeBatch.refusing { $0 <= 1_000 }
            for _ in 0..<1_000 { sink.publish("t/a", by: "camera") }
            sink.run(for: quietTime, destination)
            sink.publish(other.topic, by: other.publisher)
            sink.run(for: .milliseconds(2_200), destination)
            #expect(sink.written == [1_001] && sink.letters.count == 1_000)
        }
    }

    @Test("a device's own bad message does not hide its good ones behind a burst")
    func badFirstMessage() throws {
        var sink = try ModelSink(hasProgressMark: false)
        for _ in 0..<1_000 { sink.publish("t/a", by: "camera") }
        for _ in 0..<3 { sink.publish("t/b", by: "sensor") }
        sink.run(for: .seconds(3), Style.wholeBatch.refusing { $0 <= 1_001 })
        #expect(sink.written == [1_002, 1_003])
    }

    @Test("one device's burst beyond the whole search does not block the sink")
    func longBurst() throws {
        var sink = try ModelSink(hasProgressMark: false)
        sink.publish("t/b", by: "sensor")
        for number in 0..<5_000 { sink.publish("t/\(number % 9)", by: "camera") }
        sink.publish("t/b", by: "sensor")
        sink.run(for: .seconds(60), Style.wholeBatch.refusing { (2...5_001).contains($0) })
        #expect(sink.written == [1, 5_002] && sink.queued.isEmpty)
    }

    @Test(
        "a message without rows does not show that the destination works", arguments: [false, true])
    func emptyMessage(hasProgressMark: Bool) throws {
        var sink = try ModelSink(hasProgressMark: hasProgressMark)
        for _ in 0..<200 { sink.publish("t/a", by: "a") }
        let empty = sink.publish("t/b", by: "b")
        let outage = Style.wholeBatch.refusing { _ in true }
        sink.run(for: .seconds(60)) {
            $0 == [empty] ? SendResult(handled: 1, wroteNothing: true) : outage($0, &$1)
        }
        #expect(sink.letters.count == 10 && sink.queued.count == 190)
    }

    @Test(
        "a destination that refuses everything costs only the first letters, and few requests",
        arguments: [(1, 1, 3_600), (1, 50, 3_600), (50, 1, 3_600), (500, 500, 3_600)])
    func outage(publishers: Int, topics: Int, seconds: Int) throws {
        var sink = try ModelSink(hasProgressMark: false)
        for number in 0..<5_000 {
            sink.publish("t/\(number % topics)", by: "\(number % publishers)")
        }
        sink.run(for: .seconds(seconds), Style.wholeBatch.refusing { _ in true })
        #expect(sink.requests < 100 + 3 * seconds)
        sink.run(for: .seconds(60), Style.wholeBatch.refusing { _ in false })
        #expect(sink.written == Array(11...5_000))
    }

    /// A broker that closes the connection at a message. A verdict takes a quarter of a second.
    private func closing(
        _ evidence: Blame.Evidence, at isRefused: @escaping (UInt64, Instant) -> Bool
    ) -> ModelSink.Destination {
        { numbers, now in
            now = now + .milliseconds(250)
            let accepted = numbers.prefix { [now] in !isRefused($0, now) }.count
            guard accepted == 0 else { return SendResult(handled: accepted) }
            return SendResult(handled: 1, rejections: [.init(offset: 0, reason: "", evidence)])
        }
    }

    @Test(
        "a broker that closes at every message for up to 12 s makes no letter",
        arguments: [1, 2, 7], [Blame.Evidence.doubtful, .suspicious])
    func closingOutage(topics: Int, evidence: Blame.Evidence) throws {
        for quarters in 3...48 {
            var sink = try ModelSink(destination: #""mqtt": {"address": "h:1"}"#)
            for number in 0..<60 { sink.publish("t/\(number % topics)", by: "\(number % 5)") }
            let end = Instant.zero + .milliseconds(250 * quarters)
            sink.run(for: .seconds(60), closing(evidence) { $1 < end })
            #expect(sink.letters == [] && sink.queued.isEmpty, "after \(quarters) quarters")
        }
    }

    @Test("only the first close at an ordinary message delays its topic for long")
    func closesOnOneTopic() throws {
        var sink = try ModelSink(destination: #""mqtt": {"address": "h:1"}"#)
        for seconds in [25, 2] {
            let bad = sink.publish("t", by: "device")
            sink.publish("t", by: "device")
            sink.run(for: .seconds(seconds), closing(.doubtful) { number, _ in number == bad })
            #expect(sink.letters.contains(bad) && sink.queued.isEmpty)
        }
    }

    @Test("a message that returns is in a loop, and a reply with its properties is not")
    func loops() {
        let record = StoredConnector(
            .sink, name: "s", tenant: .standard, number: 1, partitions: 1, definition: [])
        let bridge = LoopGuard(record, allowsReplies: true)
        var message = SinkMessage(topic: Array("a/b".utf8), payload: [1])
        bridge.mark(&message)
        message.topic = Array("site/a/b".utf8)
        #expect(bridge.isLooping(message))
        message.payload = [2]
        #expect(!bridge.isLooping(message) && LoopGuard(record).isLooping(message))
    }
}
