import Base
import KV

/// Checks replica verification on a healed cluster: it finds no fault in equal replicas, and finds
/// and repairs a divergence that is injected into one of them.
struct VerificationCheck {
    private static let stepsMax = 30_000
    private let net: ClusterNet
    /// Advances the run by one step.
    private let turn: () -> Void
    private(set) var faults: [String] = []

    init(_ net: ClusterNet, turn: @escaping () -> Void) {
        self.net = net
        self.turn = turn
    }

    /// Every range must have at least three voters.
    mutating func divergeAndRepair(_ random: inout SeededRandom) {
        guard let node = net.alive.randomElement(using: &random),
            let range = node.process?.workers.flatMap(\.host.ranges).randomElement(using: &random)
        else { return }
        guard wait(range.id, "consistent at first", { $0.outcome == .consistent }) else { return }
        // A row without a value, which the machine ignores when it loads its state.
        let key = [range.id.store.rawValue] + range.bounds.start + [0]
        node.store.ingest { writer in
            key.withRawSpan { key in [UInt8]().withRawSpan { writer.put(key, $0) } }
        }
        let isFound = wait(range.id, "found to differ on \(node.id)") {
            $0.outcome == .repairing && $0.faulty.map(\.node) == [node.id]
        }
        guard isFound else { return }
        let isRepaired = wait(range.id, "consistent after its repair") {
            $0.outcome == .consistent && $0.replicas.count(where: \.isVoter) == range.voters.count
        }
        if isRepaired, net.nodes.contains(where: { $0.store.get([key])[0] != nil }) {
            faults.append("the row that was injected into \(range.id) still exists")
        }
    }

    /// Verifies a range again and again until a report is accepted.
    private mutating func wait(
        _ range: RangeID, _ wanted: String, _ isAccepted: (VerificationReport) -> Bool
    ) -> Bool {
        var last: VerificationReport?
        for step in 0..<Self.stepsMax {
            turn()
            for node in net.alive {
                for host in node.process?.workers.map(\.host) ?? [] {
                    if step % 300 == 0 {
                        _ = host.beginVerification(
                            of: range, now: node.now, wallTime: node.wallTime)
                    }
                    guard case .finished(let report) = host.verificationStatus(of: range) else {
                        continue
                    }
                    if isAccepted(report) { return true }
                    last = report
                }
            }
        }
        faults.append("\(range) was not \(wanted): \(String(describing: last))")
        return false
    }
}
