import Base
import Policy

/// One outside service with its queue, cache and circuit breakers, each divided by tenant. Safe to
/// use from any thread.
///
/// A loop only looks into the cache and queues the request. Everything else runs on the threads of
/// the service. Its timeout starts when a request leaves the queue. Failures are never cached, and
/// expired decisions are never used.
final class Callback<Service: CallbackService>: Sendable {
    typealias Outcome = Result<Service.Response, CallbackFailure>

    /// A question about a client.
    struct Query: Sendable {
        /// The encoded parameters. Equal ones share a cached response.
        let body: [UInt8]
        let client: CallbackClient
        let cancellation: Cancellation?
        /// After this time in the queue, the response might come too late to be used.
        var waitMax: Duration?
        /// Whether an `allow` may be cached.
        var keepsAllow = true
    }

    private struct Job: Sendable {
        let query: Query
        let key: [UInt8]
        let queuedAt: Instant
        let completion: @Sendable (Outcome) -> Void
    }

    private struct State {
        var queue: CallbackQueue<Job>
        var cache = TenantResponseCaches<Service.Response>(bytesMax: CallbackLimits.cacheBytesMax)
        var circuits = CallbackCircuits(subject: Service.subject)
    }

    /// The option group, such as `authentication.http`.
    private let name: String
    private let service: Service
    private let limits: CallbackLimits
    private let environment: ExternalAccessLoader.Environment
    /// Part of every cache key, so that the digests of passwords are useless on their own.
    private let salt = SecureRandom.bytes(16)
    private let state: Guarded<State>

    init(
        _ name: String, _ service: Service, _ limits: CallbackLimits,
        _ environment: ExternalAccessLoader.Environment
    ) {
        self.name = name
        self.service = service
        self.limits = limits
        self.environment = environment
        state = Guarded(
            State(
                queue: CallbackQueue(
                    slotsMax: limits.connections, waitingMax: CallbackLimits.waitingMax,
                    bytesMax: CallbackLimits.waitingBytesMax)))
        // Callbacks are created off the loops, which later start their tasks through this thread.
        _ = BackgroundTasks.thread
    }

    /// Returns the outcome immediately, or returns nil and later calls `completion` exactly once.
    func ask(_ query: Query, _ completion: @escaping @Sendable (Outcome) -> Void) -> Outcome? {
        guard query.body.count <= CallbackLimits.requestBytesMax else {
            return Service.requestTooLong
        }
        let (key, now) = (key(query), environment.now())
        let tenant = query.client.tenant
        let immediate = state.withLock { state -> Outcome? in
            state.cache.value(for: key, of: tenant, now: now).map { .success($0) }
                ?? state.circuits.refusal(for: tenant, now: now).map(Self.suspended)
        }
        if let immediate { return immediate }
        let job = Job(query: query, key: key, queuedAt: now, completion: completion)
        let (refused, started) = state.withLock {
            ($0.queue.add(job, of: query.client, bytes: query.body.count), $0.queue.start())
        }
        if let refused { BackgroundTasks.start { refused.completion(.failure(.busy)) } }
        run(started)
        return nil
    }

    /// Replaces the cached response to a query, after the caller has learnt more about it.
    func keep(_ response: Service.Response, for query: Query, askedAt: Instant) {
        keep(response, key: key(query), of: query.client.tenant, askedAt: askedAt)
    }

    private func key(_ query: Query) -> [UInt8] { Digest.sha256(salt + query.body) }

    private static func suspended(after failure: String) -> Outcome {
        .failure(.failed("requests are suspended after: " + failure))
    }

    private func run(_ entries: [CallbackQueue<Job>.Entry]) {
        for entry in entries { service.send(entry.request.query.body) { self.begin(entry) } }
    }

    private func begin(_ entry: CallbackQueue<Job>.Entry) -> Service.Completion? {
        let (job, now) = (entry.request, environment.now())
        if let known = knownOutcome(of: job, now: now) {
            finish(entry, known)
            return nil
        }
        return { [self] outcome, outage in
            record(outage, job.query)
            if case .success(let response) = outcome, job.query.keepsAllow || !response.isAllowing {
                keep(response, key: job.key, of: job.query.client.tenant, askedAt: now)
            }
            finish(entry, outcome)
        }
    }

    private func finish(_ entry: CallbackQueue<Job>.Entry, _ outcome: Outcome) {
        run(
            state.withLock {
                $0.queue.finish(entry)
                return $0.queue.start()
            })
        entry.request.completion(outcome)
    }

    /// Nil if the request must be sent. Its time in the queue may have made that pointless.
    private func knownOutcome(of job: Job, now: Instant) -> Outcome? {
        let query = job.query
        let isLate = query.waitMax.map { now > job.queuedAt + $0 } ?? false
        if isLate || query.cancellation?.isCancelled == true { return .failure(.busy) }
        let tenant = query.client.tenant
        return state.withLock { state -> Outcome? in
            if let decision = state.cache.value(for: job.key, of: tenant, now: now) {
                return .success(decision)
            }
            return state.circuits.admit(tenant, now: now, timeout: limits.timeout)
                .map(Self.suspended)
        }
    }

    private func keep(
        _ response: Service.Response, key: [UInt8], of tenant: TenantName, askedAt: Instant
    ) {
        var time = limits.cacheTime
        if !response.isAllowing { time = min(time, CallbackLimits.denialCacheTime) }
        if let expiry = response.expiry {
            let remaining = expiry - Double(environment.wallTime().milliseconds) / 1_000
            time = min(time, .seconds(Int(min(max(remaining, 0), 86_400))))
        }
        guard time > .zero else { return }
        // A refused client can claim any tenant, so refusals are not charged to one.
        let owner = response.isAllowing ? tenant : nil
        let discarded = state.withLock {
            $0.cache.insert(
                response, for: key, of: owner, bytes: response.bytes, expiry: askedAt + time)
        }
        withExtendedLifetime(discarded) {}
    }

    /// Tells the circuit breakers why the server seems to be down, or nil if it has responded.
    private func record(_ outage: Outage?, _ query: Query) {
        if outage?.kind == .aborted, query.body.count > CallbackLimits.ordinaryRequestBytesMax {
            return
        }
        let now = environment.now()
        let change = state.withLock { state in
            guard let outage else { return state.circuits.recordResponse(for: query.client.tenant) }
            return state.circuits.record(outage, of: query.client, now: now)
        }
        if let change { environment.warn("\(name): \(change)") }
    }
}
