import Base
import Inbox
import NodeAPI
import Policy

/// Predicts what a queue that has reached its limits does with a message, for `why`.
package struct FullQueueForecast {
    private let check: DeliveryCheck
    private let settings: TenantSettings
    private let receiver: FullQueueRule.Receiver

    package init(
        _ check: DeliveryCheck, _ settings: TenantSettings, _ receiver: FullQueueRule.Receiver
    ) {
        self.check = check
        self.settings = settings
        self.receiver = receiver
    }

    private var isOnline: Bool { check.token != nil }
    private var size: Int { check.packetBytes(.v5) }

    /// Nil if the queue has room. `isStored` is false for the queue of a clean session.
    package func finding(messages: Int, bytes: Int, isStored: Bool) -> Finding? {
        var settings = settings
        let terms = InsertTerms(of: &settings)
        let limits = isStored ? terms.explicitLimits : terms.limits
        guard QueueAdmission.isFull(limits, messages: messages, bytes: bytes, adding: size) else {
            return nil
        }
        var (effect, outcome) = policyOutcome
        if check.qos == .atMostOnce {
            effect = .mayPrevent
            outcome = "QoS 0 messages are counted apart and may be dropped."
        } else if isStored, effect != .prevents,
            case .refuse = verdict(limits, messages: messages, bytes: bytes)
        {
            (effect, outcome) = (.prevents, "The queue does not take this message.")
        }
        let cause = DropReason.overflow.cause.explained(settings)
        return Finding(
            "queueFull", effect,
            "With \(messages) messages and \(bytes) bytes, \(cause). \(outcome)")
    }

    /// What the tenant's policy does with a message at the limits.
    private var policyOutcome: (Finding.Effect, String) {
        switch settings.slowConsumerPolicy {
        case .dropNewest: (.prevents, "New messages are dropped.")
        case .dropOldest: (.delays, "The oldest message is dropped to make room.")
        case .disconnect: (.prevents, "New messages are dropped and end the connection.")
        case .isolate where receiver != .essential && (!isOnline || receiver == .isolated):
            (.prevents, "New messages are dropped for this client.")
        case .backpressure where isOnline, .hold where isOnline, .isolate where isOnline:
            (.delays, "Publishers are slowed down until the client catches up.")
        case .backpressure: (.prevents, "New messages are refused.")
        case .hold, .isolate: (.mayPrevent, "MQTT 3.x publishers wait, and others are refused.")
        }
    }

    /// The verdict of the queue's range, for a publisher that can be made to wait.
    private func verdict(_ limits: QueueLimits, messages: Int, bytes: Int) -> QueueAdmission.Action
    {
        let isolates = settings.slowConsumerPolicy == .isolate
        let terms = InsertTerms(
            limits: limits, isAwaited: !isolates || receiver != .isolated,
            holdsWhenFull: FullQueueRule.holds(settings.slowConsumerPolicy, receiver))
        let backlog = QueueAdmission.Backlog(
            reliableMessages: UInt64(clamping: messages), qos0Messages: 0,
            bytes: UInt64(clamping: bytes))
        return QueueAdmission.verdict(
            size: UInt32(clamping: size), DeliveryOptions(qos: check.qos.rawValue), terms,
            limits: limits, backlog: backlog, isConnected: isOnline, mayGrow: false)
    }
}
