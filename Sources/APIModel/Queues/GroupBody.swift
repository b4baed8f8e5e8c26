import Inbox
import NodeAPI
import Policy
import Queues

/// A shared group with its backlog.
package struct GroupBody: ResponseBody {
    package let name, group, filter: String
    package let ordered: Bool
    /// Nil unless the group is declared.
    package let strategy: String?
    package let members, onlineMembers, queuedMessages, queuedBytes, inFlight: Int

    package init(_ summary: GroupSummary, among declared: [StoredGroup]) {
        strategy =
            declared.first { $0.subscription.utf8.elementsEqual(summary.name) }?.strategy
            .description
        let parts = summary.name.split(
            separator: UInt8(ascii: "/"), maxSplits: 2, omittingEmptySubsequences: false
        ).map { Array($0).text }
        name = summary.name.text
        ordered = parts.first == "$oshare"
        group = parts.dropFirst().first ?? ""
        filter = parts.last ?? ""
        members = Int(summary.members)
        onlineMembers = Int(summary.onlineMembers)
        queuedMessages = Int(summary.queuedMessages)
        queuedBytes = Int(clamping: summary.queuedBytes)
        inFlight = Int(summary.leasedMessages)
    }
}

/// The declaration of a shared group, as it is stored.
package struct DeclaredGroupBody: ResponseBody {
    /// The queue of a declared group.
    package struct Status: ResponseBody {
        package let queuedMessages, deadLetters: Int
        package let blockedBy: Blocker?
    }

    /// The message that holds a group up.
    package struct Blocker: ResponseBody {
        package let code, topic, text: String
        package let sequence: UInt64
        package let deliveries: Int
        package let member: String?
    }

    package let name, tenant, subscription: String
    package let revision: UInt64
    package let definition: GroupDefinitionBody
    package let status: Status?

    package init(_ record: StoredGroup, _ revision: UInt64, status: GroupStatus? = nil) {
        name = record.name
        tenant = record.tenant.text
        subscription = record.subscription
        self.revision = revision
        definition = GroupDefinitionBody(record)
        let blocker = status?.blocker.map {
            Blocker(
                code: $0.kind.rawValue, topic: $0.topic.text, text: $0.sentence,
                sequence: $0.sequence, deliveries: $0.deliveries, member: $0.member)
        }
        self.status = status.map {
            Status(queuedMessages: $0.messages, deadLetters: $0.deadLetters, blockedBy: blocker)
        }
    }
}

/// What an operator declares about a group. `StoredGroup` parses it.
package struct GroupDefinitionBody: ResponseBody {
    package let filter: String
    package let strategy, maxAge, queueBytes, ackTimeout: String?
    package let keepWithoutMembers: Bool?
    package let maxDeliveries: Int?

    package init(_ record: StoredGroup) {
        func text(_ time: Duration) -> String? { time == .zero ? nil : Units.text(duration: time) }
        filter = record.filter
        strategy = record.strategy.description
        keepWithoutMembers = record.keepsWithoutMembers
        maxAge = text(record.age)
        queueBytes = record.queueBytes.nonZero.map { Units.text(bytes: $0) }
        maxDeliveries = Int(record.deliveriesMax).nonZero
        ackTimeout = text(record.acknowledgementTimeout)
    }
}
