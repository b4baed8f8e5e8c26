import CMallocCount
import Glibc

/// Numbers the turns of a run, finds those with the most CPU time in each phase, and has callgrind
/// count the chosen ones.
final class TurnMeter {
    /// More than one, because CPU time is noisy.
    private static let keptPerPhase = 3

    var phase = "" { didSet { slowest.append((phase, [])) } }
    private var slowest: [(phase: String, turns: [(number: Int, nanoseconds: Int)])] = []
    private var number = 0
    private let counted: Set<Int>

    init(counting counted: Set<Int>) { self.counted = counted }

    /// A line `PHASE TURN NANOSECONDS` for each slow turn, and last the number of turns.
    var report: [String] {
        slowest.flatMap { phase, turns in turns.map { "\(phase) \($0.number) \($0.nanoseconds)" } }
            + ["\(number)"]
    }

    func measure(_ turn: () -> Void) {
        number += 1
        if counted.contains(number) {
            CMallocCount_startInstrumentation()
            CMallocCount_dump("before")
            turn()
            CMallocCount_dump("\(number)")
            return CMallocCount_stopInstrumentation()
        }
        let start = Self.cpuNanoseconds
        turn()
        let spent = Self.cpuNanoseconds - start
        let turns = slowest[slowest.count - 1].turns + [(number, spent)]
        slowest[slowest.count - 1].turns = Array(
            turns.sorted { $0.nanoseconds > $1.nanoseconds }.prefix(Self.keptPerPhase))
    }

    private static var cpuNanoseconds: Int {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return time.tv_sec * 1_000_000_000 + time.tv_nsec
    }
}
