import Base
import MQTT

/// The messages waiting for a slow or offline client, oldest first. The queue counts them, and the
/// caller enforces the bounds (`QueueLimits`). Holds one reference to each message's record.
package struct MessageQueue: ~Copyable {
    /// The total size of the records in bytes. Each is counted in full although it is shared.
    package private(set) var byteCount = 0
    private var items = RingQueue<QueuedMessage>()

    package init() {}

    deinit {
        for position in 0..<items.count { items[position].releaseAll() }
    }

    package var count: Int { items.count }
    package var isEmpty: Bool { items.isEmpty }
    package var first: QueuedMessage { items[0] }
    package subscript(position: Int) -> QueuedMessage { items[position] }

    @inline(__always)
    package mutating func append(_ message: QueuedMessage) {
        items.append(message)
        byteCount += message.record.count
    }

    /// The caller takes over the references.
    @inline(__always)
    package mutating func removeFirst() -> QueuedMessage {
        let message = items.removeFirst()
        byteCount -= message.record.count
        return message
    }
}

/// One queued message: its record and its delivery options.
package struct QueuedMessage: BitwiseCopyable {
    /// The message record. The holder of this value owns one reference.
    package var record: SharedBlock
    package var qos: QoS
    package var retain: Bool
    package var subscriptionIDs: SubscriptionIDs
    /// The message's number in the session's `ShareState`; 0 if it did not come through a shared
    /// subscription.
    package var flight: UInt32

    package init(
        record: SharedBlock, qos: QoS, retain: Bool, subscriptionIDs: SubscriptionIDs,
        flight: UInt32 = 0
    ) {
        self.record = record
        self.qos = qos
        self.retain = retain
        self.subscriptionIDs = subscriptionIDs
        self.flight = flight
    }

    @inline(__always)
    package func releaseAll() {
        record.release()
        subscriptionIDs.free()
    }
}

/// The subscription identifiers that a PUBLISH carries. The usual cases, none or one, need no
/// allocation.
package struct SubscriptionIDs: BitwiseCopyable {
    package private(set) var first: UInt32 = 0
    package private(set) var count: UInt16 = 0
    /// All identifiers, if there is more than one. The owner of this value must free them.
    private var more: UnsafeMutablePointer<UInt32>?

    /// The maximum number of identifiers on one message. A client gets one per overlapping
    /// subscription.
    package static let countMax = 64

    package init() {}

    package init(one identifier: UInt32) {
        first = identifier
        count = identifier == 0 ? 0 : 1
    }

    package init(_ identifiers: UnsafeBufferPointer<UInt32>) {
        count = UInt16(min(identifiers.count, Self.countMax))
        guard count > 0 else { return }
        first = identifiers[0]
        guard count > 1 else { return }
        let copy = UnsafeMutablePointer<UInt32>.allocate(capacity: Int(count))
        copy.initialize(from: identifiers.baseAddress.unsafelyUnwrapped, count: Int(count))
        more = copy
    }

    /// Calls `body` with the identifiers. The buffer is valid only during the call.
    @inline(__always)
    package func withAll<R>(_ body: (UnsafeBufferPointer<UInt32>) -> R) -> R {
        if let more { return body(UnsafeBufferPointer(start: more, count: Int(count))) }
        var one = first
        return withUnsafeMutablePointer(to: &one) {
            body(UnsafeBufferPointer(start: $0, count: Int(count)))
        }
    }

    /// A copy with its own allocation.
    package func copied() -> SubscriptionIDs {
        count > 1 ? withAll { SubscriptionIDs($0) } : self
    }

    package func free() { more?.deallocate() }
}
