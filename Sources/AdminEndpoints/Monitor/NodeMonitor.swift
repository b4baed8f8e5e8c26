import Admin
import Base
import EventLoops
import NodeAPI
import NodeServices
import NodeSetup
import Policy

/// Keeps a node's journals: an hour of samples, its alerts, options, certificates and log lines. It
/// needs no HTTP listener, because any node can ask for them.
///
/// A thread reads the loops' metrics at each multiple of the interval by the wall clock, so the
/// samples of all nodes have the same times. It ends after the loops. See `MonitorLimits`.
package final class NodeMonitor: Sendable {
    /// What the thread keeps from one round to the next.
    private struct Rounds {
        var rules = AlertRules()
        var sinks = SinkSample.Table()
        var delivered: UInt64 = 0
        var last: (metrics: NodeMetrics, at: Instant)?
    }

    private let gateway: AdminGateway
    private let certificates: [(listener: String, store: TLSContextStore)]
    private let wallTime: @Sendable () -> WallTime
    private let samples = NodeJournal(countMax: MonitorLimits.samplesMax)
    private let sinkSamples = NodeJournal(countMax: MonitorLimits.samplesMax)
    private let tenantSamples = NodeJournal(
        countMax: MonitorLimits.samplesMax, bytesMax: MonitorLimits.tenantSampleBytes)
    private let options: Guarded<RunningOptions>
    private let safeguards: Guarded<(entry: JournalEntry, logins: NodeLogins)>
    /// The parts that the last reload could not apply.
    private let failedSubjects = Guarded<[String]>([])

    package init(
        _ configuration: Configuration, _ gateway: AdminGateway, _ certificates: CertificateStore,
        log: RecentLog, wallTime: @escaping @Sendable () -> WallTime
    ) {
        self.gateway = gateway
        self.wallTime = wallTime
        self.certificates = configuration.listeners.compactMap { listener in
            certificates.context(of: listener.name).map { (listener.name, $0) }
        }
        options = Guarded(RunningOptions(configuration))
        safeguards = Guarded(Self.safeguards(of: configuration))
        gateway[.start] = NodeJournal([JournalEntry(time: wallTime().milliseconds)])
        gateway[.samples] = samples
        gateway[.sinkSamples] = sinkSamples
        gateway[.tenantSamples] = tenantSamples
        gateway[.logLines] = log.lines
        gateway[.logWarnings] = log.warnings
        publishSafeguards()
    }

    /// Call it once, when the loops run. `listeners` have their bound addresses.
    package func start(listeners: [(name: String, address: String)]) {
        publishOptions { options in
            for (name, address) in listeners { options.addresses[name] = address }
        }
        DetachedThread.start(name: "apus-monitor") { self.run() }
    }

    /// `configuration` is nil if it could not be read. `results` are the events of the reload.
    package func reloaded(_ configuration: Configuration?, _ results: [NodeEvent]) {
        var failed: [String] = []
        for case .reloadFailed(let subject, _) in results { failed.append(subject) }
        failedSubjects.withLock { $0 = failed }
        guard let configuration else { return }
        publishOptions { $0.reload(configuration, failed: failed) }
        if failed.isEmpty { safeguards.withLock { $0 = Self.safeguards(of: configuration) } }
        publishSafeguards()
    }

    private func publishSafeguards() {
        let ruleFile = RuleFileComparison.entry(gateway.inspector.fileRules)
        let own = safeguards.withLock { own in
            // The logins also change if another part of the reload fails.
            own.logins.hasLogins = gateway.loginRequirement?.hasOwnLogins == true
            return own
        }
        gateway[.safeguards] = NodeJournal([own.entry, ruleFile, own.logins.entry])
    }

    private static func safeguards(of configuration: Configuration) -> (
        entry: JournalEntry, logins: NodeLogins
    ) {
        (
            Safeguard.entry(configuration),
            NodeLogins(isDefault: configuration.authentication.isDefault)
        )
    }

    private func publishOptions(after change: (inout RunningOptions) -> Void) {
        options.withLock(change)
        gateway[.configuration] = NodeJournal(options.withLock { $0.entries })
        publishCertificates()
    }

    /// An entry has the time of the expiry, and the texts listener, path and kind.
    private func publishCertificates() {
        let entries = certificates.flatMap { listener, store in
            store.current.expiries.map {
                JournalEntry(time: $0.at.milliseconds, texts: [listener, $0.path, $0.subject])
            }
        }
        gateway[.certificates] = NodeJournal(entries)
    }

    // MARK: The thread

    private func run() {
        let interval = MonitorLimits.sampleMilliseconds
        var rounds = Rounds()
        while true {
            let time = wallTime()
            let responses = askLoops()
            if responses.contains(.refused(.stopped)) { return }
            var loops: [MetricsSnapshot] = []
            for case .snapshot(let snapshot) in responses { loops.append(snapshot) }
            // A partial sum would look like a restart.
            record(
                loops.count == gateway.workers ? NodeMetrics(loops: loops) : nil, at: time, &rounds)
            let left = interval - wallTime().milliseconds % interval
            ThreadPause.wait(for: .milliseconds(left < interval / 10 ? left + interval : left))
        }
    }

    private func askLoops() -> [AdminResponse] {
        let (addresses, responses, done) = (
            gateway.addresses, Guarded<[AdminResponse]>([]), Latch()
        )
        let tickets = addresses.compactMap { address in
            gateway.ask(.snapshot, .address(address)) { response in
                responses.withLock { all in
                    all.append(response)
                    if all.count == addresses.count { done.open() }
                }
            }
        }
        _ = ThreadPause.wait(for: done, within: MonitorLimits.sampleTime)
        tickets.forEach(gateway.giveUp)
        return responses.withLock { $0 }
    }

    private func record(_ metrics: NodeMetrics?, at time: WallTime, _ rounds: inout Rounds) {
        let (now, interval) = (EventLoop.clock, MonitorLimits.sampleMilliseconds)
        rounds.rules.tracker.now = now
        if let metrics, let last = rounds.last {
            let seconds = Double((now - last.at).nanoseconds) / 1e9
            let readings = gateway.serviceMetrics.readings
            // A round that runs slightly early still belongs to the interval that it was due in.
            let tolerance = interval / 10
            let mark = (time.milliseconds + tolerance) / interval * interval
            var sample = MetricsSample(from: last.metrics, to: metrics, seconds: seconds)
            sample.addSinks(readings, delivered: &rounds.delivered, seconds: seconds)
            samples.append(sample.entry(at: mark))
            let earlier = exchange(&rounds.sinks, with: SinkSample.table(readings))
            sinkSamples.append(
                SinkSample.entry(from: earlier, to: rounds.sinks, seconds: seconds, at: mark))
            let tenants = TenantSample.table(from: last.metrics, to: metrics, seconds: seconds)
            tenantSamples.append(TenantSample.entry(tenants, at: mark))
            let work =
                metrics[latency: .loopTurn].seconds - last.metrics[latency: .loopTurn].seconds
            rounds.rules.check(sample, busy: work / seconds / Double(metrics.loops.count))
        }
        if let metrics { rounds.last = (metrics, now) }
        if let known = rounds.last?.metrics { rounds.rules.check(known) }
        let silent = Alert(
            "LoopsSilent", "An event loop does not respond.", "Check the node's load.")
        rounds.rules.tracker.raise(silent.critical, if: metrics == nil)
        checkServices(&rounds.rules, at: time)
        gateway[.alerts] = NodeJournal(rounds.rules.tracker.finish(at: time).map(\.entry))
        publishCertificates()
    }

    private func checkServices(_ rules: inout AlertRules, at time: WallTime) {
        rules.check(gateway.serviceMetrics.readings)
        for expiry in certificates.flatMap(\.store.current.expiries) {
            rules.check(expiry, at: time)
        }
        for subject in failedSubjects.withLock({ $0 }) {
            rules.tracker.raise(
                Alert(
                    "ReloadFailed", "The last reload of the \(subject) failed.",
                    "Fix the error that the log names, and reload. A restart would fail too."))
        }
    }
}
