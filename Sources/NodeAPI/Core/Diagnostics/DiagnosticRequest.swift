import Base
import Policy

/// An admin request for `why`, a trace or a history. The worker that receives it responds from its
/// own state or that of its node, without asking a range.
///
/// ```
///   kind u8 | fields
/// ```
package enum DiagnosticRequest: Equatable, Sendable, WireMessage {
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
    /// The two steps of a survey of topics.
    case startTopics(TopicQuery)
    case finishTopics(TopicQuery)
    /// See `RecentClient`. Nil stands for all tenants.
    case recentClients(TenantName?)
    /// The worker's counters of the first `limit` tenants, from a name on.
    case usagePage(from: String, limit: Int)

    private enum Kind: UInt8, WireValue {
        case check = 1, drops, tenants, startTrace, readTrace, stopTrace
        case recentDrops, refusals, usage, will, startWatch, journal, lastSeen
        case traffic, ranking, tenantMetrics, tenantHistory, baseline, rates, backlogs
        case startTopics, finishTopics, recentClients, usagePage
    }

    /// The version that a node must work with to be sent the request; nil if any node may be.
    package var requiredVersion: ClusterVersion? {
        switch self {
        case .check, .drops, .tenants, .startTrace, .readTrace, .stopTrace, .traffic, .ranking,
            .tenantMetrics, .tenantHistory, .baseline, .rates, .backlogs, .recentDrops, .refusals,
            .usage, .will, .startWatch, .journal, .lastSeen, .startTopics, .finishTopics,
            .recentClients:
            nil
        case .usagePage: .confinement
        }
    }

    package func write(to wire: inout Wire) {
        switch self {
        case .check(let check): wire.put(Kind.check, check)
        case .drops(let name, let topic, let publisher):
            wire.put(Kind.drops, name, Bytes16(topic), Bytes16(publisher))
        case .tenants: wire.put(Kind.tenants)
        case .startTrace(let name, let options): wire.put(Kind.startTrace, name, options)
        case .readTrace(let name): wire.put(Kind.readTrace, name)
        case .stopTrace(let name): wire.put(Kind.stopTrace, name)
        case .recentDrops(let query): wire.put(Kind.recentDrops, query)
        case .refusals(let query): wire.put(Kind.refusals, query)
        case .usage(let start, let limit): wire.put(Kind.usage, start, limit)
        case .will(let name): wire.put(Kind.will, name)
        case .startWatch(let name, let options): wire.put(Kind.startWatch, name, options)
        case .journal(let topic, let time): wire.put(Kind.journal, topic, time)
        case .lastSeen(let name): wire.put(Kind.lastSeen, name)
        case .traffic(let name): wire.put(Kind.traffic, name)
        case .ranking(let query): wire.put(Kind.ranking, query)
        case .tenantMetrics(let tenant): wire.put(Kind.tenantMetrics, tenant)
        case .tenantHistory(let tenant, let time): wire.put(Kind.tenantHistory, tenant, time)
        case .baseline(let query): wire.put(Kind.baseline, query)
        case .rates(let query, let baseline): wire.put(Kind.rates, query, baseline)
        case .backlogs(let query): wire.put(Kind.backlogs, query)
        case .startTopics(let query): wire.put(Kind.startTopics, query)
        case .finishTopics(let query): wire.put(Kind.finishTopics, query)
        case .recentClients(let tenant): wire.put(Kind.recentClients, tenant)
        case .usagePage(let start, let limit): wire.put(Kind.usagePage, start, limit)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .check: .check(wire.read())
        case .drops:
            .drops(
                AdminSessionName(tenant: wire.read(), clientID: wire.bytes16()),
                topic: wire.bytes16(), publisher: wire.bytes16())
        case .tenants: .tenants
        case .startTrace: .startTrace(wire.read(), wire.read())
        case .readTrace: .readTrace(wire.read())
        case .stopTrace: .stopTrace(wire.read())
        case .recentDrops: .recentDrops(wire.read())
        case .refusals: .refusals(wire.read())
        case .usage: .usage(from: wire.read(), limit: wire.read())
        case .will: .will(wire.read())
        case .startWatch: .startWatch(wire.read(), wire.read())
        case .journal: .journal(wire.read(), from: wire.read())
        case .lastSeen: .lastSeen(wire.read())
        case .traffic: .traffic(wire.read())
        case .ranking: .ranking(wire.read())
        case .tenantMetrics: .tenantMetrics(wire.read())
        case .tenantHistory: .tenantHistory(wire.read(), from: wire.read())
        case .baseline: .baseline(wire.read())
        case .rates: .rates(wire.read(), since: wire.read())
        case .backlogs: .backlogs(wire.read())
        case .startTopics: .startTopics(wire.read())
        case .finishTopics: .finishTopics(wire.read())
        case .recentClients: .recentClients(wire.read())
        case .usagePage: .usagePage(from: wire.read(), limit: wire.read())
        }
    }
}
