import Base
import Broker
import KV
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

    /// Hashes the value of a call, or the values in a response. Their names and their nesting do
    /// not count.
    mutating func add(adminResponse bytes: [UInt8], _ value: Any?, step: Int, ticket: UInt64) {
        guard let response = AdminResponse.decode(bytes) else {
            return add(.adminResponse, step: step, source: ticket, bytes)
        }
        let payload = value ?? Mirror(reflecting: response).children.first?.value
        add(.adminResponse, step: step, source: ticket, payload.map(Self.fields) ?? [])
    }

    /// Leaves out refusals, because those of a service's calls pass no port. The digest has
    /// everything that the service does next.
    mutating func add(serviceResponse bytes: [UInt8], step: Int, ticket: UInt64) {
        if case .refused = AdminResponse.decode(bytes) { return }
        add(.adminResponse, step: step, source: ticket, bytes)
    }

    /// Hashes the counters that are not 0, in ascending order, so that their layout does not count.
    mutating func add(_ metrics: WorkerMetrics, step: Int, source: UInt64) {
        let counters = withUnsafeBytes(of: metrics) { Array($0.bindMemory(to: UInt64.self)) }
        counters.filter { $0 != 0 }.sorted().withUnsafeBytes {
            add(.metrics, step: step, source: source, $0)
        }
    }

    private static func fields(of value: Any) -> [UInt8] {
        if let bytes = value as? [UInt8] { return bytes + [0] }
        if let view = value as? ClusterView { return view.encoded }
        if var snapshot = value as? MetricsSnapshot {
            // The memory gauges count the capacities of arrays, which depend on the allocator.
            for row in MetricTable.memoryRows { snapshot[row.metric] = 0 }
            snapshot[.retainedBytes] = 0
            snapshot.replicas = []
            return snapshot.encoded
        }
        let mirror = Mirror(reflecting: value)
        if mirror.children.isEmpty { return value is Void ? [] : Array("\(value) ".utf8) }
        var parts = mirror.children.map { fields(of: $0.value) }
        if mirror.displayStyle == .set || mirror.displayStyle == .dictionary {
            parts.sort { $0.lexicographicallyPrecedes($1) }
        }
        let name = mirror.displayStyle == .enum ? mirror.children.first?.label : nil
        return Array((name ?? "").utf8) + parts.joined()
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
