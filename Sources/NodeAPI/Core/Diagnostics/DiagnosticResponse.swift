import Base
import Policy

/// One worker's response to a `DiagnosticRequest`.
///
/// ```
///   workers u16 | kind u8 | fields
/// ```
package struct DiagnosticResponse: Equatable, Sendable {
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
    }

    private enum Kind: UInt8 {
        case findings = 1, drops, tenants, records, done, noTrace, tooManyTraces, payloadsForbidden
        case recentDrops, refusals, usage, will, entries, time, traffic, ranking, tenantMetrics
        case baseline, rates, backlogs
    }

    /// The number of workers of the node, so that the caller can ask the others.
    package let workers: UInt16
    package let outcome: Outcome

    package init(workers: UInt16, _ outcome: Outcome) {
        self.workers = workers
        self.outcome = outcome
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: workers)
        switch outcome {
        case .findings(let findings):
            writer.append(Kind.findings.rawValue)
            writer.append(list: findings) { $1.encode(into: &$0) }
        case .drops(let drops):
            writer.append(Kind.drops.rawValue)
            writer.append(list: drops) { $1.encode(into: &$0) }
        case .tenants(let tenants):
            writer.append(Kind.tenants.rawValue)
            writer.append(list: tenants) { $0.append(text: $1.text) }
        case .records(let batch):
            writer.append(Kind.records.rawValue)
            batch.encode(into: &writer)
        case .done: writer.append(Kind.done.rawValue)
        case .noTrace: writer.append(Kind.noTrace.rawValue)
        case .tooManyTraces: writer.append(Kind.tooManyTraces.rawValue)
        case .payloadsForbidden: writer.append(Kind.payloadsForbidden.rawValue)
        case .recentDrops(let drops):
            writer.append(Kind.recentDrops.rawValue)
            writer.append(list: drops) {
                $1.encode(into: &$0)
                $0.append(text: $1.tenant)
            }
        case .time(let time):
            writer.append(Kind.time.rawValue)
            writer.append(bigEndian: time)
        case .traffic(let traffic):
            writer.append(Kind.traffic.rawValue)
            traffic.encode(into: &writer)
        case .ranking(let page):
            writer.append(Kind.ranking.rawValue)
            page.encode(into: &writer)
        case .tenantMetrics(let tenant):
            writer.append(Kind.tenantMetrics.rawValue)
            tenant.encode(into: &writer)
        case .baseline(let baseline):
            writer.append(Kind.baseline.rawValue)
            baseline.encode(into: &writer)
        case .rates(let page, let rates):
            writer.append(Kind.rates.rawValue)
            page.encode(into: &writer)
            writer.append(list: rates) { $0.append(bigEndian: $1) }
        case .backlogs(let page):
            writer.append(Kind.backlogs.rawValue)
            page.encode(into: &writer)
        case .will(let will):
            writer.append(Kind.will.rawValue)
            writer.append(optional: will) { $1.encode(into: &$0) }
        case .refusals(let refusals):
            writer.append(Kind.refusals.rawValue)
            writer.append(list: refusals) { $1.encode(into: &$0) }
        case .usage(let usage):
            writer.append(Kind.usage.rawValue)
            writer.append(list: usage) { $1.encode(into: &$0) }
        case .entries(let entries):
            writer.append(Kind.entries.rawValue)
            writer.append(list: entries) { $1.encode(into: &$0) }
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        workers = try reader.readUInt16(bytes)
        let kind: Kind = try reader.code(bytes)
        switch kind {
        case .findings:
            outcome = .findings(try reader.list(bytes, of: Finding.init))
        case .drops:
            outcome = .drops(try reader.list(bytes, of: RecentDrop.init))
        case .tenants:
            outcome = .tenants(
                try reader.list(bytes) { reader throws(ByteShortage) in try reader.tenant(bytes) })
        case .records: outcome = .records(try TraceBatch(bytes, &reader))
        case .done: outcome = .done
        case .noTrace: outcome = .noTrace
        case .tooManyTraces: outcome = .tooManyTraces
        case .payloadsForbidden: outcome = .payloadsForbidden
        case .recentDrops:
            outcome = .recentDrops(
                try reader.list(bytes) { reader throws(ByteShortage) in
                    var drop = try RecentDrop(bytes, &reader)
                    drop.tenant = try reader.text(bytes)
                    return drop
                })
        case .time: outcome = .time(try reader.readUInt64(bytes))
        case .traffic: outcome = .traffic(try Traffic(bytes, &reader))
        case .ranking: outcome = .ranking(try RankingPage(bytes, &reader))
        case .tenantMetrics: outcome = .tenantMetrics(try MetricsSnapshot.Tenant(bytes, &reader))
        case .baseline: outcome = .baseline(try TrafficBaseline(bytes, &reader))
        case .rates:
            outcome = .rates(
                try RankingPage(bytes, &reader),
                try reader.list(bytes) { reader throws(ByteShortage) in try reader.readUInt64(bytes)
                })
        case .backlogs: outcome = .backlogs(try ConnectionBacklogs(bytes, &reader))
        case .will: outcome = .will(try reader.flag(bytes) ? try WillSummary(bytes, &reader) : nil)
        case .refusals:
            outcome = .refusals(try reader.list(bytes, of: RecentRefusal.init))
        case .usage:
            outcome = .usage(try reader.list(bytes, of: TenantUsage.init))
        case .entries:
            outcome = .entries(try reader.list(bytes, of: JournalEntry.init))
        }
    }
}
