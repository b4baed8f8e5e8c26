import Base
import PerfReport

/// Scenarios for messages that are stored in the broker: retained messages, and the queues of
/// persistent sessions.
///
/// ```
///   retain:   publish N retained | subscribe: each gets all N | clear | subscribe: none
///   offline:  subscribe, disconnect | publish M to each | reconnect (next address): all M
///             | disconnect, reconnect: none | delete the sessions
/// ```
/// The rate and CPU time are those of receiving. The cost of storing is reported separately.
package struct Stored {
    /// The kind of stored messages.
    package enum Kind: Sendable {
        case retained(messages: Int, filter: String)
        case offline(messagesEach: Int)

        var name: String {
            switch self {
            case .retained: "retain"
            case .offline: "offline"
            }
        }
    }

    private let kind: Kind
    private let options: LoadOptions
    private let broker: ProcessProbe

    package init(_ kind: Kind, _ options: LoadOptions) {
        self.kind = kind
        self.options = options
        broker = ProcessProbe(options.brokerPIDs)
    }

    private static let subscribers = 0
    private static let publishers = 1
    /// How long the check waits to confirm that no message arrives.
    private static let silence = Duration.seconds(1)

    package func run(_ observer: any RunObserver) throws -> RunEnd {
        let run = try LoadRun(options.plan(groups))
        var head = RunHead(options, scenario: kind.name)
        head.publishers = groups[Self.publishers].count
        head.subscribers = groups[Self.subscribers].count
        observer.head(head)
        var end = RunEnd()
        end.memoryBeforeBytes = broker.memoryBytes
        let opening = Opening(run, options)
        if case .offline = kind {
            observer.began("subscribing and disconnecting")
            try opening.open(Self.subscribers)
            opening.close(Self.subscribers)
        }
        try fill(run, observer, &end)
        end.memoryAfterBytes = broker.memoryBytes
        try drain(run, observer, &end)
        let extra = try recheck(run, observer, &end)
        let outcome = run.finish()
        end.sent = Int(outcome.counters.sent)
        end.received = Int(outcome.counters.received)
        end.expected = outcome.expected
        end.lost = outcome.lost
        end.duplicates = outcome.duplicates
        end.orderViolations = outcome.orderViolations
        end.misrouted = Int(outcome.counters.misrouted) + extra
        end.corrupt = Int(outcome.counters.corrupt)
        end.warnings = warnings(outcome, extra: extra, end.warnings ?? [])
        observer.end(end, outcome)
        return end
    }

    package var groups: [ClientGroup] {
        switch kind {
        case .retained(_, let filter):
            let publisherCount = options.publishers ?? 1
            var publishers = options.group("pub", publisherCount)
            publishers.publishing = options.publishPlan(
                "\(options.prefix)/retained/%i/%s", streams: publisherCount)
            publishers.publishing?.retain = true
            publishers.publishing?.qos = .atLeastOnce
            var subscribers = options.group("sub", options.subscribers ?? 1)
            subscribers.subscriptions = [
                options.subscribePlan("\(options.prefix)/retained/\(filter)")
            ]
            subscribers.expectation = .every(first: 0, streams: publisherCount)
            subscribers.ignoresOrder = true
            return [subscribers, publishers]
        case .offline:
            let count = options.subscribers ?? 100
            var publishers = options.group("pub", count)
            publishers.publishing = options.publishPlan(
                "\(options.prefix)/offline/%i", streams: count)
            publishers.publishing?.qos = max(options.qos, .atLeastOnce)
            var subscribers = options.group("sub", count)
            subscribers.cleanStart = false
            subscribers.sessionExpiry = 3600
            subscribers.subscriptions = [options.subscribePlan("\(options.prefix)/offline/%i")]
            subscribers.subscriptions[0].qos = max(options.qos, .atLeastOnce)
            subscribers.expectation = .own(first: 0)
            return [subscribers, publishers]
        }
    }

    private var messagesEach: Int {
        switch kind {
        case .retained(let messages, _): messages / max(options.publishers ?? 1, 1)
        case .offline(let messages): messages
        }
    }

    private func publish(_ run: LoadRun, isEmpty: Bool) throws {
        let wanted =
            run.counters.acknowledged
            + UInt64(messagesEach * run.plan.groups[Self.publishers].count)
        var round = PublishRound(
            start: run.now, perSecond: options.perSecond, countMax: UInt32(messagesEach))
        round.isEmpty = isEmpty
        run.publish(Self.publishers, round)
        var last = run.counters.acknowledged
        var lastTime = run.now
        run.wait(.seconds(3600)) {
            let now = run.counters.acknowledged
            if now != last { (last, lastTime) = (now, run.now) }
            return now >= wanted || run.now - lastTime > options.drain
        }
        guard run.counters.acknowledged >= wanted else {
            throw ScenarioError(
                "the broker acknowledged \(run.counters.acknowledged) of \(wanted) messages")
        }
    }

    private func fill(
        _ run: LoadRun, _ observer: any RunObserver, _ end: inout RunEnd
    ) throws {
        try Opening(run, options).open(Self.publishers)
        let count = messagesEach * run.plan.groups[Self.publishers].count
        observer.began("publishing \(count) messages")
        let messages = Double(max(count, 1))
        let start = run.now
        let cpu = CPUSpan(of: broker)
        let written = broker.diskBytes
        run.measure(from: start, until: .distantFuture)
        try publish(run, isEmpty: false)
        run.measure(from: .distantFuture, until: .distantFuture)
        let seconds = Double((run.now - start).nanoseconds) / 1e9
        var storing = StoringCost(perSecond: messages / max(seconds, 1e-9))
        if broker.isWhole { storing.cpuPerMessage = cpu.elapsed().seconds * 1e6 / messages }
        if let written, let now = broker.diskBytes {
            storing.diskBytesPerMessage = Double(now - written) / messages
        }
        end.storing = storing
    }

    /// Connects the subscribers and measures the delivery of the stored messages.
    private func drain(
        _ run: LoadRun, _ observer: any RunObserver, _ end: inout RunEnd
    ) throws {
        observer.began("connecting subscribers")
        let copies = UInt64(run.plan.groups[Self.subscribers].count)
        let wanted =
            switch kind {
            case .retained: UInt64(messagesEach * run.plan.groups[Self.publishers].count) * copies
            case .offline: UInt64(messagesEach) * copies
            }
        let start = run.now
        let cpu = CPUSpan(of: broker)
        let (own, threads) = (CPUSpan(of: .own), ThreadSpan())
        var sampler = SecondSampler(run, broker, observer, zero: start)
        var last = run.counters.received
        var lastTime = start
        func look() {
            sampler.sampleIfDue()
            let now = run.counters.received
            if now != last { (last, lastTime) = (now, run.now) }
        }
        try Opening(run, options).open(Self.subscribers) { look() }
        let opened = run.now
        run.wait(.seconds(3600)) {
            look()
            return last >= wanted || run.now - max(lastTime, opened) > options.drain
        }
        sampler.sample()
        let used = cpu.elapsed()
        // CPU time covers the whole wait. The message rate covers the time up to the last message.
        let waited = (run.now - start).seconds
        end.durationSeconds = lastTime > start ? (lastTime - start).seconds : waited
        let received = Double(max(run.counters.received, 1))
        end.receivedPerSecond = received / end.durationSeconds
        end.generatorCPUCores = own.elapsed().seconds / waited
        let busiest = threads.busiest(seconds: waited)
        end.isGeneratorBound = busiest.isLimit
        end.warnings = busiest.warning.map { [$0] }
        end.connections = Int(run.counters.ready)
        guard broker.isWhole else { return }
        end.brokerCPUCores = used.seconds / waited
        let micros = used.seconds * 1e6 / received
        end.cpuPerMessage = CPUPerMessage(
            user: micros * (1 - used.systemShare), system: micros * used.systemShare)
    }

    /// Checks that no message arrives after all were consumed or cleared. Returns the number that
    /// did arrive.
    private func recheck(
        _ run: LoadRun, _ observer: any RunObserver, _ end: inout RunEnd
    ) throws -> Int {
        let opening = Opening(run, options)
        opening.close(Self.subscribers)
        switch kind {
        case .retained:
            observer.began("clearing retained messages")
            try publish(run, isEmpty: true)
        case .offline: break
        }
        let before = arrivals(run)
        try opening.open(Self.subscribers)
        run.wait(Self.silence) { false }
        let extra = arrivals(run) - before
        if case .offline = kind, let warning = opening.forget(Self.subscribers) {
            end.warnings = (end.warnings ?? []) + [warning]
        }
        return Int(extra)
    }

    private func arrivals(_ run: LoadRun) -> UInt64 {
        let counters = run.counters
        return counters.received + counters.duplicates + counters.foreign
    }

    private func warnings(
        _ outcome: LoadOutcome, extra: Int, _ found: [String]
    ) -> [String]? {
        var warnings = found
        warnings += outcome.failures.prefix(5).map { "\($0.count) times: \($0.text)" }
        if extra > 0 { warnings.append("\(extra) messages arrived after all were consumed") }
        return warnings.isEmpty ? nil : warnings
    }
}
