// Usage:
//   fuzz                          Lists the targets.
//   fuzz TARGET [SEED] [SECONDS]  Feeds mutated input to a target.
// A run is deterministic for a given seed.

FuzzProgram.run(Array(CommandLine.arguments.dropFirst()))
