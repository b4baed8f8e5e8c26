import Base
import Inbox
import NodeAPI
import Queues
import Sinks

/// Acts on the connection of a bridge: it publishes the local state topic, and asks for the
/// retained messages to be sent again. Confined to the partition's thread.
struct BridgeWatch {
    private let run: PartitionRun
    private var newSessions = 0
    /// The last state that was published, and the response that is awaited.
    private var published: Bool?
    private var response: UInt32?
    private var retryAt = Instant.zero
    /// A channel of its own, because publishes on the partition's channel belong to a batch.
    private lazy var channel = try? NodeChannel(run.environment.gateway)

    init(_ run: PartitionRun) { self.run = run }

    mutating func review(_ state: BridgeState) {
        if exchange(&newSessions, with: state.newSessions) != state.newSessions,
            run.definition.resendsRetained,
            state.connections > 1 || !run.record.awaitsRetained
        {
            run.lostSession.withLock { $0 = state }
        }
        if let number = response, let result = channel?.take(number) {
            response = nil
            if case .refused = result {
                published = nil
                retryAt = run.channel.now + SinkLimits.reviewInterval
            }
        }
        if response == nil, run.channel.now >= retryAt {
            publish(state.isConnected, to: state.topic)
        }
    }

    mutating func finish(_ state: BridgeState) {
        guard state.topic != nil else { return }
        publish(false, to: state.topic)
        _ = channel?.wait(for: [response])
    }

    private mutating func publish(_ isConnected: Bool, to topic: [UInt8]?) {
        guard let topic, published != isConnected, let channel else { return }
        // After a takeover the new owner reports the state, so this one must stay silent.
        guard let queue = try? ManagedQueue(run.queue.name, channel).summary(),
            queue.ownerEpoch == run.epoch || !queue.isStored
        else {
            retryAt = run.channel.now + SinkLimits.reviewInterval
            return
        }
        var message = AdminMessage(topic: topic)
        message.payload = Array((isConnected ? "1" : "0").utf8)
        message.publisher = run.record.publisher
        message.qos = .atLeastOnce
        message.retain = true
        var publish = AdminPublish(tenant: run.record.homeTenant, message: message)
        publish.isSystem = true
        channel.beginBatch()
        published = isConnected
        response = channel.send(.publish(publish))
    }
}
