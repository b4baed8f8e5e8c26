import Base
import Policy

/// One callback URL with its cache and circuit breaker. Safe to use from any thread.
///
/// A loop only looks into the cache. Everything else runs in a background task, and every failure
/// ends within `timeout`. Failures are never cached, and expired decisions are never used.
final class Callback: Sendable {
    typealias Outcome = Result<CallbackResponse, OutboundHTTP.Failure>

    /// The maximum number of requests in flight or waiting for a connection, and of their bytes.
    static let pendingMax = 16_384
    static let pendingBytesMax = 64 << 20
    static let responseBytesMax = 262_144
    static let cacheBytesMax = 64 << 20
    /// A denial is reused only briefly, so that a newly permitted client does not have to wait.
    static let denialCacheTime = Duration.seconds(1)

    private struct State: Sendable {
        var cache = ResponseCache<CallbackResponse>(bytesMax: Callback.cacheBytesMax)
        var breaker = CircuitBreaker()
        var lastFailure = ""
        var pending = 0
        var pendingBytes = 0
    }

    /// The option group, such as `authentication.http`.
    private let name: String
    private let options: CallbackConfiguration
    private let fields: Set<String>
    private let headers: [(name: String, value: String)]
    private let environment: ExternalAccessLoader.Environment
    private let client: OutboundHTTP
    /// Part of every cache key, so that the digests of passwords are useless on their own.
    private let salt = SecureRandom.bytes(16)
    private let state = Guarded(State())

    /// `fields` are the optional fields of an `allow`.
    init(
        _ name: String, _ options: CallbackConfiguration, fields: Set<String>,
        _ environment: ExternalAccessLoader.Environment
    ) throws(PolicyFileError) {
        try ExternalAccessLoader.check(
            url: options.url, name + ".url", authorities: options.authorities)
        headers = try [("Content-Type", "application/json")] + Self.credentials(options.tokenFile)
        self.name = name
        self.options = options
        self.fields = fields
        self.environment = environment
        client = OutboundHTTP(
            connectionsMax: options.connections, requestsMax: Self.pendingMax,
            authorities: options.authorities, authoritiesOption: name + ".authorities")
    }

    private static func credentials(_ path: String) throws(PolicyFileError) -> [(String, String)] {
        if path.isEmpty { return [] }
        let token = try ExternalAccessLoader.secret(in: path)
        guard (1...8_192).contains(token.count), token.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            throw PolicyFileError(
                path: path, problem: "must hold one line of 1 to 8192 ASCII characters, no spaces",
                remedy: "create a token with: openssl rand -hex 32")
        }
        return [("Authorization", "Bearer " + String(decoding: token, as: UTF8.self))]
    }

    /// Returns the outcome immediately, or returns nil and later calls `completion` exactly once.
    func ask(_ body: [UInt8], _ completion: @escaping @Sendable (Outcome) -> Void) -> Outcome? {
        let key = Digest.sha256(salt + body)
        let now = environment.now()
        let immediate = state.withLock { state -> Outcome? in
            if let decision = state.cache.value(for: key, now: now) { return .success(decision) }
            guard state.pending < Self.pendingMax, state.pendingBytes < Self.pendingBytesMax else {
                return .failure(.busy)
            }
            guard state.breaker.admit(now: now, timeout: options.timeout) else {
                return .failure(.failed("requests are suspended after: " + state.lastFailure))
            }
            state.pending += 1
            state.pendingBytes += body.count
            return nil
        }
        if let immediate { return immediate }
        BackgroundTasks.start { [self] in
            let outcome = await send(body, key: key, askedAt: now)
            state.withLock {
                $0.pending -= 1
                $0.pendingBytes -= body.count
            }
            completion(outcome)
        }
        return nil
    }

    private func send(_ body: [UInt8], key: [UInt8], askedAt: Instant) async -> Outcome {
        let response: OutboundHTTP.Response
        do {
            response = try await client.send(
                .init(
                    url: options.url, headers: headers, body: body, timeout: options.timeout,
                    responseBytesMax: Self.responseBytesMax))
        } catch {
            record(outage: error.description)
            return .failure(error)
        }
        // Other errors may be caused by one client's input, and must not lock out the others.
        let isOutage = [502, 503, 504].contains(response.status)
        record(outage: isOutage ? "status \(response.status)" : nil)
        do {
            let decision = try CallbackResponse.parse(response, fields: fields)
            keep(decision, key: key, bytes: response.body.count, askedAt: askedAt)
            return .success(decision)
        } catch {
            return .failure(error)
        }
    }

    private func keep(_ decision: CallbackResponse, key: [UInt8], bytes: Int, askedAt: Instant) {
        var time = options.cacheTime
        if decision.result != .allow { time = min(time, Self.denialCacheTime) }
        if let expiry = decision.expiresAt {
            let remaining = expiry - Double(environment.wallTime().milliseconds) / 1_000
            time = min(time, .seconds(Int(min(max(remaining, 0), 86_400))))
        }
        guard time > .zero else { return }
        let discarded = state.withLock {
            $0.cache.insert(decision, for: key, bytes: bytes, expiry: askedAt + time)
        }
        withExtendedLifetime(discarded) {}
    }

    /// Tells the circuit breaker why the server seems to be down, or nil if it has responded.
    private func record(outage: String?) {
        let now = environment.now()
        let hasChanged = state.withLock { state in
            let wasOpen = state.breaker.isOpen
            if let outage {
                state.lastFailure = outage
                state.breaker.recordFailure(now: now)
            } else {
                state.breaker.recordSuccess()
            }
            return state.breaker.isOpen != wasOpen
        }
        guard hasChanged else { return }
        environment.warn(
            outage.map { "\(name): suspending requests until the callback responds again: \($0)" }
                ?? "\(name): the callback responds again")
    }
}
