import Base
import Glibc

/// The HTTP requests of the noisy tenant in a fairness run. Confined to the main thread, which they
/// block until they end or time out. The broker may refuse them; that is no error.
final class AdminAggressor {
    private static let interval = Duration.milliseconds(250)
    /// The rules are halved from this number until the broker accepts them.
    private static let rulesMax = 25_000
    private static let userNameBytes = 200
    /// A valid entry of a password file that no password matches. An import does not hash it again.
    private static let passwordHash =
        "$7$101$" + String(repeating: "A", count: 16) + "$" + String(repeating: "A", count: 86)
        + "=="

    private let admin: AdminProbe
    private let options: Fairness.Options
    private var nextRequest = Instant.zero
    private var ruleCount = AdminAggressor.rulesMax
    private var requests = 0
    private var accepted = 0
    private var connections: [Int32] = []

    /// Returns nil if the aggression does not use the API.
    init?(_ options: Fairness.Options, _ load: LoadOptions) throws {
        guard options.aggression.needsAdmin else { return nil }
        guard let admin = load.admin, admin.status("GET", "/api/v1/tenants") == 200 else {
            throw ScenarioError(
                "--aggressor \(options.aggression.rawValue) needs --admin, and an administrator's "
                    + "key in APUSCTL_API_KEY if that API requires one")
        }
        self.admin = admin
        self.options = options
    }

    deinit { pause() }

    /// Keeps the load up. Called repeatedly during a noisy phase.
    func proceed(now: Instant) {
        guard now >= nextRequest else { return }
        nextRequest = now + Self.interval
        if options.aggression == .rules { replaceRules() }
        if options.aggression == .users { importUsers() }
        if options.aggression == .api, connections.isEmpty { holdConnections() }
    }

    func pause() {
        for descriptor in connections { close(descriptor) }
        connections = []
    }

    /// Deletes the rules. The imported users stay.
    func finish(_ observer: any RunObserver) {
        if options.aggression == .rules { _ = admin.status("DELETE", path("rules")) }
        observer.began("the API accepted \(accepted) of the aggressor's \(requests) requests")
    }

    private func path(_ route: String) -> String { "/api/v1/\(route)?tenant=\(options.aggressor)" }

    private func send(_ method: String, _ route: String, _ body: String) -> Int? {
        let status = admin.status(method, path(route), body: body)
        requests += 1
        if let status, status < 300 { accepted += 1 }
        return status
    }

    /// No rule matches, so every check reads all of them. Each version differs from the last.
    private func replaceRules() {
        let rules = (0..<ruleCount).map { "deny subscribe s/\($0 + requests)/%c/#\\n" }.joined()
        let status = send("PUT", "rules", #"{"text": "default allow\n\#(rules)"}"#)
        if let status, (400..<500).contains(status) { ruleCount = max(ruleCount / 2, 1) }
    }

    private func importUsers() {
        let padding = String(repeating: "x", count: Self.userNameBytes)
        let users = (0..<options.size.items).map {
            #"{"name": "\#(requests)-\#($0)\#(padding)", "passwordHash": "\#(Self.passwordHash)"}"#
        }
        _ = send("POST", "import/users", #"{"users": [\#(users.joined(separator: ","))]}"#)
    }

    /// Each connection announces a body and never sends it.
    private func holdConnections() {
        for _ in 0..<options.size.clients {
            requests += 1
            guard let descriptor = admin.begin("POST", path("publish"), bodyBytes: 100) else {
                return
            }
            connections.append(descriptor)
            accepted += 1
        }
    }
}
