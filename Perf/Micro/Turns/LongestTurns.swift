import Glibc

/// `apus-bench turns`: checks that ten times the connections do not make a worker's turns longer.
///
/// Callgrind would need hours to count every turn, so each size runs twice. A native run finds the
/// turns of each phase with the most CPU time. Callgrind repeats the run, and counts only those.
enum LongestTurns {
    /// The longest turn of a phase.
    private struct Row {
        let phase: String
        var instructions = 0.0
        var nanoseconds = 0.0
    }

    private static let counts = 1_000...2_000_000
    private static let ratioMax = 3.0

    /// Returns whether the longest turn is within `ratioMax` of that with a tenth as many clients.
    static func check(_ arguments: [String]) -> Bool {
        guard arguments.count <= 1, let count = Int(arguments.first ?? "1000000"),
            counts.contains(count)
        else { Output.fail("apus-bench turns takes a number of connections in \(counts)") }
        let (few, many) = (measure(count / 10), measure(count))
        Output.line("The longest turn, in instructions and in milliseconds of CPU:")
        line("connections", ["\(count / 10)", "\(count)", "\(count / 10)", "\(count)"])
        for (one, other) in zip(few, many) {
            let instructions = [one, other].map { Output.plain($0.instructions, decimals: 0) }
            line(one.phase, instructions + [one, other].map { Output.plain($0.nanoseconds / 1e6) })
        }
        let longest = [few, many].map { $0.map(\.instructions).max() ?? 0 }
        let ratio = longest[1] / longest[0]
        Output.line("The ratio of the longest is \(Output.plain(ratio)); \(ratioMax) is allowed.")
        return ratio <= ratioMax
    }

    private static func line(_ name: String, _ cells: [String]) {
        Output.line(Output.pad(name, 14) + cells.map { Output.right($0, 13) }.joined())
    }

    private static func measure(_ count: Int) -> [Row] {
        do {
            let (valgrind, folder) = try CountedRun.prepare()
            defer { Program.remove(folder) }
            let command = [CountedRun.program, "lifetime", "\(count)"]
            let timed = try CountedRun.run(command, in: folder).split(separator: "\n")
            let turns = timed.dropLast().map { $0.split(separator: " ").map(String.init) }
            let repeated = try CountedRun.run(
                [valgrind] + Callgrind.options + command + turns.map { $0[1] }, in: folder)
            let totals = Callgrind.totals(in: folder)
            guard repeated.split(separator: "\n").last == timed.last,
                turns.allSatisfy({ totals[$0[1]] != nil })
            else { throw CountedRun.Failure(text: "the run under callgrind had other turns") }
            var rows: [Row] = []
            for turn in turns {
                var row = rows.last?.phase == turn[0] ? rows.removeLast() : Row(phase: turn[0])
                row.instructions = max(row.instructions, totals[turn[1]] ?? 0)
                row.nanoseconds = max(row.nanoseconds, Double(turn[2]) ?? 0)
                rows.append(row)
            }
            return rows
        } catch {
            Output.fail((error as? CountedRun.Failure)?.text ?? "\(error)")
        }
    }

    /// Runs `apus-bench lifetime CONNECTIONS [TURN...]`, and exits without freeing them.
    static func runOnce(_ arguments: [String]) {
        let numbers = arguments.compactMap { Int($0) }
        guard let count = numbers.first, (10...counts.upperBound).contains(count) else {
            Output.fail("apus-bench lifetime CONNECTIONS [TURN...]")
        }
        let meter = TurnMeter(counting: Set(numbers.dropFirst()))
        let lifetime = ConnectionLifetime(count: count, meter)
        lifetime.run()
        meter.report.forEach(Output.line)
        withExtendedLifetime(lifetime) { () -> Void in exit(0) }
    }
}
