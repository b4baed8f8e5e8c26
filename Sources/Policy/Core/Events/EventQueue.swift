import Base

/// Collects the events of one event loop. Every event is counted, but a record is built only if a
/// sink wants it. The records of one turn are passed to the sinks as a batch.
///
/// Owned by one loop. At most `limit` records are buffered between two flushes. Further records are
/// counted in `overflowed` and discarded. After `foldRepeats`, a flood of events within one turn is
/// instead aggregated into a few records, which is cheap and loses no counts.
@usableFromInline
package struct EventQueue: ~Copyable {
    /// The maximum number of records buffered between two flushes.
    package static let limit = 4_096
    /// Folding thresholds, in records of one kind per turn. From `unfoldedMax` on, a client's
    /// repeated events are folded into one record. From `namedMax` on, the events of all further
    /// clients share one record.
    static let unfoldedMax = 3
    static let namedMax = 32

    /// Identifies events that may share a record. `client` is 0 for the record that all further
    /// clients share.
    private struct FoldKey: Hashable {
        var kind: EventKind
        var reason: DropReason?
        var tenant: Int32
        var client: UInt64
    }

    /// The counters of this loop.
    @usableFromInline package var metrics = EventMetrics()
    /// The event kinds that at least one sink wants.
    @usableFromInline var wanted: EventMask
    @usableFromInline var perMessage: EventMask
    private var waiting: [EventRecord] = []
    /// The total number of records discarded because the queue was full.
    package private(set) var overflowed = 0
    private var isFolding = false
    private var keepsRoutine = true
    /// The index in `waiting` of each record that events can be folded into. `builtCounts` is the
    /// number of records built of each kind. A flush resets both.
    private var foldTargets: [FoldKey: Int] = [:]
    private var builtCounts: [EventKind: Int] = [:]

    package init(wanted: EventMask) {
        self.wanted = wanted
        perMessage = EventMask()
        for row in EventTable.rows where row.isPerMessage { perMessage.insert(row.kind) }
    }

    /// Updates the event kinds that the sinks want, after a reload.
    package mutating func listen(for wanted: EventMask) { self.wanted = wanted }

    /// Enables folding, for sinks that need only totals. `keepsRoutine` is true if the sinks also
    /// want routine records.
    package mutating func foldRepeats(keepsRoutine: Bool) {
        isFolding = true
        self.keepsRoutine = keepsRoutine
    }

    /// True if the event would reach a sink. Per-message kinds need the tenant's debug mode.
    @inlinable
    package func isWanted(_ kind: EventKind, debugMode: Bool) -> Bool {
        wanted.contains(kind) && (debugMode || !perMessage.contains(kind))
    }

    /// Counts an event, and calls `record` only if a sink wants the kind. `client` identifies the
    /// client for folding, or is 0 if the client is unknown.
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

    /// Buffers the record of an event that has already been counted.
    @usableFromInline
    package mutating func append(_ record: EventRecord) {
        guard waiting.count < Self.limit else {
            overflowed += 1
            return
        }
        waiting.append(record)
    }

    package var isEmpty: Bool { waiting.isEmpty }

    /// Removes and returns the records buffered since the last flush. The loop passes them to every
    /// sink at the end of its turn.
    package mutating func flush() -> [EventRecord] {
        defer { waiting.removeAll(keepingCapacity: waiting.capacity <= 256) }
        foldTargets.removeAll(keepingCapacity: foldTargets.capacity <= 256)
        builtCounts.removeAll(keepingCapacity: true)
        return waiting
    }
}
