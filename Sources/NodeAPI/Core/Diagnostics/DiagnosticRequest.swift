import Base
import Policy

/// An admin request for `why`, a trace or a history. The worker that receives it responds from its
/// own state or that of its node, without asking a range.
///
/// ```
///   kind u8 | fields
/// ```
package enum DiagnosticRequest: Equatable, Sendable {
    /// What would happen to a message at its receiver or publisher.
    case check(DeliveryCheck)
    /// The recent drops that concern a receiver or a topic. `publisher` may be empty.
    case drops(AdminSessionName, topic: [UInt8], publisher: [UInt8])
    /// The tenants that the worker has served.
    case tenants
    case startTrace(TraceName, TraceOptions)
    /// Takes the records that a trace has collected.
    case readTrace(TraceName)
    case stopTrace(TraceName)
    case recentDrops(HistoryQuery)
    case refusals(HistoryQuery)
    /// See `TenantUsage.list`.
    case usage(from: String, limit: Int)
    case will(AdminConnectionName)
    /// Starts a trace of routed messages; see `WatchedMessages`.
    case startWatch(TraceName, TraceOptions)
    /// The entries of one of the node's journals, from a time on.
    case journal(JournalEntry.Topic, from: UInt64)
    /// See `LastSeenTable`.
    case lastSeen(AdminSessionName)
    case traffic(AdminConnectionName)
    case ranking(RankingQuery)
    /// The worker's counters of one tenant, and its use of every total, whether limited or not.
    case tenantMetrics(TenantName)
    /// See `TenantSample.history`.
    case tenantHistory(TenantName, from: UInt64)

    private enum Kind: UInt8 {
        case check = 1, drops, tenants, startTrace, readTrace, stopTrace
        case recentDrops, refusals, usage, will, startWatch, journal, lastSeen
        case traffic, ranking, tenantMetrics, tenantHistory
    }

    /// The version that a node must work with to be sent the request; nil if any node may be.
    package var requiredVersion: ClusterVersion? {
        switch self {
        case .check, .drops, .tenants, .startTrace, .readTrace, .stopTrace: nil
        case .journal(.sinkSamples, _), .journal(.tenantSamples, _): .budgets
        case .traffic, .ranking, .tenantMetrics, .tenantHistory: .budgets
        case .recentDrops, .refusals, .usage, .will, .startWatch, .journal, .lastSeen: .isolation
        }
    }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .check(let check):
            writer.append(Kind.check.rawValue)
            check.encode(into: &writer)
        case .drops(let name, let topic, let publisher):
            writer.append(Kind.drops.rawValue)
            writer.append(text: name.tenant.text)
            for field in [name.clientID, topic, publisher] {
                writer.append(lengthPrefixed16: field)
            }
        case .tenants: writer.append(Kind.tenants.rawValue)
        case .startTrace(let name, let options):
            writer.append(Kind.startTrace.rawValue)
            name.encode(into: &writer)
            options.encode(into: &writer)
        case .readTrace(let name):
            writer.append(Kind.readTrace.rawValue)
            name.encode(into: &writer)
        case .stopTrace(let name):
            writer.append(Kind.stopTrace.rawValue)
            name.encode(into: &writer)
        case .recentDrops(let query):
            writer.append(Kind.recentDrops.rawValue)
            query.encode(into: &writer)
        case .refusals(let query):
            writer.append(Kind.refusals.rawValue)
            query.encode(into: &writer)
        case .usage(let start, let limit):
            writer.append(Kind.usage.rawValue)
            writer.append(text: start)
            writer.append(amount: limit)
        case .lastSeen(let name):
            writer.append(Kind.lastSeen.rawValue)
            name.encode(into: &writer)
        case .will(let name):
            writer.append(Kind.will.rawValue)
            name.encode(into: &writer)
        case .startWatch(let name, let options):
            writer.append(Kind.startWatch.rawValue)
            name.encode(into: &writer)
            options.encode(into: &writer)
        case .traffic(let name):
            writer.append(Kind.traffic.rawValue)
            name.encode(into: &writer)
        case .ranking(let query):
            writer.append(Kind.ranking.rawValue)
            query.encode(into: &writer)
        case .tenantMetrics(let tenant):
            writer.append(Kind.tenantMetrics.rawValue)
            writer.append(text: tenant.text)
        case .tenantHistory(let tenant, let time):
            writer.append(Kind.tenantHistory.rawValue)
            writer.append(text: tenant.text)
            writer.append(bigEndian: time)
        case .journal(let topic, let time):
            writer.append(Kind.journal.rawValue)
            writer.append(topic.rawValue)
            writer.append(bigEndian: time)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        guard let kind = Kind(rawValue: try reader.readUInt8(bytes)) else { throw ByteShortage() }
        switch kind {
        case .check: self = .check(try DeliveryCheck(bytes, &reader))
        case .drops:
            let name = AdminSessionName(
                tenant: try reader.tenant(bytes), clientID: try reader.bytes16(bytes))
            self = .drops(
                name, topic: try reader.bytes16(bytes), publisher: try reader.bytes16(bytes))
        case .tenants: self = .tenants
        case .startTrace:
            self = .startTrace(try TraceName(bytes, &reader), try TraceOptions(bytes, &reader))
        case .readTrace: self = .readTrace(try TraceName(bytes, &reader))
        case .stopTrace: self = .stopTrace(try TraceName(bytes, &reader))
        case .recentDrops: self = .recentDrops(try HistoryQuery(bytes, &reader))
        case .refusals: self = .refusals(try HistoryQuery(bytes, &reader))
        case .usage: self = .usage(from: try reader.text(bytes), limit: try reader.amount(bytes))
        case .lastSeen: self = .lastSeen(try AdminSessionName(bytes, &reader))
        case .will: self = .will(try AdminConnectionName(bytes, &reader))
        case .startWatch:
            self = .startWatch(try TraceName(bytes, &reader), try TraceOptions(bytes, &reader))
        case .traffic: self = .traffic(try AdminConnectionName(bytes, &reader))
        case .ranking: self = .ranking(try RankingQuery(bytes, &reader))
        case .tenantMetrics: self = .tenantMetrics(try reader.tenant(bytes))
        case .tenantHistory:
            self = .tenantHistory(try reader.tenant(bytes), from: try reader.readUInt64(bytes))
        case .journal:
            guard let topic = JournalEntry.Topic(rawValue: try reader.readUInt8(bytes)) else {
                throw ByteShortage()
            }
            self = .journal(topic, from: try reader.readUInt64(bytes))
        }
    }
}
