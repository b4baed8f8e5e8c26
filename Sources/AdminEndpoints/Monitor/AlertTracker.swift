import Base

/// Remembers what one evaluation of `AlertRules` needs of the earlier ones: since when an alert
/// holds, and when a counter last rose. An alert is identified by its summary.
///
/// Owned by the thread of `NodeMonitor`. Bounded by the number of the node's metrics.
struct AlertTracker {
    private var counters: [String: (value: UInt64, roseAt: Instant)] = [:]
    private var starts: [String: (at: Instant, time: WallTime)] = [:]
    private var raised: [(alert: Alert, delay: Duration)] = []
    var now = Instant(nanoseconds: 0)

    /// The alert is shown once it was raised in every evaluation for `minutes`.
    mutating func raise(_ alert: Alert, if holds: Bool = true, for minutes: Int = 0) {
        if holds { raised.append((alert, .seconds(60 * minutes))) }
    }

    /// The alert is shown if the counter has risen within `minutes`.
    mutating func raise(_ alert: Alert, ifRisen value: UInt64, within minutes: Int = 5) {
        raise(alert, if: hasRisen(alert.summary, to: value, within: minutes))
    }

    /// Records the value of the counter `name`, and returns whether it has risen within `minutes`.
    mutating func hasRisen(_ name: String, to value: UInt64, within minutes: Int) -> Bool {
        if value > counters[name]?.value ?? 0 { counters[name] = (value, now) }
        return counters[name].map { now - $0.roseAt < .seconds(60 * minutes) } ?? false
    }

    /// Ends an evaluation, and returns the alerts to show.
    mutating func finish(at time: WallTime) -> [Alert] {
        let earlier = exchange(&starts, with: [:])
        var (shown, counts) = ([Alert](), [String: Int]())
        for (var alert, delay) in exchange(&raised, with: []) where starts[alert.summary] == nil {
            let start = earlier[alert.summary] ?? (now, time)
            starts[alert.summary] = start
            guard now - start.at >= delay else { continue }
            alert.since = start.time.milliseconds
            let count = (counts[alert.name] ?? 0) + 1
            counts[alert.name] = count
            if count <= MonitorLimits.alertsPerName { shown.append(alert) }
        }
        let omitted = counts.values.reduce(0, +) - shown.count
        let more = Alert("MoreAlerts", "\(omitted) similar alerts are not listed.", "See /metrics.")
        return omitted > 0 ? shown + [more] : shown
    }
}
