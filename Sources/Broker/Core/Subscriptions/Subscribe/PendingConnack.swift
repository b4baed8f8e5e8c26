import Inbox
import MQTT

/// A connection that has its session, and waits for its automatic subscriptions. Part of its
/// `ConnectHandshake`, until its input is read.
final class PendingConnack {
    /// `hasQoS` is false if the QoS is only the default.
    typealias Entry = (request: SubscribeRequest.Entry, hasQoS: Bool)

    /// Nil if the inbox has no record of the connection.
    let attachment: AttachResult?
    /// The subscriptions to make.
    private(set) var entries: [Entry]
    /// Set once they hold.
    var task: SubscribeTask?

    init(_ attachment: AttachResult?, _ entries: [Entry]) {
        self.attachment = attachment
        self.entries = entries
    }

    /// Leaves a resumed session's subscriptions alone, except that a written QoS raises theirs.
    /// `name` returns the name under which a filter is stored.
    func keep(_ existing: [StoredSubscription], name: ([UInt8]) -> [UInt8]) {
        entries = entries.compactMap { entry, hasQoS in
            let filter = name(entry.filter)
            guard let own = existing.first(where: { $0.filter == filter }) else {
                return (entry, hasQoS)
            }
            let options = SubscriptionOptions(rawValue: own.options)
            // Replacing a subscription would remove its identifier.
            guard hasQoS, own.subscriptionID == 0, options.maximumQoS < entry.options.maximumQoS
            else { return nil }
            let raised = options.with(maximumQoS: entry.options.maximumQoS)
            return (SubscribeRequest.Entry(filter: entry.filter, options: raised), true)
        }
    }
}
