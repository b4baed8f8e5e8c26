import Base
import PerfReport

/// Runs the warm-up, the measured interval and the drain of a run whose clients are connected.
struct Measurement {
    private let run: LoadRun
    private let broker: ProcessProbe
    private let observer: any RunObserver
    private let options: LoadOptions
    private var atStart = LoadCounters()
    private var atEnd = LoadCounters()
    private var drained = LoadCounters()
    private var seconds = 0.0
    private var brokerCPU: (seconds: Double, systemShare: Double) = (0, 0)
    private var brokerCores = 0.0
    private var ownCores = 0.0
    private var busiest = BusiestThread()
    private var systemCalls: SystemCallProbe.Outcome?
    /// The message rate while system calls were counted.
    private var messagesPerSecond = 0.0
    private var memoryAfter: Int?

    init(
        _ run: LoadRun, _ broker: ProcessProbe, _ observer: any RunObserver,
        _ options: LoadOptions
    ) {
        self.run = run
        self.broker = broker
        self.observer = observer
        self.options = options
    }

    /// The counters and resource usage at the start of the measured interval.
    private struct Baseline {
        let counters: LoadCounters
        let broker: CPUSpan
        let own = CPUSpan(of: .own)
        let threads = ThreadSpan()
        let time: Instant

        /// Takes the readings now, for an interval that starts at `from` or has already started.
        init(_ run: LoadRun, _ broker: ProcessProbe, from: Instant) {
            self.broker = CPUSpan(of: broker)
            counters = run.counters
            time = max(run.now, from)
        }
    }

    /// All times are relative to one start time shortly in the future, so that all loops begin
    /// together.
    mutating func run(publishing groups: [Int], rates: [Int: Double] = [:]) {
        let start = run.now + .milliseconds(100)
        let from = start + options.warmUpSpan
        let until = from + options.duration
        Interruption.expect()
        observer.began("warm-up")
        run.measure(from: from, until: until)
        // Take a baseline now. Without a warm-up, the first messages may arrive before the next
        // reading.
        var base = Baseline(run, broker, from: from)
        publish(groups, rates, from: start)
        run.pass(until: from)
        observer.began("measured")
        _ = run.takeSample()
        if options.warmUpSpan > .zero { base = Baseline(run, broker, from: from) }
        atStart = base.counters
        var sampler = SecondSampler(run, broker, observer, zero: base.time)
        if options.offline > .zero {
            sampleSeconds(&sampler, until: from + (options.duration - options.offline) / 2)
            buildBacklog(groups, rates, &sampler, zero: base.time)
        }
        sampleSeconds(&sampler, until: until)
        atEnd = run.counters
        seconds = max((run.now - base.time).seconds, 1e-3)
        brokerCPU = base.broker.elapsed()
        brokerCores = brokerCPU.seconds / seconds
        ownCores = base.own.elapsed().seconds / seconds
        busiest = base.threads.busiest(seconds: seconds)
        countSystemCalls()
        for group in groups { run.pause(group) }
        observer.began("drain")
        waitForDrain()
        drained = run.counters
        if options.countsSystemCalls {
            drained = atEnd
        } else {
            brokerCPU = base.broker.elapsed()
        }
        memoryAfter = broker.memoryBytes
    }

    private func publish(_ groups: [Int], _ rates: [Int: Double], from start: Instant) {
        for group in groups {
            let rate = rates[group] ?? options.perSecond
            run.publish(
                group, PublishRound(start: start, perSecond: rate, countMax: countMax(groups)))
        }
    }

    /// Keeps the persistent subscribers offline for `options.offline` while the publishers go on.
    private func buildBacklog(
        _ groups: [Int], _ rates: [Int: Double], _ sampler: inout SecondSampler, zero: Instant
    ) {
        let subscribers = run.plan.groups.indices.filter { !run.plan.groups[$0].cleanStart }
        // A broker may repeat a message that was in flight, which would count as a duplicate.
        for group in groups { run.pause(group) }
        sampler.sample()
        waitForDrain()
        for group in subscribers { Opening(run, options).close(group) }
        observer.fault(RunFault(atSeconds: (run.now - zero).seconds, text: "subscribers offline"))
        publish(groups, rates, from: run.now)
        sampleSeconds(&sampler, until: run.now + options.offline)
        observer.fault(RunFault(atSeconds: (run.now - zero).seconds, text: "subscribers online"))
        for group in subscribers { run.open(group, perSecond: options.connectsPerSecond) }
    }

    private func sampleSeconds(_ sampler: inout SecondSampler, until: Instant) {
        while run.now < until, !Interruption.hasOccurred {
            let next = min(sampler.next, until)
            if options.limit > 0 {
                run.wait(next - run.now) { isCountReached }
            } else {
                run.pass(until: next)
            }
            sampler.sample()
            if isCountReached { return }
        }
    }

    private var isCountReached: Bool {
        options.limit > 0 && run.counters.sent >= UInt64(options.limit)
    }

    /// Each publisher's share of the limit, rounded up.
    private func countMax(_ groups: [Int]) -> UInt32 {
        guard options.limit > 0 else { return .max }
        let publishers = max(groups.reduce(0) { $0 + run.plan.groups[$1].count }, 1)
        return UInt32(clamping: (options.limit + publishers - 1) / publishers)
    }

    private mutating func countSystemCalls() {
        guard options.countsSystemCalls, !broker.isEmpty else { return }
        observer.began("counting system calls")
        let (before, start) = (run.counters, run.now)
        systemCalls = SystemCallProbe.count(broker.pids)
        let span = Double((run.now - start).nanoseconds) / 1e9
        messagesPerSecond = Double(run.counters.received - before.received) / span
    }

    /// Waits until all messages have arrived, or until none has arrived for two seconds. The idle
    /// limit is longer if the drain timeout is long.
    private func waitForDrain() {
        let quiet = max(options.drain / 5, min(.seconds(2), options.drain))
        var last = run.counters
        var quietSince = run.now
        run.wait(options.drain) {
            let counters = run.counters
            if counters.received != last.received || counters.acknowledged != last.acknowledged {
                (last, quietSince) = (counters, run.now)
            }
            return isComplete(counters) || run.now - quietSince > quiet
        }
    }

    private func isComplete(_ counters: LoadCounters) -> Bool {
        let hasSubscribers = run.plan.groups.contains { !$0.subscriptions.isEmpty }
        return counters.unacknowledged == 0
            && (!hasSubscribers || counters.received >= expected(counters))
    }

    /// The expected number of deliveries for the messages sent, if every message has the same
    /// number of copies.
    private func expected(_ counters: LoadCounters) -> UInt64 {
        let copies = Set(run.plan.groups.compactMap { $0.publishing?.copies })
        // Otherwise the number is unknown, and the drain ends when messages stop arriving.
        return copies.count == 1 ? counters.sent * UInt64(copies.first ?? 1) : .max
    }

    // MARK: Results

    func end(_ outcome: LoadOutcome) -> RunEnd {
        var end = RunEnd()
        end.durationSeconds = seconds
        end.take(outcome)
        end.receivedPerSecond = Double(atEnd.received - atStart.received) / seconds
        end.connections = Int(atEnd.ready)
        addProcesses(to: &end)
        end.warnings = warnings(outcome)
        return end
    }

    private func addProcesses(to end: inout RunEnd) {
        end.generatorCPUCores = ownCores
        end.isGeneratorBound = busiest.isLimit
        guard broker.isWhole else { return }
        end.brokerCPUCores = brokerCores
        end.memoryAfterBytes = memoryAfter
        let messages = Double(drained.received - atStart.received)
        let sent = Double(drained.sent - atStart.sent)
        let divisor = messages > 0 ? messages : sent
        if divisor > 0 {
            let micros = brokerCPU.seconds * 1e6 / divisor
            end.cpuPerMessage = CPUPerMessage(
                user: micros * (1 - brokerCPU.systemShare),
                system: micros * brokerCPU.systemShare)
        }
        switch systemCalls {
        case .perSecond(let count) where messagesPerSecond > 0:
            end.syscallsPerMessage = count / messagesPerSecond
        case .perSecond: end.syscallsUnavailable = "no messages arrived during the count"
        case .unavailable(let reason): end.syscallsUnavailable = reason
        case nil: break
        }
    }

    private func warnings(_ outcome: LoadOutcome) -> [String]? {
        var warnings: [String] = []
        if let warning = busiest.warning { warnings.append(warning) }
        if options.payloadBytes < MessageStamp.size {
            warnings.append(
                "-s was raised to \(MessageStamp.size) bytes; --message can be shorter"
            )
        }
        if outcome.counters.unsent > 0 {
            warnings.append(
                "\(outcome.counters.unsent) messages were due but never sent; the time that they "
                    + "had waited by the end counts as their latency")
        }
        if outcome.counters.unacknowledged > 0 {
            warnings.append("\(outcome.counters.unacknowledged) messages were never acknowledged")
        }
        if options.perSecond == 0, options.qos == .atMostOnce, options.lag == 0,
            outcome.counters.sent > 0
        {
            warnings.append(
                "QoS 0 without --rate or --lag: messages queue without bound, so latency only "
                    + "reflects the queue length")
        }
        if outcome.counters.lagResets > 0 {
            warnings.append(
                "a stalled --lag window was reset \(outcome.counters.lagResets) times")
        }
        if outcome.counters.foreign > 0 {
            let fate = run.plan.countsForeign ? "counted, but not checked" : "ignored"
            warnings.append("\(outcome.counters.foreign) messages from other runs were \(fate)")
        }
        for failure in outcome.failures.prefix(5) {
            warnings.append("\(failure.count) times: \(failure.text)")
        }
        return warnings.isEmpty ? nil : warnings
    }
}

extension RunEnd {
    /// Copies the message counts and the latencies.
    mutating func take(_ outcome: LoadOutcome) {
        sent = Int(outcome.counters.sent)
        received = Int(outcome.counters.received)
        expected = outcome.expected
        lost = outcome.lost
        firstLost = outcome.firstLost.isEmpty ? nil : outcome.firstLost
        duplicates = outcome.duplicates
        (allowedDuplicates, unacknowledged) = (outcome.allowedDuplicates, outcome.unconfirmed)
        orderViolations = outcome.orderViolations
        misrouted = Int(outcome.counters.misrouted)
        corrupt = Int(outcome.counters.corrupt)
        if outcome.latency.count > 0 { latency = outcome.latency.curve }
        if outcome.sendDelay.count > 0 { sendDelay = outcome.sendDelay.summary }
    }
}

extension LatencyHistogram {
    package var summary: LatencySummary {
        LatencySummary(
            p50: value(at: 50), p90: value(at: 90), p99: value(at: 99), p999: value(at: 99.9),
            max: max)
    }

    package var curve: LatencyCurve {
        LatencyCurve(count: count, mean: mean, max: max) { value(at: $0) }
    }
}
