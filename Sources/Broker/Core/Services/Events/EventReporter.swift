import Base
import Policy

/// Counts a worker's events and dropped messages, and collects event records for the sinks.
///
/// Owned by one worker. An event is always counted, but its record is built only if a sink wants
/// it. A closure that builds a record must not use the reporter. Bounded by `EventQueue.limit`.
package struct EventReporter: ~Copyable {
    private var queue: EventQueue
    /// This turn's events for MQTT topics and webhooks.
    var platform = PlatformEventQueue()
    var history = DropHistory()
    var refusals = RefusalHistory()
    var usage: UsagePeriods
    var lastSeen = LastSeenTable()
    var recentClients = RecentClients()
    /// Nil unless a trace is running.
    var tracer: Tracer?
    /// Sessions whose queues have dropped messages in this turn. Each is listed once.
    private var overflowing: [SessionRef] = []

    init(wanted: EventMask, startedAt: WallTime) {
        queue = EventQueue(wanted: wanted)
        usage = UsagePeriods(workerStart: startedAt)
    }

    // MARK: Reporting

    /// Counts an event without building a record.
    @inline(__always)
    mutating func count(_ kind: EventKind, _ tenant: TenantSlot, by count: Int = 1) {
        queue.metrics.count(kind, tenant, by: count)
    }

    /// Builds the record of an event that `count` has counted already.
    mutating func describe(_ kind: EventKind, debugMode: Bool, _ build: () -> EventRecord) {
        if queue.isWanted(kind, debugMode: debugMode) { queue.append(build()) }
    }

    /// `client` lets the log combine repeats of one client; pass 0 if the client is not known.
    @inline(__always)
    mutating func report(
        _ kind: EventKind, _ tenant: TenantSlot, debugMode: Bool = false, client: UInt64 = 0,
        isRoutine: Bool = false, _ build: () -> EventRecord
    ) {
        queue.report(
            kind, tenant, debugMode: debugMode, client: client, isRoutine: isRoutine, build)
    }

    /// The tenants whose operators were told of `ExtendedTopics`. Bounded by the tenant slots.
    private var toldOfExtendedTopics: Set<TenantSlot> = []

    mutating func isFirstExtendedTopic(of tenant: TenantSlot) -> Bool {
        toldOfExtendedTopics.insert(tenant).inserted
    }

    /// Reports an event of the whole node.
    mutating func report(_ nodeEvent: NodeEvent, at time: WallTime) {
        let event = Event.node(nodeEvent)
        queue.report(event.kind, TenantSlot(0)) {
            EventRecord(milliseconds: time.milliseconds, tenant: "", subject: nil, event: event)
        }
    }

    /// Counts `count` dropped messages by tenant and reason, and reports them as one event.
    @inline(__always)
    mutating func drop(
        _ reason: DropReason, kind: EventKind, _ tenant: TenantSlot, count: Int = 1,
        client: UInt64 = 0, isRoutine: Bool = false, _ build: () -> EventRecord
    ) {
        queue.drop(
            reason, kind: kind, tenant, count: count, client: client, isRoutine: isRoutine, build)
        history.add(reason, kind: kind, tenant, count: count, client: client, build)
        tracer?.dropped(reason, tenant, count: count, build)
    }

    // MARK: Queue overflows

    var hasOverflows: Bool { !overflowing.isEmpty }

    /// Adds one dropped message to the session's total for this turn.
    mutating func recordOverflow(_ session: SessionRef, _ cold: SessionColdState, isOldest: Bool) {
        if cold.overflow.isEmpty { overflowing.append(session) }
        cold.overflow.add(isOldest: isOldest)
    }

    mutating func takeOverflowing() -> [SessionRef] {
        defer { overflowing.removeAll(keepingCapacity: true) }
        return overflowing
    }

    // MARK: Counters

    package func total(_ kind: EventKind, _ tenant: TenantSlot) -> UInt64 {
        queue.metrics.value(kind, tenant)
    }

    package func total(_ reason: DropReason, _ tenant: TenantSlot) -> UInt64 {
        queue.metrics.value(reason, tenant)
    }

    func totals(of tenants: borrowing TenantRegistry) -> EventTotals {
        tenants.totals(of: queue.metrics)
    }

    /// One tenant's counts that are not 0, by the number of their kind or reason.
    func counts(of tenant: TenantSlot) -> (events: [UInt8: UInt64], drops: [UInt8: UInt64]) {
        var events: [UInt8: UInt64] = [:]
        var drops: [UInt8: UInt64] = [:]
        for kind in EventKind.allCases where queue.metrics.value(kind, tenant) > 0 {
            events[kind.rawValue] = queue.metrics.value(kind, tenant)
        }
        for reason in DropReason.allCases where queue.metrics.value(reason, tenant) > 0 {
            drops[reason.rawValue] = queue.metrics.value(reason, tenant)
        }
        return (events, drops)
    }

    /// The number of records that were discarded because the queue was full.
    var discardedCount: Int { queue.overflowed + platform.overflowed }

    // MARK: Handing records to the sinks

    package mutating func listen(for wanted: EventMask) { queue.listen(for: wanted) }

    /// See `EventQueue.foldRepeats`.
    package mutating func foldRepeats(keepsRoutine: Bool) {
        queue.foldRepeats(keepsRoutine: keepsRoutine)
    }

    package var isEmpty: Bool { queue.isEmpty && platform.isEmpty }

    /// Returns this turn's records, each with its cause and the values of the options it names.
    mutating func takeRecords(
        _ limits: NodeLimits, _ tenants: borrowing TenantRegistry, rules: () -> AccessInspector?
    ) -> [EventRecord] {
        var records = queue.flush()
        for (index, record) in records.enumerated() {
            guard
                var cause = record.cause ?? record.drop?.reason.cause ?? record.event.standardCause
            else { continue }
            if cause.blamesRules, let inspector = rules() {
                cause = inspector.namingRuleSets(in: cause, of: record.tenant)
            }
            for (position, option) in cause.options.enumerated() {
                cause.options[position] = Self.withValue(option, record, limits, tenants)
            }
            records[index].cause = cause
        }
        return records
    }

    private static func withValue(
        _ option: String, _ record: EventRecord, _ limits: NodeLimits,
        _ tenants: borrowing TenantRegistry
    ) -> String {
        switch option {
        case "limits.memory": return "\(option)=\(limits.memory)"
        case "limits.memoryHighPercent": return "\(option)=\(limits.memoryHighPercent)"
        case "limits.connections": return "\(option)=\(limits.connections)"
        case "limits.diskReserve": return "\(option)=\(limits.diskReserve)"
        case "limits.bytesBeforeConnect": return "\(option)=\(limits.bytesBeforeConnect)"
        case "limits.loopLag": return "\(option)=\(limits.loopLag.nanoseconds / 1_000_000)ms"
        default: break
        }
        let perListener = "listeners.NAME."
        if option.hasPrefix(perListener), let listener = record.subject?.listener {
            return "listeners.\(listener).\(option.dropFirst(perListener.count))"
        }
        guard let row = SettingTable.row(spelled: option), let tenant = TenantName(record.tenant)
        else { return option }
        return "\(option)=\(row.text(row.read(tenants.settings(for: tenant))))"
    }
}
