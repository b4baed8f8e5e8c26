import Inbox
import Testing

@Suite("The admission of a message to a queue")
struct QueueAdmissionTests {
    enum Expected: Equatable {
        case store
        case displace(messages: UInt64, bytes: UInt64)
        case refuse(InsertOutcome)
    }

    /// How a row differs from a QoS 1 message for an offline subscriber, which no publisher awaits.
    enum Condition {
        case qos0, dropsOldestQoS0, sparesOthers, connected, awaited, held, noTerms, neverUsed
        case mayHideExpired, defaultLength, defaultSize, ownLimits, unlimited
        case smallBudget, atLimit, beyondLimit
    }

    /// The queue's limits are 10 messages and 1,000 bytes.
    struct Row: CustomTestStringConvertible {
        let policy: QueuePolicy
        let messages, bytes: UInt64
        let size: UInt32
        let conditions: Set<Condition>
        let expected: Expected

        init(
            _ policy: QueuePolicy, _ messages: UInt64, _ bytes: UInt64, _ size: UInt32,
            _ conditions: Set<Condition>, _ expected: Expected
        ) {
            (self.policy, self.messages, self.bytes, self.size) = (policy, messages, bytes, size)
            (self.conditions, self.expected) = (conditions, expected)
        }

        var testDescription: String {
            "\(policy): \(size) bytes after \(messages) messages of \(bytes), \(conditions)"
        }
    }

    static let long = Expected.refuse(.droppedFullMessages)
    static let large = Expected.refuse(.droppedFullBytes)
    static let overBudget = Expected.refuse(.droppedOverBudget)
    static let displace = Expected.displace(messages: 10, bytes: 1_000)
    static let lastMessage = 9 + InboxLimits.headroomMessages
    static let lastByte = 999 + InboxLimits.headroomBytes
    static let freeOffline = InboxLimits.budgetFreeBytesOffline
    static let freeConnected = InboxLimits.budgetFreeBytesConnected

    static let rows: [Row] = [
        // The limits.
        Row(.dropNewest, 9, 900, 100, [], .store),
        Row(.dropNewest, 10, 900, 1, [], long),
        Row(.dropNewest, 9, 900, 101, [], large),
        Row(.dropNewest, 10, 900, 101, [], long),
        Row(.dropNewest, 1 << 30, 1 << 40, 1, [.unlimited], .store),
        Row(.dropNewest, 10, 900, 1, [.noTerms], long),
        Row(.reject, 0, 0, 1_000, [.neverUsed], .store),
        Row(.reject, 0, 0, 1_001, [.neverUsed], large),
        // The policies.
        Row(.disconnect, 10, 0, 1, [], long),
        Row(.backpressure, 10, 0, 1, [], long),
        Row(.reject, 10, 0, 1, [], .refuse(.rejected)),
        Row(.dropOldest, 10, 0, 1, [], displace),
        Row(.dropOldest, 1, 1, 1_000, [], displace),
        Row(.dropOldest, 1, 1, 1_001, [], large),
        Row(.dropOldest, 10, 0, 1, [.sparesOthers], long),
        // QoS 0 has a count and a policy of its own.
        Row(.dropOldest, 9, 0, 1, [.qos0], .store),
        Row(.dropOldest, 10, 0, 1, [.qos0], long),
        Row(.reject, 10, 0, 1, [.qos0, .dropsOldestQoS0], displace),
        // Messages that may have expired.
        Row(.dropNewest, 19, 1_900, 100, [.mayHideExpired], .store),
        Row(.dropNewest, 20, 0, 1, [.mayHideExpired], long),
        Row(.dropOldest, 20, 0, 1, [.mayHideExpired], .displace(messages: 20, bytes: 2_000)),
        // The headroom.
        Row(.backpressure, lastMessage, lastByte, 1, [.awaited, .connected], .store),
        Row(.backpressure, lastMessage + 1, 0, 1, [.awaited, .connected], long),
        Row(.backpressure, 1, lastByte, 2, [.awaited, .connected], large),
        Row(.backpressure, 10, 0, 1, [.awaited, .held], .store),
        Row(.backpressure, 10, 0, 1, [.awaited], long),
        Row(.backpressure, 10, 0, 1, [.connected], long),
        Row(.backpressure, 10, 0, 1, [.awaited, .connected, .qos0], long),
        Row(.dropNewest, 10, 0, 1, [.awaited, .connected], long),
        // Growth beyond default limits before version 9.
        Row(.backpressure, 9, 0, 1, [.connected, .defaultLength], .store),
        Row(.backpressure, 10, 0, 1, [.connected, .defaultLength], .store),
        Row(.backpressure, 1, 1_000, 1, [.connected, .defaultSize], .store),
        Row(.backpressure, 10, 1_000, 1, [.connected, .defaultLength], large),
        Row(.backpressure, 10, 0, 1, [.connected, .defaultSize], long),
        Row(.backpressure, 10, 0, 1, [.defaultLength], long),
        Row(.backpressure, 10, 0, 1, [.connected, .defaultLength, .ownLimits], long),
        Row(.backpressure, 10, 0, 1, [.connected, .defaultLength, .qos0], long),
        // The tenant's budget.
        Row(.dropOldest, 1, freeOffline, 1, [.unlimited, .smallBudget], .store),
        Row(.dropOldest, 1, freeOffline + 1, 1, [.unlimited, .smallBudget], overBudget),
        Row(.dropOldest, 1, freeConnected, 1, [.unlimited, .smallBudget, .connected], .store),
        Row(.backpressure, 0, 0, 1, [.atLimit, .neverUsed], overBudget),
        Row(.backpressure, 0, 0, 1, [.atLimit, .connected], .store),
        Row(.backpressure, 0, 0, 1, [.atLimit, .awaited, .held], .store),
        Row(.backpressure, 0, 0, 1, [.beyondLimit, .connected, .awaited], overBudget),
        Row(.backpressure, 0, 0, 1, [.beyondLimit, .connected, .sparesOthers], .store),
    ]

    @Test("limits, backlog and message decide the verdict", arguments: rows)
    func verdict(row: Row) {
        func has(_ condition: Condition) -> Bool { row.conditions.contains(condition) }
        let limits = QueueLimits(
            messagesMax: has(.unlimited) ? 0 : 10, bytesMax: has(.unlimited) ? 0 : 1_000,
            policy: row.policy, dropsOldestQoS0: has(.dropsOldestQoS0))
        var terms = InsertTerms(limits: limits, isAwaited: has(.awaited), holdsWhenFull: has(.held))
        terms.mayOutgrowMessages = has(.defaultLength)
        terms.mayOutgrowBytes = has(.defaultSize)
        if has(.smallBudget) { terms.backlogBytesMax = 1 }
        if has(.atLimit) { terms.tenantLevel = .atLimit }
        if has(.beyondLimit) { terms.tenantLevel = .beyondLimit }
        // The other kind of message always fills its own limit, which must not matter.
        var backlog = QueueAdmission.Backlog(
            reliableMessages: has(.qos0) ? 10 : row.messages,
            qos0Messages: has(.qos0) ? row.messages : 10, bytes: row.bytes)
        backlog.mayHideExpired = has(.mayHideExpired)
        let options = DeliveryOptions(qos: has(.qos0) ? 0 : 1, sparesOthers: has(.sparesOthers))
        let verdict = QueueAdmission.verdict(
            size: row.size, options, has(.noTerms) ? nil : terms, limits: limits,
            backlog: has(.neverUsed) ? nil : backlog, isConnected: has(.connected),
            mayGrow: !has(.ownLimits))
        let actual: Expected =
            switch verdict {
            case .store: .store
            case .displace(let room): .displace(messages: room.messages, bytes: room.bytes)
            case .refuse(let outcome): .refuse(outcome)
            }
        #expect(actual == row.expected)
    }

    @Test("a queue is full at its limits under every policy", arguments: QueuePolicy.allCases)
    func isFull(policy: QueuePolicy) {
        let limits = QueueLimits(messagesMax: 10, bytesMax: 1_000, policy: policy)
        #expect(!QueueAdmission.isFull(limits, messages: 9, bytes: 900, adding: 100))
        #expect(QueueAdmission.isFull(limits, messages: 10, bytes: 900, adding: 100))
        #expect(QueueAdmission.isFull(limits, messages: 9, bytes: 900, adding: 101))
    }
}
