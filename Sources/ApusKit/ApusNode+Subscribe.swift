import Base
import Broker
import MQTT
import NodeAPI
import Policy
import SinkRuntime
import Sinks

extension ApusNode {
    /// A message that a subscription or a connector receives.
    public struct Delivery: Sendable {
        /// Within a sink, every copy of the message has this ID, and no other message has it.
        public let id: String
        /// With the QoS and the retain flag of its publisher.
        public let message: Message
        /// The client ID of the publisher.
        public let publisher: String
        /// Milliseconds since 1970.
        public let publishedAt: UInt64
    }

    /// The messages of `subscribe`. Iterate over it from one task.
    ///
    /// It ends when that task is cancelled, `cancel` is called, no reference to it is left, or the
    /// node stops.
    public struct Subscription: AsyncSequence, Sendable {
        /// Reads a page of messages at a time.
        public struct AsyncIterator: AsyncIteratorProtocol {
            fileprivate let subscription: Subscription

            public mutating func next() async -> Delivery? { await subscription.next() }
        }

        fileprivate let source: LocalSubscription
        fileprivate let tenant: TenantName
        private let page = Guarded<ArraySlice<SinkMessage>>([])

        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(subscription: self) }

        public func cancel() { source.cancel() }

        private func next() async -> Delivery? {
            while true {
                if let message = page.withLock({ $0.popFirst() }) {
                    return Delivery(message, of: tenant)
                }
                let messages: [SinkMessage] = await withTaskCancellationHandler {
                    await withCheckedContinuation { reader in
                        source.next { reader.resume(returning: $0) }
                    }
                } onCancel: {
                    source.cancel()
                }
                guard !messages.isEmpty else { return nil }
                page.withLock { $0 += messages }
            }
        }
    }

    /// Subscribes to topic filters, and returns when a publish to any node finds the subscription.
    /// Access rules do not apply, and retained messages are not replayed.
    ///
    /// Messages wait in a stored queue of `queueBytes`, which drops and counts its oldest messages
    /// if you fall behind. It ends with the node. Use a `CustomConnector` to lose nothing.
    /// - Throws: `Failure`.
    public func subscribe(
        _ filters: String..., tenant: TenantName = .standard, queueBytes: Int = 64 << 20
    ) async throws -> Subscription {
        guard !filters.isEmpty, queueBytes > 0 else {
            throw Failure(.refused, "a subscription needs a filter, and queueBytes above 0")
        }
        for filter in filters {
            let parsed = Array(filter.utf8).withRawSpan {
                try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)
            }
            guard let parsed, parsed.share == .none else {
                throw Failure(
                    .refused, "the filter \(filter.debugDescription) is invalid or shared")
            }
        }
        let source = try await administer {
            try LocalSubscription(filters, tenant: tenant, queueBytes: queueBytes, $0)
        }
        return Subscription(source: source, tenant: tenant)
    }
}

extension ApusNode.Delivery {
    init(_ source: SinkMessage, of tenant: TenantName) {
        func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
        var message = ApusNode.Message(
            topic: text(source.topic), payload: source.payload, qos: source.qos.rawValue,
            retain: source.retain)
        let properties = AdminProperties(encoded: source.properties) ?? AdminProperties()
        (message.tenant, message.expirySeconds) = (tenant, source.expiry)
        message.contentType = properties.contentType.map(text)
        message.responseTopic = properties.responseTopic.map(text)
        message.correlationData = properties.correlationData
        message.userProperties = properties.userProperties.map { (text($0.name), text($0.value)) }
        self.init(
            id: source.id.description, message: message, publisher: text(source.clientID),
            publishedAt: source.time.milliseconds)
    }
}
