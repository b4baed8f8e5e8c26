import Base
import PerfReport

/// Scenarios about connections rather than messages.
package enum ConnectionKind: String, Sendable, CaseIterable {
    /// Opens clients, then holds them.
    case open = "conn"
    /// Like `open`, with one subscription per client. Measures the cost of an idle client.
    case idle
    /// In each round, all clients are disconnected at once and then reconnect at once.
    case storm
}

/// Opens many clients and holds them. Measures the connection rate, the CPU cost and the memory per
/// client.
///
/// ```
///   conn, idle:  memory | open | hold | memory
///   storm:       open | (disconnect, open) x rounds
/// ```
/// CPU time is reported per connection opened.
package struct Connections {
    private let kind: ConnectionKind
    private let options: LoadOptions
    private let count: Int
    private let rounds: Int
    private let broker: ProcessProbe

    package init(
        _ kind: ConnectionKind, clients: Int, rounds: Int = 1, _ options: LoadOptions
    ) {
        self.kind = kind
        self.options = options
        count = clients
        self.rounds = rounds
        broker = ProcessProbe(options.brokerPIDs)
    }

    package func run(_ observer: any RunObserver) throws -> RunEnd {
        var plan = options.plan([group])
        if kind == .storm { plan.openingMax = max(plan.openingMax, 1000) }
        let run = try LoadRun(plan)
        var head = RunHead(options, scenario: kind.rawValue)
        head.subscribers = count
        observer.head(head)
        let memoryBefore = broker.memoryBytes
        let ownersBefore = MemoryOwners.read(broker.pids)
        let tablesBefore = options.admin?.memory()
        var sampler = SecondSampler(run, broker, observer, zero: run.now)
        Interruption.expect()
        var results = try open(run, observer, &sampler)
        switch kind {
        case .open, .idle:
            observer.began("holding \(count) connections")
            run.wait(options.duration) {
                sampler.sampleIfDue()
                return Interruption.hasOccurred
            }
        case .storm: results = try storm(run, observer, &sampler)
        }
        var end = RunEnd()
        end.durationSeconds = results.seconds
        end.connections = Int(run.counters.ready)
        end.connectsPerSecond = Double(results.opened) / max(results.seconds, 1e-9)
        end.memoryBeforeBytes = memoryBefore
        end.memoryAfterBytes = broker.memoryBytes
        if broker.isWhole { price(&end, results, ownersBefore) }
        let lacksMemoryMetrics = tablesBefore.map { kind == .idle && !addTables(&end, $0) } ?? false
        let lost = run.counters.lost
        if run.counters.abandoned > 0 { end.connectsRefused = Int(run.counters.abandoned) }
        let left = options.storesSessions ? Opening(run, options).forget(0) : nil
        let outcome = run.finish()
        end.isGeneratorBound = results.busiest.isLimit
        end.warnings = warnings(
            outcome, results.busiest, lost: lost, lacksMemoryMetrics: lacksMemoryMetrics)
        if let left { end.warnings = (end.warnings ?? []) + [left] }
        observer.end(end, outcome)
        return end
    }

    private var group: ClientGroup {
        var group = options.group(kind.rawValue, count)
        if kind != .open, options.subscriptionsEach > 0 {
            let level = options.subscriptionsEach > 1 ? "/%s" : ""
            var filter = options.subscribePlan("\(options.prefix)/\(kind.rawValue)/%i\(level)")
            filter.repeats = options.subscriptionsEach
            group.subscriptions = [filter]
        }
        if options.storesSessions {
            group.cleanStart = false
            group.sessionExpiry = 3600
        }
        return group
    }

    /// The duration, client count and CPU cost of opening the connections.
    private struct ConnectionMetrics {
        var seconds = 0.0
        var opened: UInt64 = 0
        var cpu: (seconds: Double, systemShare: Double) = (0, 0)
        /// Taken from the round with the highest usage.
        var busiest = BusiestThread()
    }

    private func open(
        _ run: LoadRun, _ observer: any RunObserver, _ sampler: inout SecondSampler
    ) throws -> ConnectionMetrics {
        observer.began("opening \(count) clients")
        let before = run.counters.opened
        let start = run.now
        let (cpu, threads) = (CPUSpan(of: broker), ThreadSpan())
        try Opening(run, options).open(0, allowsRefusals: true) { sampler.sampleIfDue() }
        let seconds = Double((run.now - start).nanoseconds) / 1e9
        return ConnectionMetrics(
            seconds: seconds, opened: run.counters.opened - before, cpu: cpu.elapsed(),
            busiest: threads.busiest(seconds: seconds))
    }

    private func storm(
        _ run: LoadRun, _ observer: any RunObserver, _ sampler: inout SecondSampler
    ) throws -> ConnectionMetrics {
        var sum = ConnectionMetrics()
        let zero = run.now
        for round in 1...max(rounds, 1) where !Interruption.hasOccurred {
            let at = Double((run.now - zero).nanoseconds) / 1e9
            observer.fault(RunFault(atSeconds: at, text: "all clients disconnected"))
            Opening(run, options).close(0, isAbrupt: true)
            let results = try open(run, observer, &sampler)
            sampler.sample()
            observer.began("round \(round): all reconnected after \(results.seconds) s")
            sum.seconds += results.seconds
            sum.opened += results.opened
            sum.cpu.seconds += results.cpu.seconds
            sum.cpu.systemShare += results.cpu.systemShare / Double(max(rounds, 1))
            sum.busiest.cores = max(sum.busiest.cores, results.busiest.cores)
        }
        return sum
    }

    private func price(
        _ end: inout RunEnd, _ results: ConnectionMetrics, _ before: [String: Int]
    ) {
        let micros = results.cpu.seconds * 1e6 / Double(max(results.opened, 1))
        end.cpuPerMessage = CPUPerMessage(
            user: micros * (1 - results.cpu.systemShare),
            system: micros * results.cpu.systemShare)
        end.brokerCPUCores = results.cpu.seconds / max(results.seconds, 1e-9)
        if let before = end.memoryBeforeBytes, let after = end.memoryAfterBytes {
            end.bytesPerConnection = Double(after - before) / Double(count)
        }
        guard kind == .idle else { return }
        end.bytesByOwner = MemoryOwners.growth(from: before, to: MemoryOwners.read(broker.pids))
    }

    /// Adds the broker's own breakdown of its memory after the kernel's mappings. Both describe the
    /// same bytes. Returns false if the broker does not report its memory.
    private func addTables(_ end: inout RunEnd, _ before: [String: Int]) -> Bool {
        guard !before.isEmpty, let after = options.admin?.memory(), !after.isEmpty else {
            return false
        }
        var growth: Int?
        if let before = end.memoryBeforeBytes, let after = end.memoryAfterBytes {
            growth = after - before
        }
        let rows = AdminProbe.growth(from: before, to: after, ofProcess: growth)
        end.bytesByOwner =
            (end.bytesByOwner ?? [])
            + rows.filter { $0.bytes != 0 }.map {
                OwnerBytes(owner: "apus: " + $0.owner, bytes: $0.bytes)
            }
        return true
    }

    private func warnings(
        _ outcome: LoadOutcome, _ busiest: BusiestThread, lost: UInt64, lacksMemoryMetrics: Bool
    ) -> [String]? {
        var warnings = outcome.failures.prefix(5).map { "\($0.count) times: \($0.text)" }
        if let warning = busiest.warning { warnings.append(warning) }
        if lacksMemoryMetrics { warnings.append("cannot read memory metrics from the admin port") }
        if lost > 0 { warnings.append("\(lost) connections were lost while held") }
        return warnings.isEmpty ? nil : warnings
    }
}
