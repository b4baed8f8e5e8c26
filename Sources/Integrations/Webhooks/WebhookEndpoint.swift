import Base
import FoundationEssentials
import Policy

/// Posts events to one URL one batch at a time, and retries a batch that fails.
///
/// Safe to use from any thread. A task runs only while events are queued. Bounded by
/// `webhooks.queueBytes` plus one batch.
final class WebhookEndpoint: Sendable {
    private static let firstRetryDelay = Duration.milliseconds(250)
    private static let retryDelayMax = Duration.seconds(30)
    /// How soon a waiting task notices that it may continue.
    private static let pauseStep = Duration.milliseconds(100)
    private static let warningInterval = Duration.seconds(60)
    /// The statuses that reject the batch itself, so that a retry would only hold up later events.
    private static let finalStatuses = [400, 422]

    private struct State {
        var settings: WebhookSettings
        var client: OutboundHTTP
        var queue = WebhookQueue()
        /// The events of the current batch that have no outcome yet.
        var inFlight: ArraySlice<EncodedPlatformEvent> = []
        var isRunning = false
        /// Set at shutdown: batches are sent without delay.
        var isHurried = false
        var isClosed = false
        var isFailing = false
        var unloggedDiscards = 0
        var nextWarning: Instant?
    }

    /// The outcome of one request.
    private enum Attempt {
        case delivered
        /// An outage is a failure that says nothing about the batch.
        case failed(String, isOutage: Bool)
        case rejected(String)
        case tooLarge
    }

    private let url: String
    /// The endpoint in log lines. It omits the path, which may contain a token.
    private let name: String
    private let environment: Webhooks.Environment
    private let state: Guarded<State>

    init(
        url: String, _ settings: WebhookSettings, _ client: OutboundHTTP,
        _ environment: Webhooks.Environment
    ) {
        self.url = url
        let parsed = URL(string: url)
        name = "webhook " + (parsed?.host ?? "") + (parsed?.port.map { ":\($0)" } ?? "")
        self.environment = environment
        state = Guarded(State(settings: settings, client: client))
    }

    var isIdle: Bool { state.withLock { !$0.isRunning } }

    func update(_ settings: WebhookSettings, _ client: OutboundHTTP) {
        state.withLock { ($0.settings, $0.client) = (settings, client) }
    }

    func hurry() { state.withLock { $0.isHurried = true } }

    /// Discards the remaining events and accepts no more.
    func close(because reason: String) { discard(close().count, because: reason) }

    /// Saves the remaining events and accepts no more. Blocks the calling thread.
    func close(savingTo saved: SavedWebhookEvents) {
        let events = close()
        do {
            if !events.isEmpty {
                try saved.save(events, for: url)
                environment.log(.notice, "\(name): saved \(events.count) events for the next start")
            }
            discard(0, because: "the node is stopping")
        } catch {
            discard(events.count, because: "\(error)")
        }
    }

    /// Puts the saved events before all others. Call it while `Environment.isPaused` holds.
    func load(from saved: SavedWebhookEvents) {
        do {
            let events = try saved.take(for: url)
            add(events, isOldest: true)
        } catch {
            environment.log(.warning, "\(name): cannot load the saved events: \(error)")
        }
    }

    func enqueue(_ events: [EncodedPlatformEvent]) {
        let tenants = state.withLock { $0.settings.tenants }
        let wanted = tenants.isEmpty ? events : events.filter { tenants.contains($0.tenant) }
        add(wanted, isOldest: false)
    }

    private func add(_ events: [EncodedPlatformEvent], isOldest: Bool) {
        guard !events.isEmpty else { return }
        let starts = state.withLock { state -> Bool in
            guard !state.isClosed else { return false }
            environment.metrics.queued.add(events.count)
            let added = isOldest ? events + state.queue.takeAll() : events
            let discarded = state.queue.append(added, bytesMax: state.settings.options.queueBytes)
            settle(discarded, isDelivered: false, &state)
            defer { state.isRunning = true }
            return !state.isRunning
        }
        if starts { BackgroundTasks.start { [self] in await run() } }
    }

    /// Returns the remaining events, oldest first.
    private func close() -> [EncodedPlatformEvent] {
        state.withLock { state -> [EncodedPlatformEvent] in
            let remaining = Array(state.inFlight) + state.queue.takeAll()
            state.inFlight = []
            state.isClosed = true
            return remaining
        }
    }

    /// Counts events as discarded, and logs them with those that no line has reported yet.
    private func discard(_ count: Int, because reason: String) {
        let total = state.withLock { state -> Int in
            settle(count, isDelivered: false, &state)
            return state.unloggedDiscards
        }
        if total > 0 { environment.log(.warning, "\(name): discarded \(total) events; \(reason)") }
    }

    /// Counts events that have left the queue for good.
    private func settle(_ count: Int, isDelivered: Bool, _ state: inout State) {
        let metrics = environment.metrics
        (isDelivered ? metrics.delivered : metrics.discarded).add(count)
        metrics.queued.add(-count)
        if !isDelivered { state.unloggedDiscards += count }
    }

    private func run() async {
        while environment.isPaused(), !state.withLock({ $0.isClosed }) {
            await BackgroundTasks.pause(Self.pauseStep)
        }
        repeat {
            await pause(state.withLock { $0.settings.options.batchDelay }) {
                $0.isHurried || $0.queue.hasFullBatch(size: $0.settings.options.batchSize)
            }
            let batch = state.withLock { state in
                let batch = state.queue.takeBatch(size: state.settings.options.batchSize)
                state.inFlight = batch[...]
                return batch
            }
            await deliverInParts(batch[...])
        } while continuesRunning()
    }

    /// Halves a batch that the server finds too large, down to single events.
    private func deliverInParts(_ batch: ArraySlice<EncodedPlatformEvent>) async {
        guard !batch.isEmpty, !state.withLock({ $0.isClosed }) else { return }
        let outcome = await deliver(batch)
        guard case .tooLarge = outcome, batch.count > 1 else {
            return finish(count: batch.count, outcome)
        }
        await deliverInParts(batch.prefix(batch.count / 2))
        await deliverInParts(batch.dropFirst(batch.count / 2))
    }

    private func continuesRunning() -> Bool {
        state.withLock { state in
            state.isRunning = state.queue.count > 0
            return state.isRunning
        }
    }

    /// Waits for `span`, or until `isOver` holds.
    private func pause(_ span: Duration, until isOver: (State) -> Bool) async {
        var left = span
        while left > .zero, !state.withLock({ $0.isClosed || isOver($0) }) {
            let step = min(left, Self.pauseStep)
            await BackgroundTasks.pause(step)
            left -= step
        }
    }

    /// Posts a batch until it is accepted or rejected, or `webhooks.retryTime` has passed.
    private func deliver(_ batch: ArraySlice<EncodedPlatformEvent>) async -> Attempt {
        let items = Array(batch.map(\.json).joined(separator: [UInt8(ascii: ",")]))
        let body = Array("{\"events\":[".utf8) + items + Array("]}".utf8)
        let digits = String(hexEncoding: SecureRandom.bytes(16))
        let id = "msg_" + digits
        var failedAt = environment.clock()
        var retries = WebhookRetryTime()
        var delay = Self.firstRetryDelay
        while true {
            let attempt = await post(body, id: id)
            if case .delivered = attempt { return attempt }
            environment.metrics.failedRequests.add(1)
            let (retryTime, wasHurried) = state.withLock {
                ($0.settings.options.retryTime, $0.isHurried)
            }
            guard case .failed(let reason, let isOutage) = attempt else { return attempt }
            let now = environment.clock()
            retries.recordFailure(after: now - failedAt, isOutage: isOutage)
            failedAt = now
            if retries.isOver(limit: retryTime) { return attempt }
            warn("\(reason); retrying")
            await pause(delay) { $0.isHurried && !wasHurried }
            if state.withLock({ $0.isClosed }) { return attempt }
            delay = min(delay * 2, Self.retryDelayMax)
        }
    }

    private func post(_ body: [UInt8], id: String) async -> Attempt {
        let (settings, client) = state.withLock { ($0.settings, $0.client) }
        let seconds = environment.wallTime().milliseconds / 1_000
        let headers = settings.signer.headers(id: id, seconds: seconds, body: body)
        var request = OutboundHTTP.Request(
            url: url, headers: headers + [("Content-Type", "application/json")], body: body,
            timeout: settings.options.timeout)
        request.needsOnlyStatus = true
        do {
            let status = try await client.send(request).status
            if (200..<300).contains(status) { return .delivered }
            if status == 413 { return .tooLarge }
            let reason = "the server responded with status \(status)"
            if Self.finalStatuses.contains(status) { return .rejected(reason) }
            return .failed(reason, isOutage: WebhookRetryTime.outageStatuses.contains(status))
        } catch {
            return switch error {
            case .busy, .unreachable: .failed(error.description, isOutage: true)
            case .timedOut, .failed: .failed(error.description, isOutage: false)
            }
        }
    }

    private func finish(count: Int, _ outcome: Attempt) {
        let reason: String? =
            switch outcome {
            case .delivered: nil
            case .tooLarge: "the server responded with status 413"
            case .failed(let reason, _), .rejected(let reason): reason
            }
        let (hasRecovered, hasDiscards) = state.withLock { state in
            guard !state.isClosed else { return (false, false) }
            settle(count, isDelivered: reason == nil, &state)
            state.inFlight.removeFirst(count)
            defer { if reason == nil { state.isFailing = false } }
            return (state.isFailing && reason == nil, state.unloggedDiscards > 0)
        }
        if hasRecovered { environment.log(.notice, "\(name): accepts events again") }
        if hasDiscards {
            let overflow = "the queue was full (webhooks.queueBytes), or an event exceeded 512 KiB"
            warn(reason ?? overflow, isFailure: false)
        }
    }

    /// Logs a problem with the discards since the last line, at most once per `warningInterval`.
    private func warn(_ problem: String, isFailure: Bool = true) {
        let now = environment.clock()
        let discards = state.withLock { state -> Int? in
            guard !state.isClosed, now >= state.nextWarning ?? now else { return nil }
            state.nextWarning = now + Self.warningInterval
            state.isFailing = state.isFailing || isFailure
            defer { state.unloggedDiscards = 0 }
            return state.unloggedDiscards
        }
        guard let discards else { return }
        let suffix = discards > 0 ? "; discarded \(discards) events" : ""
        environment.log(.warning, "\(name): \(problem.escapedForLog)\(suffix)")
    }
}
