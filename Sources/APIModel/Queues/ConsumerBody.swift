import Queues

/// A group, sink, stream reader or session with its backlog.
package struct ConsumerBody: ResponseBody {
    /// Why a consumer makes no progress.
    package struct Blocker: ResponseBody {
        package let code, text: String
        package let sequence: UInt64?
        package let member: String?
    }

    package let kind, tenant, name: String
    package let group, stream, filter: String?
    package let backlog, backlogBytes, lag, oldestAgeSeconds, deadLetters, retentionPercent: Int?
    package let rate: Double?
    package let blockedBy: Blocker?

    package init(_ consumer: Consumer) {
        kind = consumer.id.kind.rawValue
        tenant = consumer.tenantText
        name = consumer.id.name
        group = consumer.declaredName
        stream = consumer.id.stream
        filter = consumer.id.filter
        backlog = consumer.backlog
        backlogBytes = consumer.backlogBytes
        lag = consumer.lag
        oldestAgeSeconds = consumer.oldestAgeSeconds
        deadLetters = consumer.deadLetters
        retentionPercent = consumer.retentionPercent
        rate = consumer.rate
        blockedBy = consumer.blocker.map {
            Blocker(code: $0.code.rawValue, text: $0.text, sequence: $0.sequence, member: $0.member)
        }
    }
}

/// The consumers with the largest backlogs.
package struct ConsumerListBody: ResponseBody {
    package let items: [ConsumerBody]
    package let truncated: Bool
    package let warnings: [String]

    package init(_ list: ConsumerList) {
        items = list.consumers.map(ConsumerBody.init)
        truncated = list.isTruncated
        warnings = list.warnings
    }
}
