import Base
import NodeSetup
import Policy

/// One callback URL with its queue, cache and circuit breakers, each divided by tenant. Safe to use
/// from any thread.
///
/// A loop only looks into the cache and queues the request. Everything else runs in a background
/// task. `timeout` starts when a request leaves the queue. Failures are never cached, and expired
/// decisions are never used.
final class Callback: Sendable {
    typealias Outcome = Result<CallbackResponse, OutboundHTTP.Failure>

    /// A question about a client.
    struct Query: Sendable {
        /// The encoded parameters, which a GET request has in its URL.
        let body: [UInt8]
        let client: CallbackClient
        let cancellation: Cancellation?
        /// After this time in the queue, the response might come too late to be used.
        var waitMax: Duration?
    }

    private struct Job: Sendable {
        let query: Query
        let key: [UInt8]
        let queuedAt: Instant
        let completion: @Sendable (Outcome) -> Void
    }

    /// The maximum number of waiting requests, and of their bytes.
    static let waitingMax = 16_384
    static let waitingBytesMax = 64 << 20
    static let requestBytesMax = 65_536
    /// A server may drop a longer request because of its size, so that is no sign of an outage.
    static let ordinaryRequestBytesMax = 8_192
    static let responseBytesMax = 262_144
    static let cacheBytesMax = 64 << 20
    /// A denial is reused only briefly, so that a newly permitted client does not have to wait.
    static let denialCacheTime = Duration.seconds(1)

    private struct State {
        var queue: CallbackQueue<Job>
        var cache = TenantResponseCaches<CallbackResponse>(bytesMax: Callback.cacheBytesMax)
        var circuits = CallbackCircuits()
    }

    /// The option group, such as `authentication.http`.
    private let name: String
    private let options: CallbackConfiguration
    private let parser: ResponseParser
    private let environment: ExternalAccessLoader.Environment
    private let client: OutboundHTTP
    /// Part of every cache key, so that the digests of passwords are useless on their own.
    private let salt = SecureRandom.bytes(16)
    private let state: Guarded<State>

    init(
        _ name: String, _ options: CallbackConfiguration, _ purpose: RequestTemplate.Purpose,
        _ environment: ExternalAccessLoader.Environment
    ) throws(PolicyFileError) {
        try ExternalAccessLoader.check(url: options.url, name + ".url")
        let route = try OutboundRoute(options.outbound, group: name, tokenFile: options.tokenFile)
        self.name = name
        self.options = options
        parser = ResponseParser(options, purpose)
        self.environment = environment
        state = Guarded(
            State(
                queue: CallbackQueue(
                    slotsMax: options.connections, waitingMax: Self.waitingMax,
                    bytesMax: Self.waitingBytesMax)))
        client = OutboundHTTP(
            route, connectionsMax: options.connections, requestsMax: options.connections)
    }

    /// Returns the outcome immediately, or returns nil and later calls `completion` exactly once.
    func ask(_ query: Query, _ completion: @escaping @Sendable (Outcome) -> Void) -> Outcome? {
        guard query.body.count <= Self.requestBytesMax else { return .success(.requestTooLong) }
        let (key, now) = (Digest.sha256(salt + query.body), environment.now())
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

    private static func suspended(after failure: String) -> Outcome {
        .failure(.failed("requests are suspended after: " + failure))
    }

    private func run(_ entries: [CallbackQueue<Job>.Entry]) {
        for entry in entries {
            BackgroundTasks.start { [self] in
                let outcome = await outcome(of: entry.request)
                run(
                    state.withLock {
                        $0.queue.finish(entry)
                        return $0.queue.start()
                    })
                entry.request.completion(outcome)
            }
        }
    }

    /// Sends the request, unless its time in the queue has made that pointless.
    private func outcome(of job: Job) async -> Outcome {
        let (query, now) = (job.query, environment.now())
        let isLate = query.waitMax.map { now > job.queuedAt + $0 } ?? false
        if isLate || query.cancellation?.isCancelled == true { return .failure(.busy) }
        let tenant = query.client.tenant
        let known = state.withLock { state -> Outcome? in
            if let decision = state.cache.value(for: job.key, of: tenant, now: now) {
                return .success(decision)
            }
            return state.circuits.admit(tenant, now: now, timeout: options.timeout)
                .map(Self.suspended)
        }
        if let known { return known }
        let result = await send(query.body)
        record(Outage(result), query)
        do {
            let response = try result.get()
            let decision = try parser.parse(response)
            keep(decision, job, bytes: response.body.count, askedAt: now)
            return .success(decision)
        } catch {
            return .failure(error)
        }
    }

    private func send(_ body: [UInt8]) async -> Result<OutboundHTTP.Response, OutboundHTTP.Failure>
    {
        var request = OutboundHTTP.Request(
            url: options.url, timeout: options.timeout, responseBytesMax: Self.responseBytesMax)
        if options.effectiveEncoding == .query {
            let base = String(options.url.prefix { $0 != "#" })
            request.url =
                base + (base.contains("?") ? "&" : "?") + String(decoding: body, as: UTF8.self)
        } else {
            let type = options.effectiveEncoding == .form ? "x-www-form-urlencoded" : "json"
            (request.headers, request.body) = ([("Content-Type", "application/" + type)], body)
        }
        do {
            return .success(try await client.send(request))
        } catch {
            return .failure(error)
        }
    }

    private func keep(_ decision: CallbackResponse, _ job: Job, bytes: Int, askedAt: Instant) {
        var time = options.cacheTime
        if decision.result != .allow { time = min(time, Self.denialCacheTime) }
        if let expiry = decision.identity.expiry {
            let remaining = expiry - Double(environment.wallTime().milliseconds) / 1_000
            time = min(time, .seconds(Int(min(max(remaining, 0), 86_400))))
        }
        guard time > .zero else { return }
        // A refused client can claim any tenant, so refusals are not charged to one.
        let tenant = decision.result == .allow ? job.query.client.tenant : nil
        let discarded = state.withLock {
            $0.cache.insert(
                decision, for: job.key, of: tenant, bytes: bytes, expiry: askedAt + time)
        }
        withExtendedLifetime(discarded) {}
    }

    /// Tells the circuit breakers why the server seems to be down, or nil if it has responded.
    private func record(_ outage: Outage?, _ query: Query) {
        if outage?.kind == .aborted, query.body.count > Self.ordinaryRequestBytesMax { return }
        let now = environment.now()
        let change = state.withLock { state in
            guard let outage else { return state.circuits.recordResponse(for: query.client.tenant) }
            return state.circuits.record(outage, of: query.client, now: now)
        }
        if let change { environment.warn("\(name): \(change)") }
    }
}
