import Base
import NodeAPI
import NodeServices
import Policy

/// Passes the platform events of all loops to the hub, and publishes them on their tenants' topics
/// through `AdminGateway`.
///
/// Called on any loop. Failed publishes are retried at the next `tick`. Bounded by
/// `EventTopicQueue`.
final class EventTopicPublisher: Sendable {
    /// How long a loop that has drained waits for the remaining events.
    private static let shutdownWait = Duration.seconds(5)
    private static let noticeInterval = Duration.seconds(60)

    private struct State {
        var queue = EventTopicQueue()
        /// Whether a thread is in `publishReady`. A refused request completes within that call.
        var isPublishing = false
        var shutdownDeadlines: [WorkerIndex: Instant] = [:]
        var discardsLogged: UInt64 = 0
        var nextNotice = Instant(nanoseconds: 0)
    }

    private let hub: PlatformEventHub
    private let adminGateway: AdminGateway
    private let notice: @Sendable (String) -> Void
    private let state = Guarded(State())

    init(
        _ hub: PlatformEventHub, _ adminGateway: AdminGateway,
        notice: @escaping @Sendable (String) -> Void
    ) {
        self.hub = hub
        self.adminGateway = adminGateway
        self.notice = notice
    }

    func receive(_ events: [PlatformEvent]) {
        if !events.isEmpty { enqueue(hub.receive(events)) }
    }

    /// Sends the summed drops and retries failed publishes. Called about once a second.
    func tick(now: Instant) {
        enqueue(hub.flushDrops(now: now))
        let discarded = hub.counters[.topicDiscarded]
        let unlogged = state.withLock { state -> UInt64 in
            state.queue.resume()
            guard discarded > state.discardsLogged, now >= state.nextNotice else { return 0 }
            defer { state.discardsLogged = discarded }
            state.nextNotice = now + Self.noticeInterval
            return discarded - state.discardsLogged
        }
        if unlogged > 0 {
            notice(
                "\(unlogged) events did not reach every subscriber of \(EventTopic.prefix)#; check "
                    + "for slow subscribers, full queues and the tenant's topic limits")
        }
        publishReady()
    }

    /// Whether a loop that has drained should keep running, because events are not published yet.
    func delaysShutdown(of worker: WorkerIndex, now: Instant) -> Bool {
        let isFirstCall = state.withLock { state in
            guard state.shutdownDeadlines[worker] == nil else { return false }
            state.shutdownDeadlines[worker] = now + Self.shutdownWait
            return true
        }
        if isFirstCall { tick(now: now) }
        return state.withLock { !$0.queue.isEmpty && now < $0.shutdownDeadlines[worker] ?? now }
    }

    private func enqueue(_ events: [EncodedPlatformEvent]) {
        guard !events.isEmpty else { return }
        let rejected = state.withLock { state in events.count { !state.queue.append($0) } }
        hub.counters.add(rejected, to: .topicDiscarded)
        publishReady()
    }

    private func publishReady() {
        let wasPublishing = state.withLock { state in
            defer { state.isPublishing = true }
            return state.isPublishing
        }
        guard !wasPublishing else { return }
        while let (lane, event) = takeNext() {
            var message = AdminMessage(topic: EventTopic.name(event.type, clientID: event.clientID))
            message.qos = .atLeastOnce
            message.payload = event.json
            message.publisher = Array("$SYS".utf8)
            message.properties.contentType = Array("application/json".utf8)
            var publish = AdminPublish(tenant: event.tenant, message: message)
            publish.isSystem = true
            adminGateway.ask(.publish(publish), .any(lane.number)) { [self] in complete(lane, $0) }
        }
    }

    private func takeNext() -> (EventTopicQueue.LaneID, EncodedPlatformEvent)? {
        state.withLock { state in
            let next = state.queue.next()
            state.isPublishing = next != nil
            return next
        }
    }

    private func complete(_ lane: EventTopicQueue.LaneID, _ response: AdminResponse) {
        let transient: [AdminResponse] = [
            .refused(.busy), .refused(.starting), .refused(.unavailable), .refused(.unknown),
            .published(.refused(.implementationSpecificError)),
        ]
        if response.isPublished {
            state.withLock { $0.queue.finish(lane) }
            hub.counters.add(1, to: .topicPublished)
        } else if transient.contains(response) {
            let isKept = state.withLock { $0.queue.retry(lane) }
            if !isKept { hub.counters.add(1, to: .topicDiscarded) }
        } else {
            // After a full queue, a retry would repeat the event for all other subscribers.
            state.withLock { $0.queue.finish(lane) }
            hub.counters.add(1, to: .topicDiscarded)
        }
        publishReady()
    }
}
