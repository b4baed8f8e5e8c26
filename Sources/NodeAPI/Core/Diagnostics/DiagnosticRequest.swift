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
    /// The two steps of a ranking by rate; see `TrafficBaseline`.
    case baseline(RankingQuery)
    case rates(RankingQuery, since: TrafficBaseline)
    case backlogs(ConnectionBacklogs.Query)

    private enum Kind: UInt8 {
        case check = 1, drops, tenants, startTrace, readTrace, stopTrace
        case recentDrops, refusals, usage, will, startWatch, journal, lastSeen
        case traffic, ranking, tenantMetrics, tenantHistory, baseline, rates, backlogs
    }

    private var kind: Kind {
        switch self {
        case .check: .check
        case .drops: .drops
        case .tenants: .tenants
        case .startTrace: .startTrace
        case .readTrace: .readTrace
        case .stopTrace: .stopTrace
        case .recentDrops: .recentDrops
        case .refusals: .refusals
        case .usage: .usage
        case .will: .will
        case .startWatch: .startWatch
        case .journal: .journal
        case .lastSeen: .lastSeen
        case .traffic: .traffic
        case .ranking: .ranking
        case .tenantMetrics: .tenantMetrics
        case .tenantHistory: .tenantHistory
        case .baseline: .baseline
        case .rates: .rates
        case .backlogs: .backlogs
        }
    }

    /// The version that a node must work with to be sent the request; nil if any node may be.
    package var requiredVersion: ClusterVersion? {
        switch self {
        case .check, .drops, .tenants, .startTrace, .readTrace, .stopTrace: nil
        case .journal(.sinkSamples, _), .journal(.tenantSamples, _): .budgets
        case .traffic, .ranking, .tenantMetrics, .tenantHistory: .budgets
        case .baseline, .rates, .backlogs: .definitions
        case .recentDrops, .refusals, .usage, .will, .startWatch, .journal, .lastSeen: .isolation
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(kind.rawValue)
        switch self {
        case .check(let check):
            check.encode(into: &writer)
        case .drops(let name, let topic, let publisher):
            writer.append(text: name.tenant.text)
            for field in [name.clientID, topic, publisher] {
                writer.append(lengthPrefixed16: field)
            }
        case .tenants: break
        case .startTrace(let name, let options):
            name.encode(into: &writer)
            options.encode(into: &writer)
        case .readTrace(let name):
            name.encode(into: &writer)
        case .stopTrace(let name):
            name.encode(into: &writer)
        case .recentDrops(let query):
            query.encode(into: &writer)
        case .refusals(let query):
            query.encode(into: &writer)
        case .usage(let start, let limit):
            writer.append(text: start)
            writer.append(amount: limit)
        case .lastSeen(let name):
            name.encode(into: &writer)
        case .will(let name):
            name.encode(into: &writer)
        case .startWatch(let name, let options):
            name.encode(into: &writer)
            options.encode(into: &writer)
        case .traffic(let name):
            name.encode(into: &writer)
        case .ranking(let query):
            query.encode(into: &writer)
        case .tenantMetrics(let tenant):
            writer.append(text: tenant.text)
        case .tenantHistory(let tenant, let time):
            writer.append(text: tenant.text)
            writer.append(bigEndian: time)
        case .baseline(let query):
            query.encode(into: &writer)
        case .rates(let query, let baseline):
            query.encode(into: &writer)
            baseline.encode(into: &writer)
        case .backlogs(let query):
            query.encode(into: &writer)
        case .journal(let topic, let time):
            writer.append(topic.rawValue)
            writer.append(bigEndian: time)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let kind: Kind = try reader.code(bytes)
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
        case .baseline: self = .baseline(try RankingQuery(bytes, &reader))
        case .rates:
            self = .rates(
                try RankingQuery(bytes, &reader), since: try TrafficBaseline(bytes, &reader))
        case .backlogs: self = .backlogs(try ConnectionBacklogs.Query(bytes, &reader))
        case .journal:
            let topic: JournalEntry.Topic = try reader.code(bytes)
            self = .journal(topic, from: try reader.readUInt64(bytes))
        }
    }
}
