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

    private var limits: QueueLimits {
        QueueLimits(
            messagesMax: UInt32(clamping: settings.sessionQueueMessagesMax),
            bytesMax: UInt64(settings.sessionQueueBytesMax),
            policy: settings.slowConsumerPolicy.storedPolicy)
    }

    /// Nil if the queue has room. `isStored` is false for the queue of a clean session.
    package func finding(messages: Int, bytes: Int, isStored: Bool) -> Finding? {
        guard QueueAdmission.isFull(limits, messages: messages, bytes: bytes, adding: size) else {
            return nil
        }
        var (effect, outcome) = policyOutcome
        if check.qos == .atMostOnce {
            effect = .mayPrevent
            outcome = "QoS 0 messages are counted apart and may be dropped."
        } else if isStored {
            let verdict = verdict(messages: messages, bytes: bytes)
            if case .refuse = verdict.action {
                if effect != .prevents {
                    (effect, outcome) = (.prevents, "The queue does not take this message.")
                }
            } else if verdict.grows, effect == .prevents {
                effect = .delays
                outcome = "The queue grows beyond that while the client acknowledges messages."
            }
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
    private func verdict(messages: Int, bytes: Int) -> QueueAdmission.Verdict {
        let isolates = settings.slowConsumerPolicy == .isolate
        var terms = InsertTerms(
            limits: limits, isAwaited: !isolates || receiver != .isolated,
            holdsWhenFull: FullQueueRule.holds(settings.slowConsumerPolicy, receiver))
        terms.mayOutgrowMessages = isolates && !settings.isQueueLengthSet
        terms.mayOutgrowBytes = isolates && !settings.isQueueSizeSet
        let backlog = QueueAdmission.Backlog(
            reliableMessages: UInt64(clamping: messages), qos0Messages: 0,
            bytes: UInt64(clamping: bytes))
        return QueueAdmission.verdict(
            size: UInt32(clamping: size), DeliveryOptions(qos: check.qos.rawValue), terms,
            limits: limits, backlog: backlog, isConnected: isOnline, mayGrow: true)
    }
}
