import Base
import NodeSetup
import Policy

/// The keys at `authentication.jwt.jwksURL`. Safe to use from any thread.
///
/// The set is fetched at startup, at every `jwksRefresh`, and when none of its keys verifies a
/// token. At most one fetch runs at a time, and clients cannot cause more than one a second. If
/// a fetch fails, the earlier keys stay in use until they are `ageMax` old. While the server's
/// `Retry-After` lasts, nothing is fetched.
final class RemoteKeySet: Sendable {
    static let ageMax = Duration.seconds(86_400)
    private static let fetchIntervalMin = Duration.seconds(1)
    /// The longest pause that a server can ask for, because it delays new keys.
    private static let retryAfterMax = Duration.seconds(300)
    /// The pause after status 429 without `Retry-After`.
    private static let retryAfterDefault = Duration.seconds(10)
    private static let timeout = Duration.seconds(5)
    /// The maximum number of logins that wait for a fetch. It is below
    /// `TokenAuthenticator.pendingMax`, so that they leave room for tokens with known keys.
    private static let waitingMax = 4_096

    private struct State: Sendable {
        var keys: [TokenKey] = []
        var fetchedAt: Instant?
        var attemptedAt: Instant?
        /// Why the last fetch failed, or nil if it succeeded.
        var problem: String?
        /// The end of the pause that the server has asked for.
        var pausedUntil = Instant.zero
        /// What has been logged about the skipped keys of the current set.
        var warnings: [String] = []
        var fetch: Task<Void, Never>?
        var waiting = 0
    }

    /// The `LoginGrant.source` of all keys of the set, so key rotation disconnects nobody.
    let source: UInt64
    private let options: JWTConfiguration
    private let environment: ExternalAccessLoader.Environment
    private let client: OutboundHTTP
    private let state: Guarded<State>

    init(
        _ options: JWTConfiguration, after previous: RemoteKeySet?,
        _ environment: ExternalAccessLoader.Environment
    ) throws(PolicyFileError) {
        try ExternalAccessLoader.check(url: options.jwksURL, "authentication.jwt.jwksURL")
        self.options = options
        self.environment = environment
        source = TokenKey.source(of: Array(options.jwksURL.utf8))
        client = OutboundHTTP(
            try OutboundRoute(options.outbound, group: "authentication.jwt"), connectionsMax: 1)
        var first = State()
        if let previous, previous.source == source {
            (first.keys, first.fetchedAt) = previous.state.withLock { ($0.keys, $0.fetchedAt) }
        }
        state = Guarded(first)
    }

    /// Fetches the set now and periodically, for as long as this object exists.
    func startRefreshing() {
        BackgroundTasks.start { [weak self, interval = options.jwksRefresh] in
            while await self?.refresh() != nil { await BackgroundTasks.pause(interval) }
        }
    }

    /// Waits for a fetch, and returns the keys that then fit the header, except those in `tried`.
    func fetchKeys(for header: TokenHeader, except tried: [TokenKey])
        async throws(AuthenticationRefusal) -> [TokenKey]
    {
        let start = environment.now()
        let waiting = state.withLock {
            $0.waiting += 1
            return $0.waiting
        }
        defer { state.withLock { $0.waiting -= 1 } }
        guard waiting <= Self.waitingMax else {
            throw .serverBusy("too many logins are waiting for the key set")
        }
        await refresh()
        func untried() -> [TokenKey] {
            fitting(header).filter { key in !tried.contains { $0.fingerprint == key.fingerprint } }
        }
        // A fetch that was already running may have read the set before the token's key was added.
        let isStale = state.withLock { $0.problem == nil && $0.attemptedAt ?? start < start }
        if isStale, untried().isEmpty { await refresh() }
        let fetched = untried()
        // If the token's key ID is known, a wrong signature is more likely than a new key.
        let isKnown = header.kid != nil && tried.contains { $0.id == header.kid }
        if fetched.isEmpty, !isKnown, let problem = state.withLock({ $0.problem }) {
            throw .unavailable("the key set cannot be fetched: \(problem)")
                .naming(option: "authentication.jwt.jwksURL")
        }
        return fetched
    }

    func fitting(_ header: TokenHeader) -> [TokenKey] {
        let (keys, fetchedAt) = state.withLock { ($0.keys, $0.fetchedAt) }
        guard let fetchedAt, environment.now() < fetchedAt + Self.ageMax else { return [] }
        return keys.filter { $0.fits(header) }
    }

    /// Starts a fetch unless one is running or the server has asked for a pause, and waits for it.
    private func refresh() async {
        guard environment.now() >= state.withLock({ $0.pausedUntil }) else { return }
        let running = state.withLock { state in
            let task = state.fetch ?? Task { await self.fetch() }
            state.fetch = task
            return task
        }
        await running.value
    }

    private func fetch() async {
        let now = environment.now()
        if let last = state.withLock({ $0.attemptedAt }), now < last + Self.fetchIntervalMin {
            await BackgroundTasks.pause(last + Self.fetchIntervalMin - now)
        }
        let start = environment.now()
        let (keys, problem) = await download()
        let isNews = state.withLock { state in
            if let keys { (state.keys, state.fetchedAt) = (keys, start) }
            state.attemptedAt = start
            state.fetch = nil
            defer { state.problem = problem }
            return (state.problem == nil) != (problem == nil)
        }
        guard isNews else { return }
        environment.warn(
            "authentication.jwt.jwksURL: "
                + (problem.map { "cannot fetch the key set: \($0)" } ?? "fetched the key set again")
        )
    }

    /// A valid set without keys replaces the earlier keys, because that is how they are withdrawn.
    private func download() async -> (keys: [TokenKey]?, problem: String?) {
        let response: OutboundHTTP.Response
        do {
            response = try await client.send(
                .init(
                    url: options.jwksURL, headers: [("Accept", "application/json")],
                    timeout: Self.timeout))
        } catch {
            return (nil, error.description)
        }
        guard response.status == 200 else {
            pause(after: response)
            return (nil, "status \(response.status)")
        }
        guard let set = WebKeySet(response.body) else {
            return (nil, "the response is not a key set of at most \(WebKeySet.keysMax) keys")
        }
        report(set.warnings)
        var keys = set.keys
        for index in keys.indices { keys[index].source = source }
        return (keys, keys.isEmpty ? "it has no supported signing key" : nil)
    }

    private func pause(after response: OutboundHTTP.Response) {
        let asked = Duration.seconds(max(response.retryAfterSeconds, 0))
        let length = asked == .zero && response.status == 429 ? Self.retryAfterDefault : asked
        let end = environment.now() + min(length, Self.retryAfterMax)
        state.withLock { $0.pausedUntil = end }
    }

    /// Logs each skipped key once, and not again at every fetch.
    private func report(_ warnings: [String]) {
        let logged = state.withLock { state in
            defer { state.warnings = warnings }
            return state.warnings
        }
        for warning in warnings where !logged.contains(warning) {
            environment.warn("authentication.jwt.jwksURL: " + warning)
        }
    }
}
