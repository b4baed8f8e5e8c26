import Glibc
import Simulation

// Usage:
//   simulate               Runs 20 seeds.
//   simulate SEED [COUNT]  Runs COUNT seeds (default 1), starting at SEED.
//   simulate cluster SEED [COUNT [NODES [STEPS]]]
//                          The same with NODES nodes (default 3) and the faults of `NodeFault`.
//                          Without STEPS, each seed's outages, machine fault, comparison and
//                          definitions follow.
//   simulate roles SEED [COUNT [NODES [STEPS]]]
//                          NODES nodes that store data, and front nodes. No outages follow.
//   simulate outages SEED [COUNT [NODES]]
//                          Only the long outages of `OutageRun`.
//   simulate machines SEED [COUNT]
//                          Only the faults of `MachineRun`.
//   simulate comparison SEED [COUNT]
//                          Only `ComparisonRun`: a faulty node against a dead one.
//   simulate definitions SEED [COUNT]
//                          Only the changes of `DefinitionRun`.
//   simulate rebalance SEED [COUNT]
//                          Only `RebalanceSimulation`.
// A run is deterministic for a given seed.

let mode = CommandLine.arguments.dropFirst().first
let isCluster = mode == "cluster" || mode == "outages" || mode == "roles"
var options = isCluster ? SimulationOptions.dying : SimulationOptions()
options.hasRoles = mode == "roles"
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

/// Prints the command first, because a broken invariant ends the process.
func passes(_ command: String, _ run: () -> SimulationReport) -> Bool {
    line("simulate " + command)
    let report = run()
    line(report.text)
    return report.failures.isEmpty
}

for seed in first..<(first + count) {
    var results: [Bool] = []
    if mode == "rebalance" {
        results.append(passes("rebalance \(seed)") { RebalanceSimulation(seed: seed).run() })
    } else if mode != "outages", mode != "machines", mode != "comparison", mode != "definitions" {
        let name = options.hasRoles ? "roles" : "cluster"
        let command = isCluster ? "\(name) \(seed) 1 \(options.nodes) \(options.steps)" : "\(seed)"
        results.append(passes(command) { SimulationRun(seed: seed, options).run() })
    }
    if mode == "outages" || mode == "cluster" && arguments.count < 4 {
        let nodes = max(options.nodes, 3)
        results.append(
            passes("outages \(seed) 1 \(nodes)") { OutageRun(seed: seed, nodes: nodes).run() })
    }
    if mode == "machines" || mode == "cluster" && arguments.count < 4 {
        results.append(passes("machines \(seed)") { MachineRun(seed: seed).run() })
    }
    if mode == "comparison" || mode == "cluster" && arguments.count < 4 {
        results.append(passes("comparison \(seed)") { ComparisonRun(seed: seed).run() })
    }
    if mode == "definitions" || mode == "cluster" && arguments.count < 4 {
        results.append(passes("definitions \(seed)") { DefinitionRun(seed: seed).run() })
    }
    if results.contains(false) { failed += 1 }
    // One seed is enough to catch a mutant.
    if failed > 0, getenv("APUS_MUTANT") != nil { exit(1) }
}
line("\(count) runs, \(failed) failed")
exit(failed == 0 ? 0 : 1)
