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
    /// A member that returns for the drain has time to try several hosts.
    private static let recallPatience = Duration.seconds(15)
    /// A group has no backlog if it has received nothing for this long.
    private static let quietTime = Duration.seconds(2)

    private let scenario: Scenario
    private let options: LoadOptions
    private let observer: any RunObserver
    private let run: LoadRun
    private let zero: Instant
    private var sampler: SecondSampler
    private var rates: [Int: Double] = [:]
    private var undos: [(at: Instant, command: LoadCommand)] = []
    private var commands: [(text: String, process: SpawnedProcess)] = []
    private var results: ScenarioResults
    /// The index of the running stage in `results`.
    private var current = 0
    /// The broker's CPU time in that stage.
    private var stageCPU: CPUSpan?
    private var load: GeneratorLoad
    private var watch: FailureWatch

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
        let clock = try options.start.map(RunClock.init)
        if let clock { options.shard?.apply(to: &plan, clock) }
        plan.routes = try StreamRoutes(plan)
        plan.countsForeign = true
        plan.drain = scenario.drain
        results = ScenarioResults(scenario)
        watch = FailureWatch(scenario)
        plan.stageCount = results.stages.count
        run = try LoadRun(plan)
        if clock != nil { observer.began("waiting for --start-at") }
        try clock?.wait()
        zero = clock?.start ?? run.now
        load = GeneratorLoad(at: zero)
        sampler = SecondSampler(run, ProcessProbe(options.brokerPIDs), observer, zero: zero)
        sampler.pidFile = scenario.pidFile
    }

    package func perform() throws -> RunEnd {
        var head = RunHead(options, scenario: "run")
        scenario.describe(in: &head)
        head.shard = options.shard?.head
        observer.head(head)
        Interruption.expect()
        run.measure(from: zero, until: .distantFuture)
        for (index, stage) in scenario.stages.enumerated() where !isStopping {
            try perform(stage, from: begin(index))
        }
        if results.endedEarly != nil { try runSkippedCommands() }
        pass { undos.isEmpty && !commands.contains(where: \.process.isRunning) }
        var end = RunEnd()
        end.durationSeconds = (run.now - zero).seconds
        begin(scenario.stages.count)
        let outcome = drain()
        endStage(at: run.now)
        end.take(outcome)
        end.receivedPerSecond = Double(end.received) / (run.now - zero).seconds
        end.connections = Int(outcome.counters.ready)
        end.memoryAfterBytes = sampler.broker.memoryBytes
        results.groups = outcome.tallies
        for tallies in run.stageTallies() { results.add(tallies) }
        results.peakMemory = sampler.peakMemory
        results.write(into: &end, thresholds: scenario.thresholds)
        DeliveryForecast(scenario: scenario, plan: run.plan, results: results).write(into: &end)
        if let shard = options.shard { try leaveVerdictToMerge(shard, outcome, &end) }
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

    /// A shard knows neither its losses nor the results of the others.
    private func leaveVerdictToMerge(
        _ shard: ShardPlan, _ outcome: LoadOutcome, _ end: inout RunEnd
    ) throws {
        let reason = Interruption.hasOccurred ? "interrupted" : results.endedEarly
        end.checks = reason.map { [RunCheck("all stages run", found: $0, passed: false)] } ?? []
        end.isGeneratorBound = nil
        var shared = results
        shared.endedEarly = nil
        observer.ledger(
            try ShardLedger(shard.head, outcome, run.plan, shared, scenario.thresholds).sealed())
    }

    // MARK: Stages

    private var isStopping: Bool { Interruption.hasOccurred || results.endedEarly != nil }

    /// Ends the running stage, and returns when the next one begins.
    @discardableResult
    private func begin(_ stage: Int) -> Instant {
        let now = run.now
        endStage(at: now)
        current = stage
        stageCPU = CPUSpan(of: sampler.broker)
        results.stages[stage].startSeconds = (now - zero).seconds
        run.perform(.stage(stage, at: now))
        return now
    }

    private func endStage(at now: Instant) {
        guard let start = results.stages[current].startSeconds else { return }
        results.stages[current].seconds = (now - zero).seconds - start
        if let stageCPU, stageCPU.isWhole {
            results.stages[current].brokerCPUSeconds = stageCPU.elapsed().seconds
        }
        measureLoad()
    }

    private func measureLoad() {
        let highest = results.stages[current].generatorLoad
        results.stages[current].generatorLoad = max(highest, load.take(at: run.now))
    }

    private func perform(_ stage: Stage, from start: Instant) throws {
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
        let process = try startCommand(of: stage)
        if let duration = stage.duration {
            ramp(to: stage.ramps, from: start, over: duration)
        } else {
            waitForClients(of: stage.actions.map(\.group))
            pass { process?.isRunning != true }
        }
        if current + 1 < scenario.stages.count { endIfHopeless() }
        let counters = run.counters
        guard counters.opened + counters.loginsRefused == 0, let failure = run.failures.first else {
            return
        }
        throw ScenarioError("no client has connected: \(failure.text)")
    }

    private func startCommand(of stage: Stage) throws -> SpawnedProcess? {
        guard run.plan.shard.position == 0, let command = stage.command else { return nil }
        let process = try SpawnedProcess(["/bin/sh", "-c", command], output: STDERR_FILENO)
        commands.append((stage.name, process))
        return process
    }

    private func ramp(to targets: [Int: Double], from start: Instant, over duration: Duration) {
        let (initial, end) = (rates, start + duration)
        while run.now < end, !isStopping {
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
    private func waitForClients(of groups: [Int], isCleanup: Bool = false) -> Bool {
        var least = (count: Int.max, at: run.now)
        pass(isCleanup: isCleanup) {
            let (count, counters) = (groups.map(run.pending).reduce(0, +), run.counters)
            if count < least.count { least = (count, run.now) }
            let isHopeless = counters.opened == 0 && counters.openFailures > 0
            return count == 0
                || run.now - least.at > (isHopeless ? Self.firstPatience : Self.patience)
        }
        return least.count == 0
    }

    /// Samples, and undoes the actions that are due, until the condition holds or the run stops.
    /// Only Ctrl-C stops a cleanup.
    private func pass(isCleanup: Bool = false, until isDone: () -> Bool) {
        while !isDone(), isCleanup ? !Interruption.hasOccurred : !isStopping {
            run.pass(until: min(run.now + Self.tick, sampler.next))
            if run.now >= sampler.next {
                sampler.sample()
                guard !isCleanup else { continue }
                measureLoad()
                endIfHopeless()
            }
            while let due = undos.firstIndex(where: { $0.at <= run.now }) {
                run.perform(undos.remove(at: due).command)
            }
        }
    }

    // MARK: The end

    /// Skips the remaining stages if the run can no longer pass. A later command may undo what an
    /// earlier one has done to a machine, so a run never ends during or between its commands.
    private func endIfHopeless() {
        let hasLaterCommand = scenario.stages[(current + 1)...].contains { $0.command != nil }
        guard !scenario.keepsGoing, !isStopping, commands.isEmpty || !hasLaterCommand,
            !commands.contains(where: \.process.isRunning)
        else { return }
        if let failed = commands.first(where: { $0.process.exitStatus ?? 0 != 0 }) {
            results.endedEarly = "the command of the stage '\(failed.text)' failed"
            return
        }
        let starved = run.starvedGroups()
        guard !starved.isEmpty || !run.failures.isEmpty else { return }
        var tallies = Array(repeating: GroupTally.empty, count: scenario.groups.count)
        for stage in run.stageTallies().flatMap({ $0.prefix(current + 1) }) {
            for group in stage.indices {
                tallies[group].addCounts(stage[group])
                tallies[group].connack.add(stage[group].connack)
            }
        }
        // Only the first shard knows when a command has ended.
        let mayRun = run.plan.shard.position > 0 && scenario.stages.contains { $0.command != nil }
        results.endedEarly = watch.reason(
            tallies, starved: starved, mayRecover: hasLaterCommand || mayRun, now: run.now)
    }

    /// A command may collect logs or clean up, so a run that ends early still runs it.
    private func runSkippedCommands() throws {
        for stage in scenario.stages[(current + 1)...] where !Interruption.hasOccurred {
            guard let process = try startCommand(of: stage) else { continue }
            observer.fault(RunFault(atSeconds: (run.now - zero).seconds, text: stage.name))
            // A command that outlasts its stage may be waiting for the next one.
            let end = stage.duration.map { run.now + $0 } ?? .distantFuture
            pass(isCleanup: true) { !process.isRunning || run.now >= end }
        }
        pass(isCleanup: true) { !commands.contains(where: \.process.isRunning) }
    }

    private func directAll(_ action: ClientAction, _ groups: [Int]) {
        for group in groups {
            run.perform(.direct(action, group: group, clients: 0..<Int.max, perSecond: 0))
        }
    }

    /// A member that returned earlier would take messages that the others were about to receive.
    private func waitForBacklog(of groups: [Int]) {
        let deadline = run.now + scenario.drain
        var last = (stamped: -1, all: -1)
        while !isStopping {
            let tallies = run.stageTallies().joined().flatMap { stage in groups.map { stage[$0] } }
            let stamped = tallies.reduce(0) { $0 + $1.latency.count }
            let all = tallies.reduce(0) { $0 + $1.received }
            // Failing connections, and messages without a stamp of this run, may never end.
            let isBusy = all > last.all || scenario.groups.indices.contains { run.pending($0) > 0 }
            guard stamped > last.stamped || isBusy && run.now < deadline else { return }
            last = (stamped, all)
            let next = run.now + Self.quietTime
            pass(isCleanup: true) { run.now >= next }
        }
    }

    /// Sessions that are to be kept keep their queues too, and an expired session has none.
    private func recallMembers() {
        guard !scenario.scaledDownGroups.isEmpty, !scenario.keepsSessions else { return }
        waitForBacklog(of: scenario.scaledDownGroups)
        let deadline = run.now + Self.recallPatience
        let groups = scenario.scaledDownGroups.filter {
            zero + .seconds(scenario.groups[$0].sessionExpiry) > deadline
        }
        guard !groups.isEmpty, !isStopping else { return }
        for group in groups { run.perform(.recall(group: group)) }
        pass(isCleanup: true) { groups.allSatisfy { run.pending($0) == 0 } || run.now >= deadline }
        run.perform(.endRecall)
    }

    private func drain() -> LoadOutcome {
        observer.began("drain")
        for group in rates.keys { setRate(0, of: group) }
        directAll(.resume, Array(scenario.groups.indices))
        recallMembers()
        var last = (progress: [Int](), at: run.now)
        let began = run.now
        while true {
            run.wait(.seconds(1)) { run.now >= sampler.next }
            sampler.sample()
            let outcome = run.audit()
            let (counters, absent) = (
                outcome.counters, outcome.tallies.reduce(0) { $0 + $1[.absent] }
            )
            // A shard cannot know what is outstanding, so it waits until nothing more arrives.
            let arrivals = outcome.arrivalsInShard
            let mayLack = outcome.lost > 0 || arrivals != nil
            let progress = [
                arrivals ?? 0,
                // A publish without a response is no progress.
                Int(counters.sent) - Int(counters.unacknowledged), outcome.lost,
                mayLack ? Int(counters.downloadedBytes + counters.readingTicks) : 0,
            ]
            let quiet = progress == last.progress ? run.now - last.at : .zero
            if quiet == .zero { last = (progress, run.now) }
            let isOpen =
                outcome.lostPromised + absent > 0 || counters.unacknowledged > 0 || arrivals != nil
            if quiet > (isOpen ? scenario.drain : .zero)
                || isStopping && run.now - began > .seconds(2)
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
        return waitForClients(of: persistent, isCleanup: true) ? [] : warning
    }

    private func warnings(_ outcome: LoadOutcome) -> [String] {
        var warnings = scenario.groups.filter { $0.publishing?.isChecked == false }.map {
            "the messages of \($0.name) are only counted: their topic varies, or they lack %stamp"
        }
        if options.shard == nil { warnings += results.silentGroups(among: run.plan.subscribers) }
        for group in scenario.groups
        where run.plan.shard.count > 1 && group.isOrdered
            && group.subscriptions.first?.isShared == true
        {
            warnings.append("the order of \(group.name) is checked only within each shard")
        }
        if outcome.counters.foreign > 0 {
            warnings.append(
                "\(outcome.counters.foreign) messages without a stamp of this run were not checked")
        }
        if isStopping {
            let cause = Interruption.hasOccurred ? "interrupted" : "ended early"
            warnings.append("\(cause); messages that count as lost may still be on their way")
        }
        return warnings + outcome.failures.prefix(16).map { "\($0.count) times: \($0.text)" }
    }
}
