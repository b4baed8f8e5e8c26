import Base
import Integrations
import NodeSetup
import Policy

/// A node's access control over a database whose results and clock the test sets.
final class DatabaseRig: Sendable {
    /// What the database returns, and what it was asked.
    struct Script {
        var user = DatabaseRows(columns: ["password_hash"], rows: [["secret"]])
        var rules = DatabaseRows(columns: ["rule"], rows: [])
        var failure: DatabaseFailure?
        /// The parameters of each call.
        var calls: [[String?]] = []
        var clientID = "pump"
        var now = Instant(nanoseconds: 0)
    }

    /// Answers from the script.
    private struct Database: LoginDatabase {
        let script: Guarded<Script>
        let statements: [String]

        func run(_ parameters: [[[UInt8]?]]) throws(DatabaseFailure) -> [DatabaseRows] {
            let texts = parameters.joined().map { $0.map { String(decoding: $0, as: UTF8.self) } }
            script.withLock { $0.calls.append(texts) }
            let current = script.withLock { $0 }
            if let failure = current.failure { throw failure }
            return statements.map { $0.contains("acl") ? current.rules : current.user }
        }
    }

    static let rulesQuery = "SELECT * FROM acl"

    let script = Guarded(Script())
    let configuration: Configuration
    let access: AccessControl
    let factory: LoginDatabase.Factory

    init(
        order: [Configuration.AuthenticationMethod] = [.postgres],
        _ change: (inout PostgresConfiguration) -> Void = { _ in }
    ) throws {
        var configuration = Configuration()
        configuration.authentication.order = order
        configuration.authentication.postgres.query = "SELECT f(${username})"
        configuration.authentication.postgres.hash = .plain
        configuration.authentication.postgres.cacheTime = .zero
        change(&configuration.authentication.postgres)
        self.configuration = configuration
        factory = { [script] in Database(script: script, statements: $1) }
        let loader = ExternalAccessLoader(
            .init(
                wallTime: { .zero }, now: { [script] in script.withLock { $0.now } },
                database: factory, warn: { _ in }))
        access = try AccessControl(
            configuration, external: { loader.load($0) }, wallTime: { .zero },
            random: { Array(repeating: 7, count: $0) })
    }

    deinit { access.stop() }

    var calls: [[String?]] { script.withLock { $0.calls } }

    func setUser(_ rows: [[String?]], columns: [String] = ["password_hash"]) {
        script.withLock { $0.user = DatabaseRows(columns: columns, rows: rows) }
    }

    func setRules(_ rows: [[String?]], columns: [String] = ["rule"]) {
        script.withLock { $0.rules = DatabaseRows(columns: columns, rows: rows) }
    }

    func advance(_ seconds: Int) { script.withLock { $0.now = $0.now + .seconds(seconds) } }

    /// Returns `tenant:user`, or the reason code in hexadecimal and the text of the refusal.
    func logIn(_ name: String = "ann", _ password: String = "secret", at tenant: String = "") async
        -> String
    {
        switch await result(name, password, tenant) {
        case .accepted(let principal, _): "\(principal.tenant.text):\(principal.user)"
        case .refused(let refusal): "\(String(refusal.reasonCode, radix: 16)) \(refusal.text)"
        case .challenge, .notMine: ""
        }
    }

    func client() async -> ClientIdentity? {
        guard case .accepted(let principal, _) = await result("ann", "secret", "") else {
            return nil
        }
        return ClientIdentity(principal, clientID: "pump", peerAddress: "")
    }

    func allows(_ action: AccessAction, _ client: ClientIdentity) -> Bool {
        guard case .compiled(let compiled) = access.permissions(for: client) else { return true }
        return compiled.judge(action, of: client) == .allowed(needsDeliveryCheck: false)
    }

    private func result(_ name: String, _ password: String, _ tenant: String) async
        -> AuthenticationResult
    {
        var request = AuthenticationRequest()
        request.clientID = script.withLock { $0.clientID }
        request.username = name
        request.password = Array(password.utf8)
        request.listenerTenant = TenantName(tenant)
        return await withCheckedContinuation { continuation in
            let result = access.authenticate(request) { continuation.resume(returning: $0) }
            if let result { continuation.resume(returning: result) }
        }
    }
}
