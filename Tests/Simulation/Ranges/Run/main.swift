import Glibc
import RangeSimulation

// Usage:
//   simulate-ranges                       Runs 20 seeds.
//   simulate-ranges SEED [COUNT [NODES]]  Runs COUNT seeds (default 1), starting at SEED,
//                                         with NODES nodes (default 1, 3 or 5, by seed).
//   simulate-ranges tell SEED 1 [NODES]   Also traces every replica, step by step.
//   simulate-ranges large SEED ...        Makes some commands large for the nodes' memory.
// A run is deterministic for a given seed. Prints a summary of each failed run, or of the only run.

let arguments = CommandLine.arguments.dropFirst().compactMap(UInt64.init)
let first = arguments.first ?? 1
let count = arguments.dropFirst().first ?? (arguments.isEmpty ? 20 : 1)
let nodes = arguments.dropFirst(2).first.map { Int(clamping: $0) }
let isLarge = CommandLine.arguments.contains("large")
var failed = 0
var total = ClusterReport(plan: ClusterPlan(seed: first))

func line(_ text: String) {
    let bytes = Array((text + "\n").utf8)
    _ = bytes.withUnsafeBytes { write(STDOUT_FILENO, $0.baseAddress, $0.count) }
}

let tell: ((String) -> Void)? =
    CommandLine.arguments.contains("tell") ? { text in line(text) } : nil

for seed in first..<(first + count) {
    let plan = ClusterPlan(seed: seed, nodes: nodes, hasLargeEntries: isLarge)
    let report = ClusterRun(plan, tell: tell).run()
    if !report.failures.isEmpty { failed += 1 }
    total.acknowledged += report.acknowledged
    total.snapshots += report.snapshots
    total.retired += report.retired
    total.moments.merge(report.moments, uniquingKeysWith: +)
    if count == 1 || !report.failures.isEmpty { line(report.text) }
    // One seed is enough to catch a mutant.
    if failed > 0, getenv("APUS_MUTANT") != nil { exit(1) }
}
line(
    "\(count) runs, \(failed) failed, \(total.acknowledged) commands acknowledged, "
        + "\(total.snapshots) snapshots, \(total.retired) replicas retired\(total.momentsText)")
exit(failed == 0 ? 0 : 1)
