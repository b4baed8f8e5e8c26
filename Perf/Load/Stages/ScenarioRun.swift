import Base
import Glibc
import PerfReport

/// Runs the stages of a scenario, waits for the outstanding messages, and checks the thresholds.
/// Confined to the main thread.
package final class ScenarioRun {
    private static let tick = Duration.milliseconds(50)
    private static let rampStep = Duration.milliseconds(250)
    /// A stage stops waiting for its clients if none has become ready for this long.
    private static let patience = Duration.seconds(45)
    private static let firstPatience = Duration.seconds(3)

    private let scenario: Scenario
    private let options: LoadOptions
    private let observer: any RunObserver
    private let run: LoadRun
    private let zero: Instant
    private var sampler: SecondSampler
    private var rates: [Int: Double] = [:]
    private var undos: [(at: Instant, command: LoadCommand)] = []
    private var commands: [(text: String, process: SpawnedProcess)] = []

    package init(_ scenario: Scenario, _ options: LoadOptions, _ observer: any RunObserver) throws {
        (self.scenario, self.options, self.observer) = (scenario, options, observer)
        var plan = options.plan(scenario.groups)
        let actions = scenario.stages.flatMap(\.actions)
        for group in plan.groups.indices {
            let stages = scenario.stages.filter { $0.actions.contains { $0 == (.connect, group) } }
            plan.groups[group].connectedPercent = stages.map(\.percent).max() ?? 0
        }
        plan.isDisturbed =
            scenario.stages.contains { $0.command != nil || $0.undoAfter != nil }
            || actions.contains { $0.action != .connect && $0.action != .broadcast }
        plan.routes = try StreamRoutes(plan)
        plan.countsForeign = true
        plan.drain = scenario.drain
        run = try LoadRun(plan)
        zero = run.now
        sampler = SecondSampler(run, ProcessProbe(options.brokerPIDs), observer, zero: zero)
        sampler.pidFile = scenario.pidFile
    }

    package func perform() throws -> RunEnd {
        var head = RunHead(options, scenario: "run")
        (head.name, head.warmUpSeconds) = (scenario.name, nil)
        head.transport = Set(scenario.groups.compactMap(\.target?.transportName)).sorted().joined(
            separator: ", ")
        observer.head(head)
        Interruption.expect()
        run.measure(from: zero, until: .distantFuture)
        for stage in scenario.stages where !Interruption.hasOccurred { try perform(stage) }
        pass { undos.isEmpty && !commands.contains(where: \.process.isRunning) }
        var end = RunEnd()
        end.durationSeconds = (run.now - zero).seconds
        let outcome = drain()
        end.take(outcome)
        end.receivedPerSecond = Double(end.received) / (run.now - zero).seconds
        end.connections = Int(outcome.counters.ready)
        end.memoryAfterBytes = sampler.broker.memoryBytes
        end.groups = zip(scenario.groups, outcome.tallies).map { RunGroup($0.name, $1) }
        end.checks = Threshold.check(scenario, outcome.tallies, peakMemory: sampler.peakMemory)
        for (text, process) in commands {
            guard let status = process.exitStatus, status != 0 else { continue }
            end.checks?.append(RunCheck(text, found: "exit status \(status)", passed: false))
        }
        end.warnings = warnings(outcome) + deleteSessions()
        _ = run.finish()
        for command in commands where command.process.isRunning {
            command.process.end(withinMilliseconds: 1_000)
        }
        observer.end(end, outcome)
        return end
    }

    // MARK: Stages

    private func perform(_ stage: Stage) throws {
        let start = run.now
        observer.fault(RunFault(atSeconds: (start - zero).seconds, text: stage.name))
        for (action, group) in stage.actions {
            let clients =
                0..<Int((Double(scenario.groups[group].count) * stage.percent / 100).rounded(.up))
            let rate = stage.connectsPerSecond ?? options.connectsPerSecond
            run.perform(.direct(action, group: group, clients: clients, perSecond: rate))
            guard let delay = stage.undoAfter, let opposite = action.opposite else { continue }
            undos.append(
                (start + delay, .direct(opposite, group: group, clients: clients, perSecond: rate)))
        }
        for (group, rate) in stage.rates { setRate(rate, of: group) }
        let process = try stage.command.map {
            try SpawnedProcess(["/bin/sh", "-c", $0], output: STDERR_FILENO)
        }
        if let process { commands.append((stage.name, process)) }
        if let duration = stage.duration {
            ramp(to: stage.ramps, from: start, over: duration)
        } else {
            waitForClients(of: stage.actions.map(\.group))
            pass { process?.isRunning != true }
        }
        let counters = run.counters
        guard counters.opened + counters.loginsRefused == 0, let failure = run.failures.first else {
            return
        }
        throw ScenarioError("no client has connected: \(failure.text)")
    }

    private func ramp(to targets: [Int: Double], from start: Instant, over duration: Duration) {
        let (initial, end) = (rates, start + duration)
        while run.now < end, !Interruption.hasOccurred {
            let next = min(run.now + Self.rampStep, end)
            let share = ((run.now - start) + (next - start)) / (duration * 2)
            for (group, target) in targets {
                setRate((initial[group] ?? 0) * (1 - share) + target * share, of: group)
            }
            pass { run.now >= next }
        }
        for (group, target) in targets { setRate(target, of: group) }
    }

    private func setRate(_ rate: Double, of group: Int) {
        rates[group] = rate
        run.give(.pace(group: group, perSecond: rate, from: run.now))
    }

    @discardableResult
    private func waitForClients(of groups: [Int]) -> Bool {
        var least = (count: Int.max, at: run.now)
        pass {
            let (count, counters) = (groups.map(run.pending).reduce(0, +), run.counters)
            if count < least.count { least = (count, run.now) }
            let isHopeless = counters.opened == 0 && counters.openFailures > 0
            return count == 0
                || run.now - least.at > (isHopeless ? Self.firstPatience : Self.patience)
        }
        return least.count == 0
    }

    /// Samples, and undoes the actions that are due, until the condition holds or Ctrl-C.
    private func pass(until isDone: () -> Bool) {
        while !isDone(), !Interruption.hasOccurred {
            run.pass(until: min(run.now + Self.tick, sampler.next))
            sampler.sampleIfDue()
            while let due = undos.firstIndex(where: { $0.at <= run.now }) {
                run.perform(undos.remove(at: due).command)
            }
        }
    }

    // MARK: The end

    private func directAll(_ action: ClientAction, _ groups: [Int]) {
        for group in groups {
            run.perform(.direct(action, group: group, clients: 0..<Int.max, perSecond: 0))
        }
    }

    private func drain() -> LoadOutcome {
        observer.began("drain")
        for group in rates.keys { setRate(0, of: group) }
        directAll(.resume, Array(scenario.groups.indices))
        var last = (progress: [Int](), at: run.now)
        let began = run.now
        while true {
            run.wait(.seconds(1)) { run.now >= sampler.next }
            sampler.sample()
            let outcome = run.audit()
            let (counters, absent) = (
                outcome.counters, outcome.tallies.reduce(0) { $0 + $1[.absent] }
            )
            let progress = [
                Int(counters.sent), Int(counters.unacknowledged), outcome.lost,
                outcome.lost > 0 ? Int(counters.downloadedBytes + counters.readingTicks) : 0,
            ]
            let quiet = progress == last.progress ? run.now - last.at : .zero
            if quiet == .zero { last = (progress, run.now) }
            let isOpen = outcome.lostPromised + absent > 0 || counters.unacknowledged > 0
            if quiet > (isOpen ? scenario.drain : .zero)
                || Interruption.hasOccurred && run.now - began > .seconds(2)
            {
                return outcome
            }
        }
    }

    private func deleteSessions() -> [String] {
        let persistent = scenario.groups.indices.filter { !scenario.groups[$0].cleanStart }
        guard !scenario.keepsSessions, !persistent.isEmpty else { return [] }
        let warning = ["persistent sessions may be left in the broker"]
        guard !Interruption.hasOccurred, persistent.allSatisfy({ run.pending($0) == 0 }) else {
            return warning
        }
        observer.began("deleting the sessions")
        directAll(.disconnect, Array(scenario.groups.indices))
        directAll(.forget, persistent)
        return waitForClients(of: persistent) ? [] : warning
    }

    private func warnings(_ outcome: LoadOutcome) -> [String] {
        var warnings = scenario.groups.filter { $0.publishing?.isChecked == false }.map {
            "the messages of \($0.name) are only counted: their topic varies, or they lack %stamp"
        }
        for (group, tally) in zip(scenario.groups, outcome.tallies)
        where !group.subscriptions.isEmpty && tally.received == 0 {
            warnings.append("\(group.name) received nothing; check its filters")
        }
        if outcome.counters.foreign > 0 {
            warnings.append(
                "\(outcome.counters.foreign) messages without a stamp of this run were not checked")
        }
        if Interruption.hasOccurred {
            warnings.append("interrupted; messages that count as lost may still be on their way")
        }
        return warnings + outcome.failures.prefix(16).map { "\($0.count) times: \($0.text)" }
    }
}

extension RunGroup {
    fileprivate init(_ name: String, _ tally: GroupTally) {
        self.init(
            name: name,
            counts: Dictionary(
                uniqueKeysWithValues: GroupTally.Count.allCases.map { ($0.rawValue, tally[$0]) }),
            latency: tally.latency.count > 0 ? tally.latency.summary : nil)
    }
}
