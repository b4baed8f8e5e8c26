import Base
import NodeAPI
import NodeServices
import Policy

/// The options of a node's $SYS topics.
package struct SysTopicOptions: Equatable, Sendable {
    /// The publishing interval. Zero turns the topics off.
    package var interval: Duration
    /// The tenant whose clients can read the topics.
    package var tenant: TenantName
    package var version: String
    /// The ID of a clustered node, which is part of its topic names. Set by the node.
    var node: NodeID?

    package init(interval: Duration, tenant: TenantName, version: String) {
        self.interval = interval
        self.tenant = tenant
        self.version = version
    }
}

/// Publishes the $SYS topics. It requests every loop's metrics and publishes the changed values as
/// retained messages, both through `AdminGateway`.
///
/// Driven by a timer on the first loop; responses arrive on any loop. A round does not start until
/// the previous one has finished.
final class SysTopicPublisher: Sendable {
    private struct State {
        var options: SysTopicOptions
        var machine: SysTopicMachine?
        /// The responses of the current round. `waiting` counts those still to come, and is 0
        /// between rounds.
        var snapshot: [MetricsSnapshot] = []
        var waiting = 0
    }

    /// How often to check whether the topics have been turned on.
    private static let offInterval = Duration.seconds(10)

    private let state: Guarded<State>

    init(_ options: SysTopicOptions) { state = Guarded(State(options: options)) }

    /// Changes the interval, effective from the next round.
    func set(interval: Duration) { state.withLock { $0.options.interval = interval } }

    /// The time until the timer should fire again.
    var pause: Duration {
        let interval = state.withLock { $0.options.interval }
        return interval > .zero ? interval : Self.offInterval
    }

    /// Starts a round. Called when the timer fires.
    func tick(_ adminGateway: AdminGateway, now: Instant) {
        let isDue = state.withLock { state in
            guard state.options.interval > .zero, state.waiting == 0 else { return false }
            if state.machine == nil {
                state.machine = SysTopicMachine(
                    version: state.options.version, startedAt: now, node: state.options.node)
            }
            state.waiting = adminGateway.workers
            state.snapshot = []
            return true
        }
        guard isDue else { return }
        for address in adminGateway.addresses {
            adminGateway.ask(.snapshot, .address(address)) { [self] response in
                receive(response, adminGateway, now)
            }
        }
    }

    private func receive(_ response: AdminResponse, _ adminGateway: AdminGateway, _ now: Instant) {
        let due = state.withLock { state -> (TenantName, [SysTopicMachine.Value]) in
            if case .snapshot(let snapshot) = response { state.snapshot.append(snapshot) }
            state.waiting -= 1
            // Skip the round if a loop did not respond, because every sum would be wrong.
            guard state.waiting == 0, state.snapshot.count == adminGateway.workers else {
                return (state.options.tenant, [])
            }
            let values = state.machine?.receive(state.snapshot, now: now) ?? []
            return (state.options.tenant, values)
        }
        for value in due.1 {
            var message = AdminMessage(topic: Array(value.topic.utf8))
            message.payload = Array(value.text.utf8)
            message.publisher = Array("$SYS".utf8)
            message.retain = true
            var publish = AdminPublish(tenant: due.0, message: message)
            publish.isSystem = true
            adminGateway.ask(.publish(publish), .any(BucketHash.hash(message.topic))) {
                [self] response in
                if response.isPublished { return }
                state.withLock { $0.machine?.forget(value) }
            }
        }
    }
}
