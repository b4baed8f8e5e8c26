/// What keeps a consumer from working off its backlog, or keeps Apus from knowing it.
package struct ConsumerBlocker: Equatable, Sendable {
    /// The raw values are those of the HTTP API, and never change.
    package enum Code: String, CaseIterable, Sendable {
        case unavailable, offline, stalled
        /// Of groups.
        case noMembers, returning, unacknowledged, deadLettersFull
        /// Of sinks.
        case paused, starting, retrying, blocked
        /// Of readers.
        case gap, streamDeleted
    }

    package let code: Code
    /// Whole sentences, for an operator.
    package let text: String
    /// The message that holds a group up.
    package var sequence: UInt64?
    /// The client ID of the member that does not acknowledge that message.
    package var member: String?

    package init(_ code: Code, _ text: String) {
        self.code = code
        self.text = text
    }

    package static let unavailable = ConsumerBlocker(
        .unavailable,
        "A range or a node does not respond, so the backlog is unknown. See "
            + "`apus ctl cluster status`.")
    static let offline = ConsumerBlocker(.offline, "The client is offline.")
    static let stalled = ConsumerBlocker(
        .stalled, "It is connected, but has taken no message during the last second.")
    static let noMembers = ConsumerBlocker(.noMembers, "No member is online.")
    static let gap = ConsumerBlocker(
        .gap, "The stream has trimmed messages that it had not read. It will be told of the gap.")
    static let streamDeleted = ConsumerBlocker(.streamDeleted, "Its stream was deleted.")

    /// It has no code of its own, because generated clients refuse one that they do not know.
    static func handingOver(_ count: Int) -> ConsumerBlocker {
        ConsumerBlocker(
            .offline,
            "An ended session has left \(count) messages, which wait for room in its `$oshare` "
                + "groups. Let another member consume them, or delete the last member.")
    }
}
