import Base
import Foundation
import Simulation

/// Writes without a buffer, because a broken invariant ends the process.
func line(_ text: String) { FileHandle.standardOutput.write(Data((text + "\n").utf8)) }

/// The command line of the simulator.
struct SimulateCommand {
    private struct UsageError: Error, CustomStringConvertible {
        let description: String
    }

    private struct Totals {
        var started = 0
        var faults = 0
        var failed: [UInt64] = []
        var marks: Set<SimulationMark> = []
        var owed = OwedShares()
    }

    static let usage = """
        simulate [WORD...] [SEED [COUNT]]  Draws and runs scenarios; by default 20 from seed 1.
                                           Each has every WORD: single, cluster, traits, or the
                                           name of a setting, workload, trait or fault.
        simulate FILE.scenario...          Runs stored scenarios; - is standard input.
        simulate rebalance SEED [COUNT]    Runs the simulation of rebalancing.

          --print     Prints the scenarios instead of running them.
          --known     Also draws the combinations of known issues.
          --unshrunk  Does not shrink a failure.
          --marks     Fails unless every coverage mark is reached. For a mark that was missed,
                      also runs the scenarios in \(storedFolder) that require it.
        """
    private static let storedFolder = "Tests/Simulation/Scenarios"
    private static let knownFlags: Set = ["--print", "--known", "--unshrunk", "--marks"]
    /// One scenario in this many runs twice, and must print the same again.
    private static let repeatInterval: UInt64 = 50

    private let flags: Set<String>
    private let words: [String]
    private let seeds: [UInt64]
    private let isMutant = getenv("APUS_MUTANT") != nil

    init(_ arguments: [String]) throws {
        let numbers = arguments.compactMap { UInt64($0) }
        flags = Self.knownFlags.intersection(arguments)
        words = arguments.filter { UInt64($0) == nil && !Self.knownFlags.contains($0) }
        guard numbers.count <= 2 else {
            throw UsageError(description: "there are more numbers than SEED and COUNT")
        }
        seeds = (0..<(numbers.dropFirst().first ?? (numbers.isEmpty ? 20 : 1))).map {
            (numbers.first ?? 1) &+ $0
        }
    }

    /// Returns whether everything has passed.
    func run() throws -> Bool {
        if words == ["rebalance"] {
            return seeds.count { seed in
                line("simulate rebalance \(seed)")
                return !show(RebalanceSimulation(seed: seed).run())
            } == 0
        }
        if words == ["-"] {
            let text = String(
                decoding: FileHandle.standardInput.readDataToEndOfFile(), as: UTF8.self)
            return show(try SimulatedScenario(parsing: text).test())
        }
        let scenarios =
            try words.contains { $0.hasSuffix(".scenario") } ? words.map(read) : seeds.map(draw)
        guard flags.contains("--print") else { return try runAndSummarize(scenarios) }
        line(scenarios.map(\.description).joined(separator: "\n\n"))
        return true
    }

    private func read(_ path: String) throws -> SimulatedScenario {
        try SimulatedScenario(parsing: String(contentsOfFile: path, encoding: .utf8))
    }

    /// The stored scenarios that require one of these marks.
    private func stored(reaching marks: [SimulationMark]) throws -> [SimulatedScenario] {
        try FileManager.default.contentsOfDirectory(atPath: Self.storedFolder).sorted()
            .map { try read("\(Self.storedFolder)/\($0)") }
            .filter { $0.marks.contains(where: marks.contains) }
    }

    private func draw(_ seed: UInt64) throws -> SimulatedScenario {
        guard
            let scenario = ScenarioDraw.scenario(
                seed: seed, with: words, avoidsKnownIssues: !flags.contains("--known"))
        else {
            throw UsageError(description: "no scenario has all of \(words)")
        }
        return scenario
    }

    private func show(_ report: SimulationReport) -> Bool {
        line(report.text)
        show(report.owed)
        if !report.marks.isEmpty {
            line(
                IsolatedRun.marksPrefix
                    + report.marks.map(\.description).sorted().joined(separator: " "))
        }
        return report.failures.isEmpty
    }

    private func show(_ owed: OwedShares) {
        if !owed.description.isEmpty { line(IsolatedRun.owedPrefix + owed.description) }
    }

    private func runAndSummarize(_ scenarios: [SimulatedScenario]) throws -> Bool {
        let required = flags.contains("--marks") ? SimulationMark.all : []
        var totals = run(scenarios, addingTo: Totals())
        var missed = required.filter { !totals.marks.contains($0) }
        if !missed.isEmpty {
            line(
                "running the stored scenarios for "
                    + missed.map(\.description).joined(separator: " "))
            totals = run(try stored(reaching: missed), addingTo: totals)
            missed.removeAll(where: totals.marks.contains)
        }
        for mark in missed { line("no scenario has reached the mark \(mark)") }
        show(totals.owed)
        line(
            "\(totals.started) scenarios, \(totals.faults) faults, "
                + "\(totals.marks.count) of \(SimulationMark.all.count) marks, "
                + "\(totals.failed.count) failed" + totals.failed.sorted().map { " \($0)" }.joined()
        )
        return totals.failed.isEmpty && missed.isEmpty
    }

    private func run(_ scenarios: [SimulatedScenario], addingTo earlier: Totals) -> Totals {
        let totals = Guarded(earlier)
        // Mutants run side by side, and one failure is enough to catch each.
        DispatchQueue.concurrentPerform(
            iterations: isMutant ? 1 : ProcessInfo.processInfo.activeProcessorCount
        ) { _ in
            while let scenario = totals.withLock({ totals -> SimulatedScenario? in
                let next = totals.started - earlier.started
                guard next < scenarios.count, !isMutant || totals.failed.isEmpty else { return nil }
                totals.started += 1
                return scenarios[next]
            }) {
                let run = IsolatedRun(scenario)
                let passes = judge(run, of: scenario)
                totals.withLock {
                    $0.faults += run.faultCount
                    $0.marks.formUnion(run.marks)
                    $0.owed.merge(run.owed)
                    if !passes { $0.failed.append(scenario.seed) }
                }
            }
        }
        return totals.withLock { $0 }
    }

    private func judge(_ run: IsolatedRun, of scenario: SimulatedScenario) -> Bool {
        line(run.text)
        guard let kind = run.failureKind else {
            guard scenario.seed % Self.repeatInterval == 0, IsolatedRun(scenario).text != run.text
            else { return true }
            line("seed \(scenario.seed) does not repeat itself")
            return false
        }
        guard !isMutant, !flags.contains("--unshrunk"), !scenario.triesSeveralSeeds else {
            return false
        }
        let smallest = scenario.shrunk { IsolatedRun($0).failureKind == kind }
        line(
            "\n# Shrunk from seed \(scenario.seed). Save it in Tests/Simulation/Scenarios.\n"
                + "\(smallest)\n\n"
                + IsolatedRun(smallest).text)
        return false
    }
}
