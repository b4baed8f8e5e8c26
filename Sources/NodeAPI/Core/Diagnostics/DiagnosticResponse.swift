import Base
import Policy

/// One worker's response to a `DiagnosticRequest`.
///
/// ```
///   workers u16 | kind u8 | fields
/// ```
package struct DiagnosticResponse: Equatable, Sendable, WireMessage {
    /// What the request has found or done.
    package enum Outcome: Equatable, Sendable {
        case findings([Finding])
        case drops([RecentDrop])
        case tenants([TenantName])
        case records(TraceBatch)
        case done
        /// The tenant has no such trace on this worker.
        case noTrace
        case tooManyTraces
        /// The trace has payloads, and the caller may not read payloads.
        case payloadsForbidden
        case recentDrops([RecentDrop])
        case refusals([RecentRefusal])
        case usage([TenantUsage])
        case will(WillSummary?)
        case entries([JournalEntry])
        /// Milliseconds since 1970, or 0.
        case time(UInt64)
        case traffic(Traffic)
        case ranking(RankingPage)
        case tenantMetrics(MetricsSnapshot.Tenant)
        case baseline(TrafficBaseline)
        /// The rates are those of the page's clients, in thousandths per second.
        case rates(RankingPage, [UInt64])
        case backlogs(ConnectionBacklogs)
        case topics(TopicPage)
        case recentClients([RecentClient])
        case usagePage(UsagePage)
    }

    private enum Kind: UInt8, WireValue {
        case findings = 1, drops, tenants, records, done, noTrace, tooManyTraces, payloadsForbidden
        case recentDrops, refusals, usage, will, entries, time, traffic, ranking, tenantMetrics
        case baseline, rates, backlogs, topics, recentClients, usagePage
    }

    /// The number of workers of the node, so that the caller can ask the others.
    package let workers: UInt16
    package let outcome: Outcome

    package init(workers: UInt16, _ outcome: Outcome) {
        self.workers = workers
        self.outcome = outcome
    }

    package func write(to wire: inout Wire) {
        wire.put(workers)
        switch outcome {
        case .findings(let findings): wire.put(Kind.findings, findings)
        case .drops(let drops): wire.put(Kind.drops, drops)
        case .tenants(let tenants): wire.put(Kind.tenants, tenants)
        case .records(let batch): wire.put(Kind.records, batch)
        case .done: wire.put(Kind.done)
        case .noTrace: wire.put(Kind.noTrace)
        case .tooManyTraces: wire.put(Kind.tooManyTraces)
        case .payloadsForbidden: wire.put(Kind.payloadsForbidden)
        case .recentDrops(let drops):
            wire.put(Kind.recentDrops)
            _ = Self.code(withTenants: drops, &wire)
        case .refusals(let refusals): wire.put(Kind.refusals, refusals)
        case .usage(let usage): wire.put(Kind.usage, usage)
        case .will(let will): wire.put(Kind.will, will)
        case .entries(let entries): wire.put(Kind.entries, entries)
        case .time(let time): wire.put(Kind.time, time)
        case .traffic(let traffic): wire.put(Kind.traffic, traffic)
        case .ranking(let page): wire.put(Kind.ranking, page)
        case .tenantMetrics(let tenant): wire.put(Kind.tenantMetrics, tenant)
        case .baseline(let baseline): wire.put(Kind.baseline, baseline)
        case .rates(let page, let rates): wire.put(Kind.rates, page, rates)
        case .backlogs(let page): wire.put(Kind.backlogs, page)
        case .topics(let page): wire.put(Kind.topics, page)
        case .recentClients(let clients): wire.put(Kind.recentClients, clients)
        case .usagePage(let page): wire.put(Kind.usagePage, page)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        let workers: UInt16 = wire.read()
        let outcome: Outcome =
            switch wire.read() as Kind {
            case .findings: .findings(wire.read())
            case .drops: .drops(wire.read())
            case .tenants: .tenants(wire.read())
            case .records: .records(wire.read())
            case .done: .done
            case .noTrace: .noTrace
            case .tooManyTraces: .tooManyTraces
            case .payloadsForbidden: .payloadsForbidden
            case .recentDrops: .recentDrops(code(withTenants: [], &wire))
            case .refusals: .refusals(wire.read())
            case .usage: .usage(wire.read())
            case .will: .will(wire.read())
            case .entries: .entries(wire.read())
            case .time: .time(wire.read())
            case .traffic: .traffic(wire.read())
            case .ranking: .ranking(wire.read())
            case .tenantMetrics: .tenantMetrics(wire.read())
            case .baseline: .baseline(wire.read())
            case .rates: .rates(wire.read(), wire.read())
            case .backlogs: .backlogs(wire.read())
            case .topics: .topics(wire.read())
            case .recentClients: .recentClients(wire.read())
            case .usagePage: .usagePage(wire.read())
            }
        return Self(workers: workers, outcome)
    }

    private static func code(withTenants drops: [RecentDrop], _ wire: inout Wire) -> [RecentDrop] {
        var drops = drops
        wire.list(&drops, .u32, blank: .blank) { wire, drop in
            drop.code(&wire)
            wire.field(&drop.tenant)
        }
        return drops
    }
}
