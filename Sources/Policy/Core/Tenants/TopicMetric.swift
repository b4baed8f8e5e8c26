import Base
import MQTT

/// One entry of the setting `TopicMetrics`: `meter=cp/+/telemetry`.
package struct TopicMetric: Equatable, Sendable {
    /// Each is four series in Prometheus.
    static let countMax = 100

    package let name: String
    package let filter: [UInt8]

    /// Returns nil if an entry is not valid, or a name is repeated. Commas separate the entries.
    package static func list(_ text: String) -> [TopicMetric]? {
        let entries = text.split(separator: ",")
        let list = entries.compactMap(TopicMetric.init)
        let isValid = Set(list.map(\.name)).count == entries.count && list.count <= countMax
        return isValid ? list : nil
    }

    private init?(_ entry: Substring) {
        guard let (head, tail) = String(entry).cut(at: "=") else { return nil }
        name = head.trimmed
        filter = Array(tail.trimmed.utf8)
        // Names have the syntax of tenant names.
        guard TenantName(name) != nil, TopicFilter.isValid(filter),
            TopicPrefix(of: filter)?.isShared != true
        else { return nil }
    }
}
