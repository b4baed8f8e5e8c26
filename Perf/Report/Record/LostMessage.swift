/// The first message of one publisher that a subscriber did not get.
package struct LostMessage: Sendable, Equatable, Codable {
    /// A run names at most this many.
    package static let listedMax = 10

    /// The publisher's group and its `%i`, such as `devices 7`.
    package var publisher: String
    /// The number in its stamp, from 0.
    package var sequence: Int
    /// The subscriber's group.
    package var subscriber: String
    /// In a scenario: bounds on when it was sent, in seconds since the start.
    package var sentAfter: Double?
    package var sentBefore: Double?

    package init(publisher: String, sequence: Int, subscriber: String) {
        self.publisher = publisher
        self.sequence = sequence
        self.subscriber = subscriber
    }

    package var text: String {
        let what = "message \(sequence) of \(publisher), for \(subscriber)"
        guard let sentAfter, let sentBefore else { return what }
        // Round outwards, so that the bounds stay true.
        let from = NumberText.fixed((sentAfter * 10).rounded(.down) / 10, 1)
        let until = NumberText.fixed((sentBefore * 10).rounded(.up) / 10, 1)
        return "\(what), sent \(from) to \(until) s after the start"
    }

    private enum CodingKeys: String, CodingKey {
        case publisher, sequence, subscriber
        case sentAfter = "sent_after_seconds"
        case sentBefore = "sent_before_seconds"
    }
}
