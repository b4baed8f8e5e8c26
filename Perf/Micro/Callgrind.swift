import CMallocCount

/// Counts instructions with callgrind. The counts are exact.
///
/// ```
///   CountedRun  --starts-->  valgrind --tool=callgrind apus-bench counted instructions
///      reads out.PID.1, …  <--writes--  run N: dump "NAME single"
///                                       run 2N: dump "NAME double"
/// ```
/// A scenario's setup is not counted.
package enum Callgrind {
    static let logName = "log"
    static let options = [
        "--tool=callgrind", "--log-file=\(logName)", "--vgdb=no", "--instr-atstart=no",
        "--callgrind-out-file=out.%p",
    ]

    /// Runs under callgrind. Executes the scenario and dumps the instruction count of each run.
    static func dumpCounts(_ scenario: Scenario) {
        let run = scenario.make()
        let (single, double) = marks(scenario)
        Measurement.consume(run(count(scenario)))
        CMallocCount_startInstrumentation()
        // This dump is not used. The first one costs more, which would distort the difference.
        CMallocCount_dump("\(scenario.name) warm-up")
        Measurement.consume(run(count(scenario)))
        CMallocCount_dump(single)
        Measurement.consume(run(2 * count(scenario)))
        CMallocCount_dump(double)
        CMallocCount_stopInstrumentation()
        withExtendedLifetime(run) {}
    }

    /// Counts are exact, so fewer operations are needed than for timing.
    private static func count(_ scenario: Scenario) -> Int { scenario.count / 2 }

    private static func marks(_ scenario: Scenario) -> (single: String, double: String) {
        ("\(scenario.name) single", "\(scenario.name) double")
    }

    /// Returns the total of each dump in the folder, by its mark.
    static func totals(in folder: String) -> [String: Double] {
        var totals: [String: Double] = [:]
        for name in Program.files(in: folder) where name.hasPrefix("out.") {
            guard let text = Program.read("\(folder)/\(name)"), let (mark, total) = parse(text)
            else { continue }
            totals[mark] = total
        }
        return totals
    }

    /// Returns the instructions of one operation, or nil if they were not counted.
    package static func instructions(
        of scenario: Scenario, in totals: [String: Double]
    ) -> Double? {
        let marks = marks(scenario)
        guard let single = totals[marks.single], let double = totals[marks.double],
            0 < single, single < double
        else { return nil }
        return (double - single) / Double(count(scenario))
    }

    /// Parses the mark and the total of one dump, from `desc: Trigger: Client Request: MARK` and
    /// `totals: N`.
    package static func parse(_ dump: String) -> (mark: String, total: Double)? {
        let trigger = "desc: Trigger: Client Request: "
        var mark: String?
        var total: Double?
        for line in dump.split(separator: "\n") {
            if line.hasPrefix(trigger) { mark = String(line.dropFirst(trigger.count)) }
            if line.hasPrefix("totals: ") {
                total = Double(line.dropFirst(8).prefix { $0 != " " })
            }
        }
        guard let mark, let total else { return nil }
        return (mark, total)
    }
}
