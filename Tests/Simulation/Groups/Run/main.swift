import Glibc
import RaftSimulation

// Usage:
//   simulate-groups                          Runs 100 seeds.
//   simulate-groups SEED [COUNT [REPLICAS]]  Runs COUNT seeds (default 1), starting at SEED,
//                                            with REPLICAS replicas (default 3 or 5, by seed).
// A run is deterministic for a given seed. Prints a summary of each failed run, or of the only run.

let arguments = CommandLine.arguments.dropFirst().compactMap(UInt64.init)
let first = arguments.first ?? 1
let count = arguments.dropFirst().first ?? (arguments.isEmpty ? 100 : 1)
let replicas = arguments.dropFirst(2).first.map { Int(clamping: $0) }
var failed = 0

func line(_ text: String) {
    let bytes = Array((text + "\n").utf8)
    _ = bytes.withUnsafeBytes { write(STDOUT_FILENO, $0.baseAddress, $0.count) }
}

for seed in first..<(first + count) {
    let report = GroupRun(seed: seed, count: replicas).run()
    if !report.failures.isEmpty { failed += 1 }
    if count == 1 || !report.failures.isEmpty { line(report.text) }
}
line("\(count) runs, \(failed) failed")
exit(failed == 0 ? 0 : 1)
