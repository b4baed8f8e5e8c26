// Usage:
//   apus-bench                   lists the scenarios
//   apus-bench NAME              measures the scenarios whose names begin with NAME
//   apus-bench all               measures every scenario
//   apus-bench instructions NAME counts the costs of these scenarios as `check` does
//   apus-bench check [TABLE]     checks every scenario against its ceilings
//   apus-bench baselines [TABLE] writes the measured costs as the new ceilings
//   apus-bench count NAME N      performs N operations once, for running callgrind manually
//   apus-bench turns [N]         compares the longest turns with N connections and with a tenth
//   apus-bench lifetime N [T...] lists the slowest turns; under callgrind, dumps the turns T

BenchProgram.run(Array(CommandLine.arguments.dropFirst()))
