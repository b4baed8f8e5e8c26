import Glibc
import Simulation

// Usage:
//   simulate               Runs 20 seeds.
//   simulate SEED [COUNT]  Runs COUNT seeds (default 1), starting at SEED.
//   simulate cluster SEED [COUNT [NODES [STEPS]]]
//                          The same with NODES nodes (default 3) and the faults of `NodeFault`.
// A run is deterministic for a given seed.

let isCluster = CommandLine.arguments.dropFirst().first == "cluster"
var options = isCluster ? SimulationOptions.dying : SimulationOptions()
let arguments = CommandLine.arguments.dropFirst().compactMap(UInt64.init)
if isCluster, let nodes = arguments.dropFirst(2).first { options.nodes = Int(clamping: nodes) }
if isCluster, let steps = arguments.dropFirst(3).first { options.steps = Int(clamping: steps) }
let first = arguments.first ?? 1
let count = arguments.dropFirst().first ?? (arguments.isEmpty ? 20 : 1)
var failed = 0

func line(_ text: String) {
    let bytes = Array((text + "\n").utf8)
    _ = bytes.withUnsafeBytes { write(STDOUT_FILENO, $0.baseAddress, $0.count) }
}

for seed in first..<(first + count) {
    line("simulate \(isCluster ? "cluster " : "")\(seed)")
    let report = SimulationRun(seed: seed, options).run()
    line(report.text)
    if !report.failures.isEmpty { failed += 1 }
    // One seed is enough to catch a mutant.
    if failed > 0, getenv("APUS_MUTANT") != nil { exit(1) }
}
line("\(count) runs, \(failed) failed")
exit(failed == 0 ? 0 : 1)
