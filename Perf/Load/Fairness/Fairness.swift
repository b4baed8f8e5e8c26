import Base
import EventLoops
import MQTT
import PerfReport

/// Measures one tenant's latency while another tenant generates heavy load, in pairs of phases.
///
/// ```
///   victim      publishes continuously at a modest rate; latency is measured per phase
///               one more client logs in during each phase
///   aggressor   ....|#####|...........|#####|#####|........   in every second phase
///               quiet noisy quiet      noisy noisy quiet      pairs, mirrored
/// ```
/// Both tenants' clients run in one process. The aggressor's loops get only idle CPU time, so that
/// they do not disturb the measurement. There are two control experiments. Without an aggressor,
/// both phases of a pair are quiet. An aggressor that targets another broker shows the effect of
/// its load on the host alone.
package struct Fairness {
    package struct Options: Sendable {
        package let aggression: Aggression
        package var size: Aggression.Size
        package var pairs = 10
        package var phase = Duration.seconds(2)
        package var settle = Duration.milliseconds(500)
        package var victim = "victim"
        package var aggressor = "noisy"
        package var victims = 10
        package var noisyPayloadBytes = 256
        /// The longest stall that is measured in full.
        package var stallMax = Duration.seconds(5)
        /// Whether the aggressor's clients get only idle CPU time.
        package var usesIdleScheduling = true
        /// The addresses that the aggressor connects to. If empty, it uses the victim's.
        package var noisyAddresses: [ListenerAddress] = []

        package init(_ aggression: Aggression) {
            self.aggression = aggression
            size = aggression.standardSize
        }
    }

    /// The victim's groups. The visitor connects once in each phase.
    private static let (subscribers, publishers, visitor) = (0, 1, 2)

    private let options: Options
    private let load: LoadOptions

    /// `load` sets how the victim's clients connect and publish, and at what rate.
    package init(_ options: Options, _ load: LoadOptions) {
        self.options = options
        self.load = load
    }

    /// The results of a fairness run.
    package struct Findings {
        /// Each phase as a separate run record. Phases of the same kind share one broker name. Loss
        /// is known only at the end, so the last record holds the total.
        package var phases: [RunRecord] = []
        package var victim: LoadOutcome?
        package var aggressor: LoadOutcome?
        /// The victim's latencies in all quiet and in all noisy phases.
        package var quiet = LatencyHistogram(.two)
        package var noisy = LatencyHistogram(.two)
        /// The phases in which the victim's visitor could not log in, and in which `/readyz` did
        /// not respond with 200. The latter is checked only if the admin address is known.
        package var failedLogins = 0
        package var failedHealthChecks = 0

        /// The victim's messages that the broker refused, and its connections that were lost.
        package var refused: Int { Int(victim?.counters.refused ?? 0) }
        package var disconnects: Int { Int(victim?.counters.lost ?? 0) }

        /// Whether the victim was refused or lost anything, at any QoS.
        package var isHarmed: Bool {
            (victim?.lost ?? 0) + refused + disconnects + failedLogins + failedHealthChecks > 0
        }

        package var summary: String {
            "quiet tenant: \(victim?.lost ?? 0) lost, \(refused) refused, \(disconnects) "
                + "disconnects, \(failedLogins) failed logins, \(failedHealthChecks) failed health "
                + "checks, p99 \(Int(quiet.value(at: 99))) us quiet and "
                + "\(Int(noisy.value(at: 99))) us noisy"
        }
    }

    package func run(_ observer: any RunObserver) throws -> Findings {
        let administrator = try AdminAggressor(options, load)
        var own = load
        own.publishers = options.victims
        own.target.username = TextPattern("\(options.victim)/client")
        let groups = TrafficShape.pair.groups(own) + [own.group("visitor", 1)]
        let victim = try LoadRun(own.plan(groups))
        let opening = Opening(victim, own)
        try opening.openAll(observer)
        victim.publish(Self.publishers, PublishRound(start: victim.now, perSecond: own.perSecond))
        let aggressor = try Aggressor(options, load, observer)
        victim.wait(load.warmUp) { false }
        var findings = Findings()
        for pair in 0..<options.pairs {
            for isNoisy in pair.isMultiple(of: 2) ? [false, true] : [true, false] {
                if isNoisy { try aggressor?.begin() }
                let end = measure(victim, isNoisy, &findings) {
                    guard isNoisy else { return }
                    aggressor?.proceed()
                    administrator?.proceed(now: victim.now)
                }
                aggressor?.pause()
                administrator?.pause()
                victim.wait(options.settle) { false }
                let record = record(end, isNoisy)
                findings.phases.append(record)
                say(record, pair, observer)
            }
        }
        administrator?.finish(observer)
        findings.aggressor = aggressor?.finish(observer)
        victim.pause(Self.publishers)
        // A sample waits for the loops, which publish until they have handled the pause.
        _ = victim.takeSample()
        victim.wait(options.stallMax) {
            let counters = victim.counters
            return counters.unacknowledged == 0 && counters.received >= counters.sent
        }
        if own.storesSessions, let warning = opening.forget(Self.subscribers) {
            observer.began(warning)
        }
        let outcome = victim.finish()
        note(outcome, in: &findings)
        findings.victim = outcome
        return findings
    }

    private func waitForAll(_ run: LoadRun) {
        let sent = run.counters.sent
        run.wait(options.stallMax) { run.counters.received >= sent }
    }

    /// Runs one phase. `meanwhile` is called repeatedly, to keep the aggressor going.
    private func measure(
        _ run: LoadRun, _ isNoisy: Bool, _ findings: inout Findings, meanwhile: () -> Void
    ) -> RunEnd {
        func wait(_ limit: Duration, until condition: () -> Bool = { false }) {
            run.wait(limit) {
                meanwhile()
                return condition()
            }
        }
        run.close(Self.visitor, isAbrupt: false)
        wait(options.settle)
        let before = run.counters
        run.open(Self.visitor, perSecond: 0)
        _ = run.takeSample()
        let broker = ProcessProbe(load.brokerPIDs)
        let (cpu, start) = (CPUSpan(of: broker), run.now)
        run.measure(from: start, until: start + options.phase)
        wait(options.phase)
        let seconds = Double((run.now - start).nanoseconds) / 1e9
        let cores = cpu.elapsed().seconds / seconds
        // The slowest messages are still in flight, and they may be the ones that matter.
        run.wait(.milliseconds(5)) { false }
        // A sample waits for the loops. After two, a late loop has sent what was scheduled.
        var latency = run.takeSample().latency
        latency.add(run.takeSample().latency)
        waitForAll(run)
        latency.add(run.takeSample().latency)
        if isNoisy { findings.noisy.add(latency) } else { findings.quiet.add(latency) }
        wait(options.stallMax) {
            run.counters.opened > before.opened || run.counters.openFailures > before.openFailures
        }
        if run.counters.opened == before.opened { findings.failedLogins += 1 }
        if let admin = load.admin, admin.status("GET", "/readyz") != 200 {
            findings.failedHealthChecks += 1
        }
        var end = RunEnd()
        end.durationSeconds = options.phase.seconds
        end.received = latency.count
        end.sent = end.received
        end.expected = end.received
        end.receivedPerSecond = Double(latency.count) / options.phase.seconds
        if latency.count > 0 { end.latency = latency.curve }
        if broker.isWhole { end.brokerCPUCores = cores }
        return end
    }

    private func note(_ outcome: LoadOutcome, in findings: inout Findings) {
        guard let last = findings.phases.indices.last, var end = findings.phases[last].end else {
            return
        }
        end.lost = outcome.lost
        end.expected += outcome.lost
        end.duplicates = outcome.duplicates
        end.orderViolations = outcome.orderViolations
        end.misrouted = Int(outcome.counters.misrouted)
        end.corrupt = Int(outcome.counters.corrupt)
        findings.phases[last].end = end
    }

    private func record(_ end: RunEnd, _ isNoisy: Bool) -> RunRecord {
        var head = RunHead(load, scenario: "fairness \(options.aggression.rawValue)")
        head.name = isNoisy ? "noisy" : "quiet"
        head.broker.name = head.name
        head.publishers = options.victims
        head.subscribers = options.victims
        var record = RunRecord(head: head)
        record.end = end
        return record
    }

    private func say(_ record: RunRecord, _ pair: Int, _ observer: any RunObserver) {
        guard let latency = record.end?.latency else { return }
        let (half, most) = (Int(latency.value(at: 50) ?? 0), Int(latency.value(at: 99) ?? 0))
        observer.began(
            "pair \(pair + 1) \(record.head.name): p50 \(half) us, p99 \(most) us, max "
                + "\(Int(latency.max)) us of \(latency.count)")
    }
}
