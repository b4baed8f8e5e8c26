import Base
import MQTT
import Policy

/// Names a survey of the traffic by topic, which a worker counts between two requests.
///
/// ```
///   id u64 | optional tenant | counter u8 | group bytes16
/// ```
package struct TopicQuery: Equatable, Sendable, WireRecord {
    /// A request of the API must end within `AdminLimits.requestTime`.
    package static let seconds = 1...10
    /// A survey that has not been finished by then is removed.
    package static let lifetime = Duration.seconds(20)

    private var id: UInt64
    /// Nil for all tenants.
    package private(set) var tenant: TenantName?
    /// The topics with the most of it keep their cells.
    package private(set) var counter: Traffic.Counter
    /// A filter in which `+` and `#` merge levels, and `*` keeps one. Empty to merge nothing.
    package private(set) var group: [UInt8] = []

    package init(id: UInt64, tenant: TenantName?, counter: Traffic.Counter) {
        self.id = id
        self.tenant = tenant
        self.counter = counter
    }

    /// Returns false if the pattern is not valid.
    package mutating func merge(by pattern: [UInt8]) -> Bool {
        guard pattern.count <= DiagnosticLimits.nameBytes, TopicFilter.isValid(pattern) else {
            return false
        }
        group = pattern
        return true
    }

    package static var blank: Self { Self(id: 0, tenant: nil, counter: .messagesIn) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&id)
        wire.field(&tenant)
        wire.field(&counter)
        wire.bytes16(&group)
    }
}

/// What one worker has counted for a `TopicQuery`.
package struct TopicPage: Equatable, Sendable, WireRecord {
    /// A topic, or the topics that the group has merged.
    package struct Row: Equatable, Sendable, WireRecord {
        package private(set) var tenant, topic: String
        package var traffic = Traffic()

        package init(tenant: String, topic: String) {
            self.tenant = tenant
            self.topic = topic
        }

        package static var blank: Self { Self(tenant: "", topic: "") }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&tenant)
            wire.field(&topic)
            wire.field(&traffic)
        }
    }

    package private(set) var rows: [Row]
    /// Of all topics, with or without a row.
    package private(set) var total: Traffic
    /// No row lacks more than this of the query's counter.
    package private(set) var error: UInt64
    package private(set) var milliseconds: UInt64

    package init(rows: [Row], total: Traffic, error: UInt64, milliseconds: UInt64) {
        self.rows = rows
        self.total = total
        self.error = error
        self.milliseconds = milliseconds
    }

    package static var blank: Self { Self(rows: [], total: Traffic(), error: 0, milliseconds: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&rows)
        wire.field(&total)
        wire.field(&error)
        wire.field(&milliseconds)
    }
}
