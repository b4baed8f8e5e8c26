import Base
import JSONCoding
import Policy
import Queues
import SinkRuntime

/// A sink or source. Its progress has the worst state, the sums and the latest times of its
/// partitions.
package struct ConnectorStatusBody: ResponseBody {
    package let name, tenant, kind, summary: String
    package let topics: [String]
    package let revision: UInt64
    package let paused: Bool
    package let progress: Inline<ConnectorProgress>
    package let deadLetters: Int
    package let deadLetterBytes: Int?
    package let partitions: [ConnectorPartitionBody]
    package var warnings: [String]?
    package var definition: JSONValue?
    package var deadLetterTenants: [String]?

    package init(_ status: ConnectorStatus, in stored: StoredConfiguration, now: WallTime) {
        let record = status.record
        let parsed = try? ConnectorDefinition(record).following(
            release6: record.followsRelease6(in: stored))
        let outline = parsed?.outline
        name = record.name
        tenant = record.tenantText
        kind = outline?.kind ?? ""
        summary = outline?.summary ?? ""
        topics = outline?.topics ?? []
        revision = status.revision
        paused = !record.forwardsMessages
        progress = Inline(ConnectorProgress(status.partitions, now))
        deadLetters = status.deadLetters.messages
        deadLetterBytes = Int(status.deadLetters.bytes).nonZero
        partitions = status.partitions.enumerated().map {
            ConnectorPartitionBody(
                partition: $0, owner: $1.owner, progress: Inline(ConnectorProgress([$1], now)))
        }
        let restored: String? =
            record.isPausedByRestore && !record.isPaused
            ? "a restore has paused this \(record.role); see `apus ctl cluster resume`" : nil
        let all: [String] = (parsed?.warnings ?? []) + [restored].compactMap { $0 }
        warnings = all.nonEmpty
    }
}

/// A partition of a sink or source.
package struct ConnectorPartitionBody: ResponseBody {
    package let partition: Int
    package let owner: String?
    package let progress: Inline<ConnectorProgress>
}

/// The state and the counters of some partitions.
package struct ConnectorProgress: ResponseBody {
    package let state: String
    package let backlog, backlogBytes, oldestAgeSeconds: Int
    package let delivered, retried, dropped, deadLettered, filtered: Int
    package let lastError: String?
    package let lastErrorAt, lastConfirmedAt: UInt64?

    fileprivate init(_ partitions: [ConnectorStatus.Partition], _ now: WallTime) {
        let (reports, queues) = (partitions.map(\.report), partitions.map(\.queue))
        let worst =
            reports.max {
                ($0.state.rawValue, $0.lastErrorAt) < ($1.state.rawValue, $1.lastErrorAt)
            } ?? PartitionReport()
        let counts = reports.map(\.counts).reduce(SinkCounts(), +)
        state = "\(worst.state)"
        backlog = queues.map(\.messages).reduce(0, +)
        backlogBytes = queues.map(\.bytes).reduce(0, +)
        oldestAgeSeconds = queues.map { $0.ageSeconds(at: now) }.max() ?? 0
        delivered = counts.delivered
        retried = counts.retried
        dropped = counts.dropped
        deadLettered = counts.deadLettered
        filtered = counts.filtered
        lastError = worst.lastError.nonEmpty
        lastErrorAt = worst.lastErrorAt.milliseconds.nonZero
        lastConfirmedAt = reports.map(\.lastConfirmedAt).max()?.milliseconds.nonZero
    }
}

/// The definition of a sink or source. `ConnectorDefinition` parses it, and takes several forms of
/// most values, so its schema is written by hand.
package enum ConnectorDefinitionBody {}
