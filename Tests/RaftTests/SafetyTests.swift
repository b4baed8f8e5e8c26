import RaftSimulation
import TestKit
import Testing

/// Simulates Raft groups under faults, checking safety first and then liveness. `make
/// simulate-groups` runs more seeds.
struct SafetyTests {
    @Test("three replicas keep Raft's guarantees under faults", arguments: Seed.series(40))
    func threeReplicas(seed: Seed) { run(seed, count: 3) }

    @Test("five replicas keep Raft's guarantees under faults", arguments: Seed.series(40))
    func fiveReplicas(seed: Seed) { run(seed, count: 5) }

    private func run(_ seed: Seed, count: Int) {
        let report = GroupRun(seed: seed.value, count: count).run()
        #expect(report.failures.isEmpty, "\(report.text)")
    }
}
