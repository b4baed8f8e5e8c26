/// The payload of a `messageDropped` platform event.
package struct DroppedMessages: Equatable, Sendable {
    package var reason: DropReason
    package var count: Int
    /// The topic of the first of the messages, if it is known.
    package var topic: String?
    /// Whether the event's client is the receiver of the messages, and not their publisher.
    package var isOfSubscriber: Bool
    /// Whether the publishing of an event may have caused the drop. See `DropFeedbackGuard`.
    package var mayFollowEvent: Bool

    /// `isClientMessage` is true if a client is known to have published the messages.
    package init(_ event: Event, reason: DropReason, count: Int, isClientMessage: Bool) {
        self.reason = reason
        self.count = count
        if let text = event.topic, !text.isEmpty { topic = text }
        isOfSubscriber =
            event.kind.row.group == .push
            || [.storedDropped, .overflowed, .sessionExpired, .matchRetainError]
                .contains(event.kind)
        // Events have no expiry interval.
        mayFollowEvent = topic == nil && !isClientMessage && reason != .expired
    }
}
