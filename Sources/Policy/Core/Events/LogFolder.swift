import Base

/// Rate-limits the event log. Decides which events are logged immediately, and aggregates the rest
/// into summary lines that are written later.
///
/// ```
///   record -> first `linesInFull` per client and cause -> logged immediately
///          -> further ones -> the client's summary -----> logged after 1, 2, 4, 8, 8 ... s
///          -> rate limit hit -> the tenant's summary ---> likewise, for several clients
/// ```
/// Invariant: every event and every dropped message is accounted for in exactly one line once
/// `takeDue` or `takeAll` has run. Holds at most `2 * floodsMax` summaries, plus one per kind and
/// drop reason. Not thread-safe: `LogEventSink` serializes access.
package struct LogFolder: Sendable {
    /// The maximum number of lines per second that name a client, for each kind and drop reason.
    package static let linesPerSecond = 20
    /// The number of events with the same client and cause that are logged individually.
    package static let linesInFull = 3
    static let floodsMax = 4_096
    static let intervalMax = Duration.seconds(8)
    /// A flood is forgotten after this long without a new event.
    static let quietTime = Duration.seconds(10)

    /// One line of the log.
    package struct Line: Equatable, Sendable {
        package var level: EventLevel
        package var text: String
        /// The event, or the summary, that `text` describes.
        package var record: EventRecord
    }

    private struct Category: Hashable {
        var kind: EventKind
        var name: String?
        var reason: DropReason?
    }

    private struct Key: Hashable {
        var category: Category
        var tenant: String
        /// The client ID and the cause, or nil for a summary of several clients.
        var source: ExactName?
    }

    private struct Flood {
        /// The latest record, carrying the counts of all events that have not been logged yet.
        var pending: EventRecord?
        var linesWritten = 0
        var lastSeen: Instant
        var dueAt = Instant.zero
        var interval = Duration.seconds(1)

        mutating func add(_ record: EventRecord, now: Instant) {
            var sum = record
            if let pending {
                sum.fold(events: pending.count, dropped: pending.drop?.count ?? 0)
            } else {
                dueAt = now + interval
            }
            pending = sum
            lastSeen = now
        }
    }

    private var floods: [Key: Flood] = [:]
    private var buckets: [Category: TokenBucket] = [:]

    package init() {}

    /// Returns the line to log now, or nil if the record was added to a summary.
    package mutating func receive(_ record: EventRecord, now: Instant) -> Line? {
        // Never fold this event: it occurs at most once per range and is the only record of the
        // data that was lost.
        if record.event.kind == .rangeRecovered { return Self.line(record) }
        // The balancer limits its own rate, and each decision has different numbers.
        if record.event.kind == .balancerDecision { return Self.line(record) }
        // Each change of the cluster happens once, and a summary would lose the node's name.
        if case .node(.cluster) = record.event { return Self.line(record) }
        // A summary would lose the range and the node.
        if case .node(.verification) = record.event { return Self.line(record) }
        // Only the operator causes a reload, and a summary would lose which parts it applied.
        if record.event.kind == .reloaded || record.event.kind == .reloadFailed {
            return Self.line(record)
        }
        // A summary would lose who changed what.
        if case .node(.audit(let audit)) = record.event, !audit.isFoldable {
            return Self.line(record)
        }
        let key = Self.key(of: record)
        if record.isOfSeveralClients { return addToTenant(record, key, now) }
        if let flood = floods[key], flood.linesWritten >= Self.linesInFull {
            floods[key]?.add(record, now: now)
            return nil
        }
        guard takeLine(key.category, now) else { return addToTenant(record, key, now) }
        // Node events are not tracked as floods: they are rare, and the order of their lines
        // matters.
        if record.event.kind.row.group != .node, floods.count < Self.floodsMax {
            floods[key, default: Flood(lastSeen: now)].linesWritten += 1
            floods[key]?.lastSeen = now
        }
        return Self.line(record)
    }

    /// Returns the summaries that are due. Call about once per second.
    package mutating func takeDue(now: Instant) -> [Line] {
        var lines: [Line] = []
        for (key, flood) in floods {
            guard flood.pending != nil else {
                if now - flood.lastSeen >= Self.quietTime { floods[key] = nil }
                continue
            }
            if now >= flood.dueAt, let line = takeSummary(key, now) { lines.append(line) }
        }
        return lines.sorted { $0.text < $1.text }
    }

    /// Returns all pending summaries. Called at shutdown.
    package mutating func takeAll() -> [Line] {
        defer { floods = [:] }
        return floods.values.compactMap(\.pending).map(Self.line).sorted { $0.text < $1.text }
    }

    private mutating func takeSummary(_ key: Key, _ now: Instant) -> Line? {
        guard var flood = floods[key], let sum = flood.pending else { return nil }
        flood.pending = nil
        flood.interval = min(flood.interval * 2, Self.intervalMax)
        floods[key] = flood
        guard key.source == nil || takeLine(key.category, now) else {
            return addToTenant(sum, key, now)
        }
        return Self.line(sum)
    }

    private mutating func takeLine(_ category: Category, _ now: Instant) -> Bool {
        buckets[category, default: TokenBucket()]
            .take(1, TokenRate(perSecond: Self.linesPerSecond), now: now)
    }

    /// Adds a record to its tenant's summary, or to the summary of all tenants if the table is
    /// full.
    private mutating func addToTenant(_ record: EventRecord, _ own: Key, _ now: Instant) -> Line? {
        var key = Key(category: own.category, tenant: own.tenant, source: nil)
        var record = record
        if floods[key] == nil, floods.count >= 2 * Self.floodsMax {
            key.tenant = ""
            record.tenant = ""
        }
        record.isOfSeveralClients = true
        floods[key, default: Flood(lastSeen: now)].add(record, now: now)
        return nil
    }

    private static func key(of record: EventRecord) -> Key {
        var client = record.subject?.clientID ?? ""
        // Without a client ID, identify the source by its address. The port is left out because it
        // changes with every connection.
        if client.isEmpty, let peer = record.subject?.peer {
            client = String(peer[..<(peer.lastIndex(of: ":") ?? peer.endIndex)])
        }
        return Key(
            category: Category(
                kind: record.event.kind, name: record.cause?.eventName,
                reason: record.drop?.reason),
            tenant: record.tenant, source: ExactName(client + "\0" + (record.cause?.text ?? "")))
    }

    private static func line(_ record: EventRecord) -> Line {
        var shown = record
        var note = ""
        if record.count > 1, record.drop == nil {
            let origin = record.isOfSeveralClients ? ", from several clients" : ""
            note = " (and \(record.count - 1) more like it before\(origin))"
        } else if record.count > 1, record.isOfSeveralClients {
            shown.subject = nil
            note = " (sum over several clients)"
        }
        return Line(level: record.level, text: shown.logLine + note, record: shown)
    }
}
