import GossipSimulation
import Glibc

// simulate-gossip                      runs 20 stories
// simulate-gossip SEED [COUNT [NODES]] runs COUNT stories from SEED on (1 unless told), with as
//                                      many nodes (2 to 31 by the seed unless told)
// simulate-gossip measure [NODES [SECONDS]]
//                                      figures of a large cluster (1,000 members unless told),
//                                      with losses for so long (120 s unless told)
// The same seed does the same again. Prints a line for each story that failed, and with one seed in
// any case.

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
