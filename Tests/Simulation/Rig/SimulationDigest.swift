import Base
import NodeAPI
import Policy

/// A running hash of everything that can be observed in a simulated run, in the order of its steps.
///
/// Two builds that print the same digest for a seed behaved identically on it, so a refactoring
/// must leave the digest unchanged. The hash is not seeded and does not depend on the process.
package struct SimulationDigest: Sendable {
    /// The kind of an observation. It keeps equal bytes of different kinds apart.
    enum Kind: UInt64 {
        case clientOutput = 1
        case close, mail, adminResponse, event, log, metrics
    }

    private var value: UInt64 = 0

    package var text: String {
        let digits = String(value, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }

    /// `source` identifies the connection, loop, request or node that produced the bytes.
    mutating func add(_ kind: Kind, step: Int, source: UInt64, _ bytes: UnsafeRawBufferPointer) {
        let parts = (value, kind.rawValue, UInt64(step), source, BucketHash.hash(bytes))
        value = withUnsafeBytes(of: parts) { BucketHash.hash($0) }
    }

    mutating func add(_ kind: Kind, step: Int, source: UInt64, _ bytes: [UInt8] = []) {
        bytes.withUnsafeBytes { add(kind, step: step, source: source, $0) }
    }

    /// Leaves out the memory gauges. They count the capacities of arrays, which depend on the state
    /// of the allocator.
    mutating func add(adminResponse bytes: [UInt8], step: Int, ticket: UInt64) {
        guard case .snapshot(var snapshot) = AdminResponse.decode(bytes) else {
            return add(.adminResponse, step: step, source: ticket, bytes)
        }
        for row in MetricTable.memoryRows { snapshot[row.metric] = 0 }
        snapshot[.retainedBytes] = 0
        snapshot.replicas = []
        add(.adminResponse, step: step, source: ticket, AdminResponse.snapshot(snapshot).encoded)
    }

    /// Leaves out the explanatory text of the event, so that rewording it keeps the digest.
    mutating func add(_ record: EventRecord, step: Int, source: UInt64) {
        let fields = [
            record.event.kind.name, record.tenant, record.subject?.clientID ?? "",
            record.drop?.reason.name ?? "", "\(record.drop?.count ?? 0)", "\(record.count)",
            "\(record.milliseconds)",
        ]
        add(.event, step: step, source: source, Array(fields.joined(separator: " ").utf8))
    }
}
