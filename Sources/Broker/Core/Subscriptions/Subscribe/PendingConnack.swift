import Inbox
import MQTT

/// A connection that has its session, and waits for its automatic subscriptions. Part of its
/// `ConnectHandshake`, until its input is read.
final class PendingConnack {
    /// Nil if the inbox has no record of the connection.
    let attachment: AttachResult?
    /// The subscriptions to make.
    private(set) var entries: [SubscribeRequest.Entry]
    /// Set once they hold.
    var task: SubscribeTask?

    init(_ attachment: AttachResult?, _ entries: [SubscribeRequest.Entry]) {
        self.attachment = attachment
        self.entries = entries
    }

    /// Leaves a resumed session's subscriptions alone, except that it raises their QoS. `name`
    /// returns the name under which a filter is stored.
    func keep(_ existing: [StoredSubscription], name: ([UInt8]) -> [UInt8]) {
        entries = entries.compactMap { entry in
            let filter = name(entry.filter)
            guard let own = existing.first(where: { $0.filter == filter }) else { return entry }
            let options = SubscriptionOptions(rawValue: own.options)
            // Replacing a subscription would remove its identifier.
            guard own.subscriptionID == 0, options.maximumQoS < entry.options.maximumQoS else {
                return nil
            }
            return SubscribeRequest.Entry(
                filter: entry.filter, options: options.with(maximumQoS: entry.options.maximumQoS))
        }
    }
}
