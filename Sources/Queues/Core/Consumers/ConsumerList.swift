import Policy

/// Which consumers a list has.
package struct ConsumerSelection: Sendable {
    /// Nil for all tenants.
    package var tenant: TenantName?
    /// A consumer's name, or that of a declared group. Needs a tenant.
    package var name: String?
    /// Selects the readers of one stream.
    package var stream: String?
    /// The most consumers of each kind.
    package var limit: Int

    package init(tenant: TenantName?, limit: Int) {
        self.tenant = tenant
        self.limit = limit
    }

    package var scope: StoredConfiguration.Scope { tenant.map { .only($0) } ?? .all }
}

/// Consumers, and what is missing from them.
package struct ConsumerList: Sendable {
    package var consumers: [Consumer]
    /// Sentences that say why consumers may be missing.
    package var warnings: [String] = []
    /// Whether consumers were left out because of the limit.
    package var isTruncated = false

    package init(_ consumers: [Consumer] = []) { self.consumers = consumers }

    package mutating func add(_ other: ConsumerList) {
        consumers += other.consumers
        for warning in other.warnings where !warnings.contains(warning) { warnings.append(warning) }
        isTruncated = isTruncated || other.isTruncated
    }

    /// Sorts the consumers, and keeps the first `limit` of each kind.
    package mutating func trim(to limit: Int) {
        var counts: [Consumer.Kind: Int] = [:]
        let kept = consumers.sorted { $0.precedes($1) }.filter { consumer in
            counts[consumer.id.kind, default: 0] += 1
            return counts[consumer.id.kind, default: 0] <= limit
        }
        isTruncated = isTruncated || kept.count < consumers.count
        consumers = kept
    }

    /// Whether a second reading would give any rate.
    package var needsRates: Bool { consumers.contains { $0.progress != nil } }

    package mutating func measure(until later: [Consumer]) {
        var readings: [Consumer.ID: Consumer.Progress] = [:]
        for consumer in later { readings[consumer.id] = consumer.progress }
        for index in consumers.indices {
            let reading = readings[consumers[index].id]
            consumers[index].measure(until: reading)
        }
    }
}
