import KV

/// The running or last verification of a range.
package struct VerificationBody: ResponseBody {
    /// What was found in one replica.
    package struct Replica: ResponseBody {
        package let node: UInt64
        package let isVoter: Bool
        package let finding: String
        package var checksum: String?
        package var rows: UInt64?

        package init(_ replica: VerificationReport.Replica, in report: VerificationReport) {
            node = replica.node.rawValue
            isVoter = replica.isVoter
            finding = "\(report.finding(of: replica))"
            guard case .checksum(let sum, let count) = replica.result else { return }
            let digits = String(sum, radix: 16)
            checksum = String(repeating: "0", count: 16 - digits.count) + digits
            rows = count
        }
    }

    package let range, state: String
    package var startedAt: UInt64?
    package var logIndex: UInt64?
    package var replicas: [Replica] = []

    package init(range: String, state: String, startedAt: UInt64? = nil) {
        self.range = range
        self.state = state
        self.startedAt = startedAt
    }

    package init(range: String, _ report: VerificationReport) {
        self.init(
            range: range, state: "\(report.outcome)", startedAt: report.startedAt.milliseconds)
        logIndex = report.logIndex
        replicas = report.replicas.map { Replica($0, in: report) }
    }
}
