import Base
import Policy

/// Computes the $SYS topics, named as in mosquitto. Takes the metrics of all loops and returns the
/// values that have changed since they were last published.
///
/// One per node, used by one thread at a time. Pure: the time is passed as an argument.
package struct SysTopicMachine {
    /// A $SYS topic and its value.
    package struct Value: Equatable, Sendable {
        package var topic: String
        package var text: String
    }

    /// The counters whose moving averages are published as load topics, each with its name in the
    /// topic.
    private static let loads: [(name: String, total: @Sendable (Totals) -> UInt64)] = [
        ("messages/received", { $0[.packetsIn] }),
        ("messages/sent", { $0.messagesSent }),
        ("publish/received", { $0[.publishesIn] }),
        ("publish/sent", { $0[.publishesOut] }),
        ("publish/dropped", { $0.dropped }),
        ("bytes/received", { $0[.bytesIn] }),
        ("bytes/sent", { $0[.bytesOut] }),
        ("sockets", { $0[.connectionsAccepted] }),
        ("connections", { $0.connects }),
    ]
    private static let minutes = [1, 5, 15]

    private let version: String
    private let startedAt: Instant
    /// The node's ID, if it is in a cluster. It is part of the topic names, because each node
    /// publishes its own metrics into a topic space that all nodes share.
    private let node: NodeID?
    private let root: String
    private var published: [String: String] = [:]
    private var connectedMax: UInt64 = 0
    private var averages: [RateAverage]
    private var previous: (totals: Totals, at: Instant)?

    package init(version: String, startedAt: Instant, node: NodeID? = nil) {
        self.version = version
        self.startedAt = startedAt
        self.node = node
        root = node.map { "$SYS/broker/nodes/\($0.rawValue)/" } ?? "$SYS/broker/"
        averages = Self.loads.flatMap { _ in Self.minutes.map { RateAverage(minutes: $0) } }
    }

    /// Takes the current metrics and returns the values to publish now.
    package mutating func receive(_ snapshot: [MetricsSnapshot], now: Instant) -> [Value] {
        let totals = Totals(snapshot)
        connectedMax = max(connectedMax, totals[.sessionsLive])
        var values = clientValues(totals) + messageValues(totals)
        values.append(("version", "apus version \(version)"))
        values.append(("uptime", "\((now - startedAt).nanoseconds / 1_000_000_000) seconds"))
        values += loadValues(totals, now)
        previous = (totals, now)
        var changed = node != nil && published.isEmpty ? Self.cleared(values.map(\.0)) : []
        for (topic, text) in values where published[topic] != text {
            published[topic] = text
            changed.append(Value(topic: root + topic, text: text))
        }
        return changed
    }

    /// Records that a value could not be published, so that it is published next time even if it
    /// has not changed.
    package mutating func forget(_ value: Value) {
        guard value.topic.hasPrefix(root) else { return }
        published[String(value.topic.dropFirst(root.count))] = ""
    }

    /// Empty messages that clear the topics of a standalone node or an older release. Their
    /// retained values would otherwise stay forever.
    private static func cleared(_ topics: [String]) -> [Value] {
        (topics + ["clients/disconnected", "clients/inactive", "clients/total"]).map {
            Value(topic: "$SYS/broker/" + $0, text: "")
        }
    }

    private func clientValues(_ totals: Totals) -> [(String, String)] {
        let connected = totals[.sessionsLive]
        let values = [
            ("clients/connected", "\(connected)"), ("clients/active", "\(connected)"),
            ("clients/maximum", "\(connectedMax)"),
        ]
        // Omit the offline counts in a cluster: persistent sessions are counted wherever they are
        // connected, but connected sessions only on this node.
        guard node == nil else { return values }
        let stored = totals[.storedSessions]
        let away = stored - min(stored, totals[.storedSessionsAttached])
        return values + [
            ("clients/disconnected", "\(away)"), ("clients/inactive", "\(away)"),
            ("clients/total", "\(connected + away)"),
        ]
    }

    /// As in mosquitto, the stored message count includes retained and queued messages. The stored
    /// byte count here includes only queued messages.
    private func messageValues(_ totals: Totals) -> [(String, String)] {
        let stored = totals[.retainedTopics] + totals[.storedMessages]
        return [
            ("messages/received", "\(totals[.packetsIn])"),
            ("messages/sent", "\(totals.messagesSent)"),
            ("publish/messages/received", "\(totals[.publishesIn])"),
            ("publish/messages/sent", "\(totals[.publishesOut])"),
            ("publish/messages/dropped", "\(totals.dropped)"),
            ("publish/bytes/sent", "\(totals[.publishBytesOut])"),
            ("bytes/received", "\(totals[.bytesIn])"), ("bytes/sent", "\(totals[.bytesOut])"),
            (
                "subscriptions/count",
                "\(totals[.subscriptions] + totals[.storedSubscriptions])"
            ),
            ("retained messages/count", "\(totals[.retainedTopics])"),
            ("messages/stored", "\(stored)"), ("store/messages/count", "\(stored)"),
            ("store/messages/bytes", "\(totals[.storedMessageBytes])"),
        ]
    }

    /// Events per minute, averaged over 1, 5 and 15 minutes.
    private mutating func loadValues(_ totals: Totals, _ now: Instant) -> [(String, String)] {
        var values: [(String, String)] = []
        for (index, load) in Self.loads.enumerated() {
            for (position, minutes) in Self.minutes.enumerated() {
                let cell = index * Self.minutes.count + position
                if let previous {
                    let before = load.total(previous.totals)
                    let total = load.total(totals)
                    averages[cell].add(total - min(total, before), over: now - previous.at)
                }
                values.append(("load/\(load.name)/\(minutes)min", averages[cell].text))
            }
        }
        return values
    }

    /// The metrics summed over all loops.
    private struct Totals {
        private var values = [UInt64](repeating: 0, count: MetricID.allCases.count)
        var dropped: UInt64 = 0
        var connects: UInt64 = 0

        init(_ snapshot: [MetricsSnapshot]) {
            for reported in snapshot {
                for metric in MetricID.allCases {
                    values[Int(metric.rawValue)] &+= reported[metric]
                }
                for tenant in reported.tenants {
                    for count in tenant.drops.values { dropped &+= count }
                    connects &+= tenant.events[EventKind.clientConnected.rawValue] ?? 0
                }
            }
        }

        subscript(metric: MetricID) -> UInt64 { values[Int(metric.rawValue)] }

        var messagesSent: UInt64 { self[.packetsOut] &+ self[.publishesOut] }
    }
}

/// An exponential moving average of a rate per minute. A sample's weight decays to about a third
/// after one time constant.
///
/// `average += (rate - average) * (1 - e^(-time / constant))`, as in mosquitto's load topics.
struct RateAverage {
    private let minutes: Double
    private(set) var perMinute = 0.0

    init(minutes: Int) { self.minutes = Double(minutes) }

    mutating func add(_ count: UInt64, over span: Duration) {
        let passed = Double(span.nanoseconds) / 60e9
        guard passed > 0 else { return }
        perMinute += (Double(count) / passed - perMinute) * (1 - Self.decay(passed / minutes))
    }

    /// e to the power of -x, for x >= 0. Computed by a short series and repeated squaring, because
    /// no math library is available at this layer.
    private static func decay(_ x: Double) -> Double {
        if x > 40 { return 0 }
        let part = x / 1_024
        var value = 1 - part + part * part / 2 - part * part * part / 6
        for _ in 0..<10 { value *= value }
        return value
    }

    /// The rate with two decimal places.
    var text: String {
        let hundredths = UInt64(max(0, min(perMinute * 100, 9e17)).rounded())
        let rest = hundredths % 100
        return "\(hundredths / 100).\(rest < 10 ? "0" : "")\(rest)"
    }
}
