import Inbox
import MQTT

extension InsertTerms {
    /// These terms for the queue of a sink, whatever the tenant's policy for slow subscribers is. A
    /// sink that drops its oldest messages subscribes with QoS 0, and never holds a publisher.
    func forSink(_ receiver: StoredReceiver, canHoldPublisher: Bool) -> InsertTerms {
        var terms = self
        terms.limits.policy = .backpressure
        terms.isAwaited = isAwaited && canHoldPublisher && receiver.maximumQoS != .atMostOnce
        terms.holdsWhenFull = terms.isAwaited
        return terms
    }
}
