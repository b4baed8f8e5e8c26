import CMallocCount
import Glibc

/// The command line of `apus-bench`.
enum BenchProgram {
    static let baselinePath = "Perf/Baselines/micro.txt"

    static func run(_ arguments: [String]) {
        // Timers then fire at the same points of every run, however busy the machine is.
        CMallocCount_useVirtualClock(true)
        let rest = Array(arguments.dropFirst())
        switch arguments.first {
        case nil: list()
        case "all": report(ScenarioTable.all)
        case "count": count(rest)
        case "counted":
            CountedRun.runChildren(
                countingInstructions: rest.first == "instructions", prefix: rest.last ?? "")
        case "instructions": _ = measure(prefix: rest.first ?? "")
        case "check": exit(check(path(rest)) ? 0 : 1)
        case "baselines": exit(write(path(rest)) ? 0 : 1)
        case "turns": exit(LongestTurns.check(rest) ? 0 : 1)
        case "lifetime": LongestTurns.runOnce(rest)
        case .some(let prefix): report(beginning(with: prefix))
        }
    }

    private static func path(_ rest: [String]) -> String { rest.first ?? baselinePath }

    private static func list() {
        Output.line("apus-bench NAME | all | instructions NAME | check | baselines | count NAME N")
        Output.line("apus-bench turns [CONNECTIONS] | lifetime CONNECTIONS [TURN...]")
        for scenario in ScenarioTable.all {
            Output.line("  \(Output.pad(scenario.name, 30)) \(scenario.what)")
        }
    }

    private static func beginning(with prefix: String) -> [Scenario] {
        let chosen = ScenarioTable.named(prefix: prefix)
        guard !chosen.isEmpty else {
            Output.line("no scenario name begins with \(prefix)")
            exit(2)
        }
        return chosen
    }

    /// For running callgrind manually, to see where instructions are spent: `valgrind
    /// --tool=callgrind --instr-atstart=no apus-bench count NAME N`.
    private static func count(_ arguments: [String]) {
        guard arguments.count == 2, let number = Int(arguments[1]),
            let scenario = ScenarioTable.all.first(where: { $0.name == arguments[0] })
        else {
            Output.line("apus-bench count NAME N")
            exit(2)
        }
        let run = scenario.make()
        Measurement.consume(run(scenario.count))
        CMallocCount_startInstrumentation()
        let sum = run(number)
        CMallocCount_stopInstrumentation()
        Output.line("\(scenario.name) \(number): \(sum)")
    }

    // MARK: Measuring

    private static func report(_ scenarios: [Scenario]) {
        Output.line(
            Output.pad("", 30)
                + ["ns", "instructions", "mallocs", "bytes", "retains", "releases"]
                .map { Output.right($0, 13) }.joined())
        for scenario in scenarios {
            let run = scenario.make()
            var cost = Measurement.counts(run, scenario.count)
            cost.instructions = Measurement.instructions(run, scenario.count)
            let time = Measurement.nanoseconds(run, scenario.count)
            Output.line(Output.pad(scenario.name, 30) + cells(time, cost))
        }
    }

    private static func cells(_ time: Double, _ cost: Cost) -> String {
        [
            Output.plain(time, decimals: 1),
            cost.instructions.map { Output.plain($0, decimals: 1) } ?? "-",
            Output.plain(cost.mallocs), Output.plain(cost.bytes, decimals: 1),
            Output.plain(cost.retains), Output.plain(cost.releases),
        ].map { Output.right($0, 13) }.joined()
    }

    /// Measures and prints every cost that has a ceiling. Exits if a measurement is missing.
    private static func measure(prefix: String = "") -> [(name: String, cost: Cost)] {
        _ = beginning(with: prefix)
        do {
            let measured = try CountedRun.costs(prefix: prefix)
            let heading = "The measured cost of one operation."
            Output.write(Baseline.text(measured, heading: heading), to: STDOUT_FILENO)
            return measured
        } catch {
            Output.fail(error.text)
        }
    }

    // MARK: Ceilings

    /// Returns true if no cost exceeds its ceiling.
    private static func check(_ path: String) -> Bool {
        guard let text = Program.read(path) else {
            Output.line("\(path) cannot be read: `make bench-baselines` writes it")
            return false
        }
        let (baseline, faults) = Baseline.read(text)
        let measured = measure()
        let findings = Check.findings(baseline, measured)
        for fault in faults + findings.above { Output.line(fault) }
        for name in findings.generous { Output.line("\(name) is well below its ceilings") }
        let wrong = faults.count + findings.above.count
        Output.line("\(measured.count) scenarios, \(wrong) values above their ceilings")
        return wrong == 0
    }

    private static func write(_ path: String) -> Bool {
        let measured = measure()
        if let fault = Check.silentCounters(measured).first { Output.fail(fault) }
        let isWritten = Program.write(
            Baseline.text(measured, heading: Check.heading), to: path)
        Output.line(isWritten ? "\(path) written" : "\(path) cannot be written")
        return isWritten
    }
}

/// Compares the results of a complete run with the baseline table.
package enum Check {
    static let heading = """
        The maximum cost of one operation. `make bench-check` enforces these ceilings.
        `make bench-baselines` writes them: review the diff and give the reason in the commit.
        Tolerances: instructions 3 % and 2, mallocs 1 % and 0.01, bytes 3 % and 8,
        retains and releases 1 % and 0.02. Instructions by callgrind, user space, x86-64.
        """

    package static func findings(
        _ baseline: Baseline, _ measured: [(name: String, cost: Cost)]
    ) -> (above: [String], generous: [String]) {
        var above: [String] = []
        var generous: [String] = []
        for (name, cost) in measured {
            above += baseline.exceeded(by: cost, of: name).map { "\(name): \($0)" }
            if baseline.isTooLoose(to: cost, of: name) { generous.append(name) }
        }
        let known = Set(measured.map(\.name))
        above += baseline.ceilings.keys.sorted().filter { !known.contains($0) }.map {
            "\($0): has a ceiling but no scenario"
        }
        return (above + silentCounters(measured), generous)
    }

    /// Reports counters that are zero in every scenario. Such a counter does not work in this
    /// build, for example because of a sanitizer or a static Swift runtime.
    static func silentCounters(_ measured: [(name: String, cost: Cost)]) -> [String] {
        let counters: [(name: String, value: KeyPath<Cost, Double>)] = [
            ("mallocs", \.mallocs), ("retains", \.retains), ("releases", \.releases),
        ]
        return counters.filter { counter in
            measured.allSatisfy { $0.cost[keyPath: counter.value] == 0 }
        }.map { "this build does not count \($0.name)" }
    }
}
