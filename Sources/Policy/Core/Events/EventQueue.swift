import Base

/// Where a loop reports what happens: counts always, builds the event only if a sink wants it,
/// and hands the turn's events to the sinks together.
///
/// Owned by one loop. At most `limit` events wait between two flushes; more are counted as
/// `overflowed` and not delivered. After `foldRepeats`, a flood within one turn is instead added to
/// the counts of a few records, so it is cheap and no count is lost.
@usableFromInline
package struct EventQueue: ~Copyable {
    /// Events kept between two flushes.
    package static let limit = 4_096
    /// While folding: records of one kind per turn before a client's repeats are folded, and
    /// before the events of all further clients are.
    static let unfoldedMax = 3
    static let namedMax = 32

    /// Events that may share a record. `client` is 0 for the record of all further clients.
    private struct FoldKey: Hashable {
        var kind: EventKind
        var reason: DropReason?
        var tenant: Int32
        var client: UInt64
    }

    /// Counters of this loop.
    @usableFromInline package var metrics = EventMetrics()
    /// What any sink wants.
    @usableFromInline var wanted: EventMask
    @usableFromInline var perMessage: EventMask
    private var waiting: [EventRecord] = []
    /// Events that found the queue full since the start.
    package private(set) var overflowed = 0
    private var isFolding = false
    private var keepsRoutine = true
    /// Positions in `waiting`, and records built of each kind, since the last flush.
    private var foldTargets: [FoldKey: Int] = [:]
    private var builtCounts: [EventKind: Int] = [:]

    package init(wanted: EventMask) {
        self.wanted = wanted
        perMessage = EventMask()
        for row in EventTable.rows where row.isPerMessage { perMessage.insert(row.kind) }
    }

    /// Changes what sinks want, after a reload.
    package mutating func listen(for wanted: EventMask) { self.wanted = wanted }

    /// For sinks that need totals only. `keepsRoutine`: they want routine records too.
    package mutating func foldRepeats(keepsRoutine: Bool) {
        isFolding = true
        self.keepsRoutine = keepsRoutine
    }

    /// True if the event would reach a sink. Per-message kinds need the tenant's debug mode.
    @inlinable
    package func isWanted(_ kind: EventKind, debugMode: Bool) -> Bool {
        wanted.contains(kind) && (debugMode || !perMessage.contains(kind))
    }

    /// Counts, and calls `record` only if a sink wants the kind. `client` identifies the client
    /// for folding; 0 if it is not known.
    @inlinable
    package mutating func report(
        _ kind: EventKind, _ tenant: TenantSlot, debugMode: Bool = false, client: UInt64 = 0,
        isRoutine: Bool = false, _ record: () -> EventRecord
    ) {
        metrics.count(kind, tenant)
        guard isWanted(kind, debugMode: debugMode) else { return }
        add(kind, nil, tenant, client, isRoutine, record)
    }

    /// Counts and reports dropped messages. Every drop goes through this function.
    package mutating func drop(
        _ reason: DropReason, kind: EventKind, _ tenant: TenantSlot, count: Int = 1,
        client: UInt64 = 0, isRoutine: Bool = false, _ record: () -> EventRecord
    ) {
        metrics.count(reason, tenant, by: count)
        metrics.count(kind, tenant)
        guard isWanted(kind, debugMode: false) else { return }
        add(kind, EventRecord.Drop(reason: reason, count: count), tenant, client, isRoutine, record)
    }

    @usableFromInline
    mutating func add(
        _ kind: EventKind, _ drop: EventRecord.Drop?, _ tenant: TenantSlot, _ client: UInt64,
        _ isRoutine: Bool, _ build: () -> EventRecord
    ) {
        guard keepsRoutine || !isRoutine else { return }
        var isOfSeveralClients = false
        if isFolding, kind.row.group != .node {
            let built = builtCounts[kind, default: 0]
            var key = FoldKey(
                kind: kind, reason: drop?.reason, tenant: tenant.index, client: client)
            if built >= Self.namedMax, foldTargets[key] == nil { key.client = 0 }
            isOfSeveralClients = key.client == 0 && built >= Self.namedMax
            if built >= Self.unfoldedMax, let target = foldTargets[key] {
                return waiting[target].fold(events: 1, dropped: drop?.count ?? 0)
            }
            builtCounts[kind] = built + 1
            if key.client != 0 || isOfSeveralClients, waiting.count < Self.limit {
                foldTargets[key] = waiting.count
            }
        }
        var record = build()
        record.drop = drop
        record.isRoutine = isRoutine
        record.isOfSeveralClients = isOfSeveralClients
        append(record)
    }

    /// Takes an event that was counted before.
    @usableFromInline
    package mutating func append(_ record: EventRecord) {
        guard waiting.count < Self.limit else {
            overflowed += 1
            return
        }
        waiting.append(record)
    }

    package var isEmpty: Bool { waiting.isEmpty }

    /// The events since the last flush; the loop hands them to every sink at the end of its turn.
    package mutating func flush() -> [EventRecord] {
        defer { waiting.removeAll(keepingCapacity: waiting.capacity <= 256) }
        foldTargets.removeAll(keepingCapacity: foldTargets.capacity <= 256)
        builtCounts.removeAll(keepingCapacity: true)
        return waiting
    }
}
