import Base
import HTTP
import NodeSetup
import Policy

/// Identifies the caller of each request to one listener. Thread-safe.
///
/// Whether a request needs a key depends on this node's configuration and on its
/// `LoginRequirement`, never on the stored keys. Creating a stored key therefore cannot lock the
/// operator out, and deleting one cannot open the API.
struct Gatekeeper: Sendable {
    private let isLocalListener: Bool
    private let state: AdminState
    private let store: ConfigurationStore
    private let requirement: LoginRequirement?
    private let refusals: RefusalLog

    init(
        _ options: AdminOptions, state: AdminState, store: ConfigurationStore,
        _ requirement: LoginRequirement?
    ) {
        self.requirement = requirement
        isLocalListener = options.address.isLocal
        self.state = state
        self.store = store
        refusals = RefusalLog(options.logRefusal)
    }

    func caller(of request: RequestHead, _ route: Route, from origin: RequestOrigin) throws(Problem)
        -> Caller
    {
        let fileKeys = state.keyTable
        let generated = fileKeys.isEmpty ? state.generatedKey : nil
        let knowledge = requirement?.knowledge ?? .current
        let hasLogins = generated?.isRequired == true || requirement?.isInForce == true
        // Without a key file and without logins, this host is served without a key, under its
        // loopback names only.
        let servesHost = fileKeys.isEmpty && !hasLogins && isLocalListener
        let key = route.isOpen ? nil : Self.key(in: request.fields)
        let ownKeys = (try? generated?.table.get()) ?? fileKeys
        if let key, let caller = try owner(of: key, ownKeys, servesHost: servesHost) {
            guard let end = caller.expiresAt, end <= .current else { return caller }
            refusals.note(route, origin)
            throw .unauthorized(
                "keyExpired", "the key '\(caller.name)' has expired; create a new one")
        }
        if servesHost, !origin.isFromTrustedProxy { try checkHost(request) }
        if route.isOpen { return .anonymous }
        // A deleted key must not turn into a local administrator. An unknown key is ignored only if
        // no key has ever been stored.
        let ignoresKey = key == nil || store.snapshot.revision(of: .apiKey) == 0
        if servesHost, !origin.isProxied, ignoresKey {
            guard Self.serves(route, with: knowledge) else { throw .loginsUnknown }
            return .local
        }
        refusals.note(route, origin)
        let detail =
            servesHost && ignoresKey
            ? "a request through a proxy needs an API key, and the node has no admin.apiKeyFile"
            : "a valid API key is required; send Authorization: Bearer KEY"
                + Self.hint(hasLogins ? generated : nil)
        throw .unauthorized("keyInvalid", "\(detail) (client: \(origin.text))")
    }

    /// A request may wait for the cluster. It would then be carried out although the cluster has
    /// turned logins on while this node was away.
    private static func serves(_ route: Route, with knowledge: LoginRequirement.Knowledge) -> Bool {
        switch knowledge {
        case .current: true
        case .saved: route.earlyUse != nil
        case .unknown: route.earlyUse == .bootstrap
        }
    }

    private static func hint(_ generated: GeneratedKey?) -> String {
        guard let generated else { return "" }
        if let failure = generated.failure { return ". The node has no key of its own: \(failure)" }
        return ". The cluster has logins, so use a stored key or the one in \(generated.path)"
    }

    private static func key(in headers: [HTTPField]) -> String? {
        let parts = headers["authorization"]?.split(separator: " ", maxSplits: 1) ?? []
        if parts.count == 2, parts[0].lowercased() == "bearer" { return String(parts[1]) }
        return headers["x-api-key"]
    }

    /// Looks at the node's own keys first, which also work while the cluster has no quorum.
    private func owner(of key: String, _ ownKeys: APIKeyTable, servesHost: Bool) throws(Problem)
        -> Caller?
    {
        if let entry = ownKeys.entry(of: key) {
            return Caller(name: entry.name, source: .file, role: entry.role, tenant: entry.tenant)
        }
        guard store.isCurrent else {
            throw .unauthorized(
                "keyInvalid",
                "the key is not in admin.apiKeyFile or admin.key, and the node has not yet "
                    + "received the stored keys from its cluster; retry later, or "
                    + (servesHost ? "send no key from the node's host" : "use a file key"))
        }
        return store.snapshot.apiKey(withSecret: key).map {
            Caller(
                name: $0.name, source: .store, role: $0.role, tenant: $0.tenant,
                expiresAt: $0.expiresAt)
        }
    }

    /// Protects a listener without API keys from web pages in a local browser. A page could reach
    /// the port under its own host name that resolves to loopback (DNS rebinding), or send a
    /// cross-site request whose response it does not need.
    private func checkHost(_ request: RequestHead) throws(Problem) {
        if request.method != "GET", request.method != "HEAD", request.isFromForeignPage {
            throw Problem(
                .forbidden, "originForbidden",
                "without API keys, requests from other web pages are limited to GET and HEAD"
            ).endingConnection
        }
        guard let authority = request.host else { return }
        var host = authority[...]
        if let colon = host.lastIndex(of: ":"), !host.hasSuffix("]") { host = host[..<colon] }
        if ["localhost", "[::1]"].contains(host) || IPAddress(host)?.isLoopback == true { return }
        throw Problem(
            .misdirectedRequest, "hostUnknown",
            "without API keys only localhost and loopback addresses are served"
        ).endingConnection
    }
}

extension Problem {
    fileprivate static var loginsUnknown: Problem {
        Problem(
            .serviceUnavailable, "starting",
            "the node has not learned from its cluster whether this request needs an API key; see "
                + "/readyz or 'apus health', and retry"
        ).retryAfterOneSecond
    }

    fileprivate static func unauthorized(_ code: String, _ detail: String) -> Problem {
        var problem = Problem(.unauthorized, code, detail)
        problem.headers.append(HTTPField("WWW-Authenticate", "Bearer"))
        return problem.endingConnection
    }
}
