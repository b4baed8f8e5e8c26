import CMallocCount
import Glibc

/// Measures scenarios in other processes, so that the counts depend only on the program and its
/// libraries.
///
/// ```
///   apus-bench check
///     +- ./apus-bench counted references             one fork per scenario: prints its row
///     +- valgrind ./apus-bench counted instructions  one fork per scenario: see `Callgrind`
/// ```
/// Both run in a temporary folder, with fixed arguments and a fixed environment. A fork gives each
/// scenario the same heap, stack position and virtual time, whichever scenarios ran before it.
enum CountedRun {
    /// Explains why there is no measurement.
    struct Failure: Error {
        let text: String
    }

    static let program = "./apus-bench"

    /// Makes glibc use the SSE2 versions of `memcpy` and related functions, which every x86-64
    /// processor has. It also rules out `rep movsb`, which callgrind counts once for each byte.
    private static let tunables = [
        "glibc.cpu.hwcaps=-AVX,-AVX2,-AVX512F,-AVX512VL,-AVX_Fast_Unaligned_Load,-ERMS,-FSRM,"
            + "-SSSE3,-SSE4_1,-SSE4_2,-FMA,-FMA4",
        "glibc.cpu.x86_non_temporal_threshold=0x1000000",
    ]

    private static var environment: [String] {
        let names: [String] = ["LD_LIBRARY_PATH", "VALGRIND_LIB"]
        let inherited = names.compactMap { name in
            getenv(name).map { "\(name)=\(String(cString: $0))" }
        }
        return inherited + [
            "SWIFT_DETERMINISTIC_HASHING=1", "GLIBC_TUNABLES=" + tunables.joined(separator: ":"),
        ]
    }

    /// Returns every cost of the scenarios whose names begin with `prefix`. Heavy scenarios have no
    /// instruction count.
    static func costs(prefix: String = "") throws(Failure) -> [(name: String, cost: Cost)] {
        let (valgrind, folder) = try prepare()
        defer { Program.remove(folder) }
        let counted = [program, "counted"]
        try run([valgrind] + Callgrind.options + counted + ["instructions", prefix], in: folder)
        let totals = Callgrind.totals(in: folder)
        let rows = Baseline.read(try run(counted + ["references", prefix], in: folder)).0.ceilings
        return try ScenarioTable.named(prefix: prefix).map { scenario throws(Failure) in
            let instructions = Callgrind.instructions(of: scenario, in: totals)
            guard var cost = rows[scenario.name], instructions != nil || scenario.isHeavy else {
                throw Failure(text: "\(scenario.name) produced no measurement")
            }
            cost.instructions = instructions
            return (scenario.name, cost)
        }
    }

    /// Finds valgrind, and creates a folder with the program. The caller removes the folder.
    static func prepare() throws(Failure) -> (valgrind: String, folder: String) {
        guard let valgrind = Program.find("valgrind") else {
            throw Failure(text: "valgrind is not in PATH; run Packaging/install-deps.sh --bench")
        }
        guard let folder = Program.temporaryFolder() else {
            throw Failure(text: "cannot create a temporary folder; check TMPDIR")
        }
        guard Program.install(at: "\(folder)/\(program)") else {
            Program.remove(folder)
            throw Failure(text: "cannot copy the program to \(folder)")
        }
        return (valgrind, folder)
    }

    /// Returns the output of the command.
    @discardableResult
    static func run(_ words: [String], in folder: String) throws(Failure) -> String {
        let status = Program.run(words, environment: environment, in: folder)
        let output = Program.read("\(folder)/\(Program.outputName)") ?? ""
        guard status == 0 else {
            let command = words.joined(separator: " ")
            let log = Program.read("\(folder)/\(Callgrind.logName)") ?? ""
            throw Failure(
                text: "\(log.suffix(1_000))\(output)`\(command)` failed with status \(status)")
        }
        return output
    }

    // MARK: In the measured process

    /// Runs `apus-bench counted instructions PREFIX` or `apus-bench counted references PREFIX`.
    static func runChildren(countingInstructions: Bool, prefix: String) {
        for (index, scenario) in ScenarioTable.all.enumerated()
        where scenario.name.hasPrefix(prefix) && !(countingInstructions && scenario.isHeavy) {
            let succeeded =
                countingInstructions
                ? CMallocCount_runInChild({ Callgrind.dumpCounts(ScenarioTable.all[$0]) }, index)
                : CMallocCount_runInChild({ CountedRun.printRow(ScenarioTable.all[$0]) }, index)
            if !succeeded { Output.fail("scenario \(scenario.name) failed") }
        }
    }

    private static func printRow(_ scenario: Scenario) {
        let run = scenario.make()
        let cost = Measurement.counts(run, scenario.count)
        // Another thread would escape these counters, and make those of callgrind vary.
        guard Program.files(in: "/proc/self/task").count == 1 else {
            Output.fail("\(scenario.name) must run on one thread")
        }
        withExtendedLifetime(run) {}
        Output.write(Baseline.row(scenario.name, cost), to: STDOUT_FILENO)
    }
}
