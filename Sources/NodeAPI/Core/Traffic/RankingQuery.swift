import Base
import Policy

/// Asks a worker for the connections with the most traffic, in one part of its session table.
///
/// ```
///   optional tenant | counter u8 | limit u64 | minimum u64 | cell u32
/// ```
package struct RankingQuery: Equatable, Sendable {
    /// Nil for all tenants.
    package let tenant: TenantName?
    package let counter: Traffic.Counter
    package let limit: Int
    /// Connections with a lower count are left out.
    package var minimum: UInt64 = 0
    /// Where the part begins. It has up to `NodeRequestLimits.scanMax` cells.
    package var cell: UInt32 = 0

    package init(tenant: TenantName?, counter: Traffic.Counter, limit: Int) {
        self.tenant = tenant
        self.counter = counter
        self.limit = min(limit, NodeRequestLimits.pageMax)
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(optional: tenant) { $0.append(text: $1.text) }
        writer.append(counter.rawValue)
        writer.append(amount: limit)
        writer.append(bigEndian: minimum)
        writer.append(bigEndian: cell)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let tenant = try reader.flag(bytes) ? try reader.tenant(bytes) : nil
        let counter: Traffic.Counter = try reader.code(bytes)
        self.init(tenant: tenant, counter: counter, limit: try reader.amount(bytes))
        minimum = try reader.readUInt64(bytes)
        cell = try reader.readUInt32(bytes)
    }
}
