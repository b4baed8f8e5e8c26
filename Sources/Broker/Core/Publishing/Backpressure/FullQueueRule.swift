import Inbox
import Policy

/// Decides what happens to a message whose stored queue is full or nearly full, and to its publish.
///
/// The range of the queue only reports whether the message had room. Every consequence follows
/// here.
package enum FullQueueRule {
    /// The kinds of queue that the rule distinguishes.
    package enum Receiver: CaseIterable, Sendable {
        case standard
        /// It has used up its budget for delaying others.
        case isolated
        /// It is essential, or its user is not known yet.
        case essential
        case sink
        /// The queue of a group, for a message that a member returns and that can wait for room.
        case returnToGroup
    }

    /// Why the receiver has lost the message.
    package enum Loss: Sendable {
        case queueFull
        case overBudget
    }

    /// What the receiver's result means for the publish.
    package enum Effect: Sendable {
        case none
        /// The acknowledgement waits until the queue makes progress.
        case delay
        /// The message is inserted again later.
        case retry
        /// The publish fails if no other subscriber takes the message, or if this one is essential.
        case miss
        case essentialMiss
        /// The publish fails, although an MQTT 3.x publisher cannot be told.
        case fail
        case refuse
    }

    package static func decide(
        _ policy: SlowConsumerPolicy, _ receiver: Receiver, _ outcome: InsertOutcome
    ) -> (loss: Loss?, effect: Effect) {
        switch outcome {
        case .stored, .duplicate, .storedDroppingOldest, .noSession, .qos0NotQueued, .expired,
            .denied, .filtered, .qos0Offline:
            return (nil, .none)
        case .storedCongested: return (nil, receiver == .isolated ? .none : .delay)
        case .rejected: return receiver == .sink ? (.queueFull, .essentialMiss) : (nil, .refuse)
        case .droppedAbandoned:
            // Nobody may ever read this queue, so it stops only publishers that are meant to wait.
            guard holds(policy, receiver) || receiver == .returnToGroup else {
                return (.queueFull, .none)
            }
            return decide(policy, receiver, .droppedFullMessages)
        case .droppedFullMessages, .droppedFullBytes, .droppedOverBudget:
            if receiver == .returnToGroup { return (nil, .retry) }
            let loss: Loss = outcome == .droppedOverBudget ? .overBudget : .queueFull
            // An operator who chose to drop messages wants the publisher acknowledged. A sink that
            // is not set to drop them rejects them instead.
            if receiver == .sink { return (loss, .none) }
            if loss == .queueFull, !policy.slowsPublishers { return (loss, .none) }
            return (loss, policy == .isolate ? .miss : .fail)
        }
    }

    /// Whether an MQTT 3.x publisher waits for room even while the subscriber is offline.
    package static func holds(_ policy: SlowConsumerPolicy, _ receiver: Receiver) -> Bool {
        policy == .hold || receiver == .essential || receiver == .sink
    }
}
