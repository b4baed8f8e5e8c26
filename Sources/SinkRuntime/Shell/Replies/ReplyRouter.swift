import Base
import Inbox
import MQTT
import NodeAPI
import NodeServices
import Policy
import Queues
import Sinks

/// Passes the replies of devices to the requests that wait on this node.
///
/// The requests of a tenant share a `ReplySubscription` to `replies/+`. A generated topic has only
/// these two levels, because the rules of devices rely on that. The replies still reach only this
/// node: its queue is one partition of many, and each topic is chosen to fall into it. The response
/// topics that callers name fall anywhere, and so do those below mount points. They are the filters
/// of a second subscription.
///
/// Safe to use from any thread. Bounded by `ReplyLimits`; the caller bounds the requests.
package final class ReplyRouter: Sendable {
    /// A request. Its closures run on the subscription's thread, and must not block.
    package struct Waiter: Sendable {
        let topic, correlation: [UInt8]
        let confirm: @Sendable () -> Void
        let offer: @Sendable (SinkMessage) -> Bool
        let fail: @Sendable (QueueError) -> Void

        /// `confirm` says that the command may be published. `offer` returns false if the reply has
        /// no room yet. `fail` says that no reply will come.
        package init(
            topic: [UInt8], correlation: [UInt8], confirm: @escaping @Sendable () -> Void,
            offer: @escaping @Sendable (SinkMessage) -> Bool,
            fail: @escaping @Sendable (QueueError) -> Void
        ) {
            self.topic = topic
            self.correlation = correlation
            self.confirm = confirm
            self.offer = offer
            self.fail = fail
        }
    }

    /// The place of a waiter in its subscription.
    package struct Registration: Sendable {
        fileprivate let subscription: ReplySubscription
        fileprivate let id: UInt64

        /// Nil while the subscription has no queue.
        package var queue: AdminSessionName? { subscription.queueName }

        package func cancel() { subscription.remove(id) }
    }

    private struct Key: Hashable {
        let tenant: TenantName
        let isGenerated: Bool
    }

    /// Two nodes with the same number only read each other's replies in vain.
    private let partition = Int(SecureRandom.uint64() % UInt64(ReplyLimits.partitions))
    private let subscriptions = Guarded<[Key: ReplySubscription]>([:])

    package init() {}

    /// Returns a response topic that nobody can guess, and its last level.
    package func generateTopic() -> (topic: [UInt8], token: [UInt8]) {
        while true {
            // One system call usually yields enough candidates.
            let random = SecureRandom.bytes(8 * ReplyLimits.partitions)
            for start in stride(from: 0, to: random.count, by: 8) {
                let number = random[start..<start + 8].reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
                let token = Array(String(number, radix: 36).utf8)
                let topic = GeneratedReplyTopic.topic(token: token)
                let found = topic.withUnsafeBytes {
                    SinkQueueID.partition(of: $0, among: ReplyLimits.partitions)
                }
                if found == partition { return (topic, token) }
            }
        }
    }

    /// `isGenerated` says that the topic is from `generateTopic`. Returns nil if the node has no
    /// room for another subscription.
    package func add(
        _ waiter: Waiter, isGenerated: Bool, in tenant: TenantName, on gateway: AdminGateway
    ) -> Registration? {
        let key = Key(tenant: tenant, isGenerated: isGenerated)
        return subscriptions.withLock { all -> Registration? in
            if let subscription = all[key], let id = subscription.add(waiter) {
                return Registration(subscription: subscription, id: id)
            }
            all = all.filter { !$0.value.hasEnded }
            guard
                all.count < ReplyLimits.subscriptionsMax
                    || all.values.contains(where: { $0.end(ifIdleFor: .zero) })
            else { return nil }
            let subscription = ReplySubscription(
                tenant, wildcard: isGenerated ? GeneratedReplyTopic.filter : nil,
                partition: isGenerated ? partition : nil, gateway)
            guard let id = subscription.add(waiter), subscription.start() else { return nil }
            all[key] = subscription
            return Registration(subscription: subscription, id: id)
        }
    }

    /// Fails all waiters, because the node stops.
    package func stop() {
        for subscription in subscriptions.withLock({ exchange(&$0, with: [:]) }).values {
            subscription.stop()
        }
    }
}
