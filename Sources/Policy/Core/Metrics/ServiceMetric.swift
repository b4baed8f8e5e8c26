/// Describes a metric that a service counts itself, outside the loops. The service declares it as a
/// constant and passes it to `ServiceMetricRegistry.register`.
package struct ServiceMetric: Equatable, Sendable {
    /// The Prometheus metric type.
    package enum Kind: Sendable {
        case counter, gauge
    }

    /// A position in the metrics that nodes exchange. A metric that has one is also part of the
    /// cluster's totals. Other releases interpret these positions, so a slot never changes its
    /// meaning, and a new one needs a new `MetricID`.
    package enum Slot: CaseIterable, Sendable {
        case first, second, third, fourth
    }

    /// The name without the `apus_` prefix. The name of a counter ends in `_total`.
    package let name: String
    package let kind: Kind
    /// The names of the labels.
    package let labels: [String]
    /// One line for `/metrics` and Docs/Reference/METRICS.md.
    package let help: String
    /// Nil if the metric appears only in `/metrics` of its own node.
    package let slot: Slot?

    package init(
        _ name: String, _ kind: Kind, labels: [String] = [], slot: Slot? = nil, help: String
    ) {
        self.name = name
        self.kind = kind
        self.labels = labels
        self.slot = slot
        self.help = help
    }

    /// Why the metric cannot be published, or nil if it can.
    var problem: String? {
        guard ([name] + labels).allSatisfy(Self.isValidName) else {
            return "its name and labels must have 1 to 64 lowercase letters, digits and '_', and "
                + "begin with a letter"
        }
        guard labels.count <= 8, Set(labels).count == labels.count else {
            return "it may have at most 8 labels, all different"
        }
        guard name.hasSuffix("_total") == (kind == .counter) else {
            return "the names of counters, and no others, must end in _total"
        }
        guard (1...256).contains(help.utf8.count), help.escapedForLog == help else {
            return "its help must be one line of 1 to 256 bytes, without a backslash"
        }
        return slot == nil || labels.isEmpty ? nil : "it cannot have both a slot and labels"
    }

    private static func isValidName(_ name: String) -> Bool {
        let letters = UInt8(ascii: "a")...UInt8(ascii: "z")
        let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
        guard let first = name.utf8.first, letters.contains(first), name.utf8.count <= 64 else {
            return false
        }
        return name.utf8.allSatisfy {
            letters.contains($0) || digits.contains($0) || $0 == UInt8(ascii: "_")
        }
    }
}

/// Why a metric was not registered.
package struct ServiceMetricError: Error, Equatable, CustomStringConvertible {
    package let description: String

    init(_ metric: ServiceMetric, _ problem: String) {
        description = "cannot register the metric \(metric.name.excerpt): \(problem)"
    }
}
