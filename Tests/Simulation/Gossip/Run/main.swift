import GossipSimulation
import Glibc

// Usage:
//   simulate-gossip                       Runs 20 seeds.
//   simulate-gossip SEED [COUNT [NODES]]  Runs COUNT seeds (default 1), starting at SEED,
//                                         with NODES nodes (default 2 to 31, by seed).
//   simulate-gossip measure [NODES [SECONDS]]
//                                         Measures a cluster of NODES members (default
//                                         1,000), with SECONDS of packet loss (default 120).
// A run is deterministic for a given seed. Prints a summary of each failed run, or of the only run.

func line(_ text: String) {
    let bytes = Array((text + "\n").utf8)
    _ = bytes.withUnsafeBytes { write(STDOUT_FILENO, $0.baseAddress, $0.count) }
}

let words = Array(CommandLine.arguments.dropFirst())
let numbers = words.compactMap(UInt64.init)

if words.first == "measure" {
    let members = numbers.first.map { Int(clamping: $0) } ?? 1_000
    let measure = GossipMeasure(
        seed: 1, members: members, kills: min(10, members - 1), lossPermille: 50,
        lossTime: .seconds(numbers.dropFirst().first.map { Int64(clamping: $0) } ?? 120))
    line(measure.text)
    exit(0)
}

let first = numbers.first ?? 1
let count = numbers.dropFirst().first ?? (numbers.isEmpty ? 20 : 1)
let nodes = numbers.dropFirst(2).first.map { Int(clamping: $0) }
var failed = 0
for seed in first..<(first + count) {
    var run = GossipRun(seed: seed, count: nodes)
    let report = run.run()
    if !report.failures.isEmpty { failed += 1 }
    if count == 1 || !report.failures.isEmpty { line(report.text) }
}
line("\(count) runs, \(failed) failed")
exit(failed == 0 ? 0 : 1)
