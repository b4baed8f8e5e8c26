import Base
import NodeSetup
import Policy

/// The webhooks of a node: one `WebhookEndpoint` for each URL of `webhooks.urls`.
///
/// Safe to use from any thread. Without a URL it starts no thread and asks for no events.
///
/// ```
///   init: events are queued -> start: saved events go first, requests begin -> stop: save the rest
/// ```
package final class Webhooks: Sendable {
    /// How long `stop` waits for the remaining events.
    private static let shutdownWait = Duration.seconds(5)

    /// What the endpoints need from the process.
    struct Environment: Sendable {
        let metrics: WebhookMetrics
        let clock: @Sendable () -> Instant
        let wallTime: @Sendable () -> WallTime
        let log: @Sendable (EventLevel, String) -> Void
        /// While it holds, events are queued and no request is made. Must not block.
        let isPaused: @Sendable () -> Bool
    }

    private let hub: PlatformEventHub
    private let environment: Environment
    private let endpoints = Guarded<[String: WebhookEndpoint]>([:])
    private let started: Latch
    /// Nil before `start`, and on a node that keeps nothing on disk.
    private let saved = Guarded<SavedWebhookEvents?>(nil)

    package init(
        _ options: WebhookConfiguration, hub: PlatformEventHub, metrics: WebhookMetrics,
        clock: @escaping @Sendable () -> Instant, wallTime: @escaping @Sendable () -> WallTime,
        log: @escaping @Sendable (EventLevel, String) -> Void,
        isPaused: @escaping @Sendable () -> Bool
    ) throws(PolicyFileError) {
        let started = Latch()
        self.started = started
        self.hub = hub
        environment = Environment(
            metrics: metrics, clock: clock, wallTime: wallTime, log: log,
            isPaused: { !started.hasOpened || isPaused() })
        try reload(options)
    }

    /// Applies new options, or none of them if they are invalid. A URL that stays keeps its queue.
    package func reload(_ options: WebhookConfiguration) throws(PolicyFileError) {
        let settings = try WebhookSettings(options)
        let removed = endpoints.withLock { endpoints in
            var old = endpoints
            endpoints = [:]
            for url in options.urls {
                let client = OutboundHTTP(settings.route, connectionsMax: 1)
                let kept = old.removeValue(forKey: url)
                kept?.update(settings, client)
                endpoints[url] = kept ?? WebhookEndpoint(url: url, settings, client, environment)
            }
            let current = Array(endpoints.values)
            hub.setWebhooks(current.isEmpty ? [] : options.events) { events in
                for endpoint in current { endpoint.enqueue(events) }
            }
            return old.values
        }
        for endpoint in removed { endpoint.close(because: "its URL was removed") }
    }

    /// Call it once, when the process has locked its data directory. Blocks the calling thread.
    package func start(with saved: SavedWebhookEvents?) {
        defer { started.open() }
        guard let saved else { return }
        self.saved.withLock { $0 = saved }
        let all = endpoints.withLock { $0 }
        for endpoint in all.values { endpoint.load(from: saved) }
        do {
            let count = try saved.removeAll(besides: Array(all.keys))
            guard count > 0 else { return }
            environment.log(
                .warning, "webhooks: discarded the saved events of \(count) URLs that were removed")
        } catch {
            environment.log(.warning, "webhooks: \(error)")
        }
    }

    /// Sends the remaining events for up to `shutdownWait`, and then saves the rest. Blocks the
    /// calling thread.
    package func stop() {
        let all = endpoints.withLock { Array($0.values) }
        for endpoint in all { endpoint.hurry() }
        let deadline = environment.clock() + Self.shutdownWait
        while !all.allSatisfy(\.isIdle), !environment.isPaused(), environment.clock() < deadline {
            BlockingPool.pause(.milliseconds(10))
        }
        guard let saved = saved.withLock({ $0 }) else {
            for endpoint in all { endpoint.close(because: "the node is stopping") }
            return
        }
        for endpoint in all { endpoint.close(savingTo: saved) }
    }
}
