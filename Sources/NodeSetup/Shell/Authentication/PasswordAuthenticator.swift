import Base
import Policy

/// Checks user names and passwords against a password file, or against other `Users`.
///
/// Hashing runs on a bounded thread pool, which serves tenants, their addresses and the user names
/// of an address in rotation. If its queue is full, a client of the largest group gets "server
/// busy". Nothing is hashed for a connection that has closed.
///
/// A verified password is cached as an HMAC, so during a reconnect storm each client costs a few
/// microseconds instead of a password hash. So is a wrong one, for devices that keep retrying it.
/// The HMAC also covers the user's entry, so a change to the entry invalidates the cached value.
///
/// A correct `DeviceSecret` is accepted at once, without the pool and the cache. A wrong one waits
/// like any wrong password, because a faster refusal would show that the user exists.
package final class PasswordAuthenticator: Authenticator {
    /// The maximum numbers of cached correct and wrong passwords.
    package static let cachedPasswordsMax = 262_144
    package static let cachedFailuresMax = 65_536
    /// How long a wrong password is cached. A hash can also fail for lack of memory.
    package static let failureMilliseconds: UInt64 = 60_000

    /// Where a login looks its user up.
    struct Users: Sendable {
        /// Returns the entry and the identity of a login name, or nil if there is no such user.
        var find:
            @Sendable (String, AuthenticationRequest) -> (
                entry: PasswordEntry, principal: Principal
            )?
        /// See `PasswordTable.decoy`.
        var decoy: @Sendable (UInt64) -> PasswordEntry?
        /// The option that the log names for a refusal.
        var option: String
    }

    /// The result of looking a user up.
    package struct Lookup: Sendable {
        let found: (entry: any VerifiableHash, principal: Principal)?
        /// The option that the log names for a refusal.
        let option: String
        /// See `PasswordTable.decoy`.
        let decoy: @Sendable (UInt64) -> (any VerifiableHash)?

        package init(
            found: (entry: any VerifiableHash, principal: Principal)?, option: String,
            decoy: @escaping @Sendable (UInt64) -> (any VerifiableHash)?
        ) {
            self.found = found
            self.option = option
            self.decoy = decoy
        }
    }

    private struct Contents {
        var table: PasswordTable
        var rule: TenantRule
        /// The HMAC of each user's entry and verified password.
        var cached = TenantDividedCache<ExactName, [UInt8]>(
            countMax: PasswordAuthenticator.cachedPasswordsMax)
        /// When each `Attempt.failureKey` was found to be wrong.
        var failures = TenantDividedCache<[UInt8], WallTime>(
            countMax: PasswordAuthenticator.cachedFailuresMax)
    }

    /// One login with a password.
    private struct Attempt: Sendable {
        let user: String
        let password: [UInt8]
        let lookup: Lookup
        let proof: [UInt8]
        /// Covers the address too, so that nobody learns which passwords others have tried.
        let failureKey: [UInt8]
        /// Nil for all tenants without users, because a client can invent any number of those.
        let tenant: TenantName?

        var refusal: AuthenticationResult {
            let text = lookup.found == nil ? "unknown user" : "wrong password"
            return .refused(.badUserOrPassword(text).naming(option: lookup.option))
        }
    }

    private static let busy = AuthenticationResult.refused(
        .serverBusy("too many passwords are being checked"))

    private let contents: Guarded<Contents>
    private let pool: FairPool
    /// Tells which tenants have stored users.
    private let store: ConfigurationStore?
    /// A secret of this process, which makes the cached values useless outside it.
    private let key: [UInt8]

    private let wallTime: @Sendable () -> WallTime
    private let random: @Sendable (Int) -> [UInt8]

    package let methods = [ScramMachine.method]

    /// `random` returns the requested number of unpredictable bytes.
    package init(
        _ table: PasswordTable, pool: BlockingPool, rule: TenantRule,
        store: ConfigurationStore? = nil, wallTime: @escaping @Sendable () -> WallTime = { .zero },
        random: @escaping @Sendable (Int) -> [UInt8]
    ) {
        contents = Guarded(Contents(table: table, rule: rule))
        self.pool = FairPool(pool)
        self.store = store
        self.wallTime = wallTime
        self.random = random
        key = random(32)
    }

    /// Stops the threads. Logins that wait for one get no result.
    func stop() { pool.stop() }

    /// Installs a reloaded table and the tenant rule that goes with it.
    package func reload(_ table: PasswordTable, rule: TenantRule) {
        // Loops wait for this lock, so free the old table, which may be large, outside it.
        var table = table
        contents.withLock {
            swap(&$0.table, &table)
            $0.rule = rule
        }
    }

    /// Applies the removed users and changed passwords of `table`, but not its new users. Returns
    /// true if anything changed.
    func revoke(accordingTo table: PasswordTable) -> Bool {
        let (current, rule) = contents.withLock { ($0.table, $0.rule) }
        let restricted = current.restricted(toUsersOf: table)
        guard restricted.entries != current.entries else { return false }
        reload(restricted, rule: rule)
        return true
    }

    /// The fingerprint of the user's current entry; nil if there is no such user.
    func fingerprint(of user: String) -> UInt64? {
        contents.withLock { $0.table.entries[ExactName(user)] }?.fingerprint
    }

    /// The users of the current password file.
    var fileUsers: Users {
        Users(
            find: { [contents] name, request in
                let (entry, rule) = contents.withLock {
                    ($0.table.entries[ExactName(name)], $0.rule)
                }
                guard let entry else { return nil }
                let method = Login.Method.password(fingerprint: entry.fingerprint)
                return (entry, rule.principal(name, request, method: method))
            },
            decoy: { [contents] number in contents.withLock { $0.table.decoy(number) } },
            option: "authentication.passwordFile")
    }

    package func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        authenticate(request, in: fileUsers, passesUnknown: false, completion)
    }

    /// If `passesUnknown` is true, the result for an unknown user is `notMine`.
    func authenticate(
        _ request: AuthenticationRequest, in users: Users, passesUnknown: Bool,
        _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        if request.method == ScramMachine.method {
            return beginScram(request, in: users, passesUnknown: passesUnknown)
        }
        guard request.method == nil, let user = request.username else { return .notMine }
        let password = request.password ?? []
        let found = users.find(user, request)
        if found == nil, passesUnknown { return .notMine }
        if let found, case .secret = found.entry, found.entry.verify(password) {
            return .accepted(found.principal)
        }
        let lookup = Lookup(
            found: found.map { ($0.entry, $0.principal) }, option: users.option, decoy: users.decoy)
        return verify(request, of: user, lookup, completion)
    }

    /// Verifies the request's password. Follows the contract of `authenticate`.
    package func verify(
        _ request: AuthenticationRequest, of user: String, _ lookup: Lookup,
        _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        let (password, found) = (request.password ?? [], lookup.found)
        let proof = proof(user, password, found?.entry)
        if let found, isCached(proof, found.principal) { return .accepted(found.principal) }
        let address = Self.group(of: request.address)
        // Only a row shows that a tenant has users in a database.
        let granted = found?.principal.login?.grant == nil ? nil : found?.principal.tenant
        let attempt = Attempt(
            user: user, password: password, lookup: lookup, proof: proof,
            failureKey: Digest.sha256(proof + Array(address.utf8)),
            tenant: granted ?? tenantWithUsers(of: user, request))
        if hasFailed(attempt) { return attempt.refusal }
        // The groups do not depend on whether a local user exists, so the wait does not reveal it.
        let path = [attempt.tenant?.text ?? "", address, user]
        let cancellation = request.cancellation
        let isQueued = pool.submit(for: path) { [self] isDisplaced in
            if isDisplaced { return completion(Self.busy) }
            let isClosed = cancellation?.isCancelled == true
            completion(isClosed ? .refused(.unavailable("the client has left")) : verify(attempt))
        }
        return isQueued ? nil : Self.busy
    }

    /// One IPv6 host may use a whole /64.
    private static func group(of address: IPAddress?) -> String {
        address.map { $0.isV4 ? $0 : IPAddress(high: $0.high, low: 0) }?.description ?? ""
    }

    /// The tenant of a login, unless only the user name claims it and it has no users.
    private func tenantWithUsers(of user: String, _ request: AuthenticationRequest) -> TenantName? {
        let rule = contents.withLock { $0.rule }
        let tenant = rule.principal(user, request).tenant
        let hasUsers =
            tenant == rule.principal("", request).tenant
            || contents.withLock { $0.table.tenants.contains(tenant) }
            || store?.snapshot.hasUsers(in: tenant) == true
        return hasUsers ? tenant : nil
    }

    private func isCached(_ proof: [UInt8], _ principal: Principal) -> Bool {
        let key = Self.cacheKey(principal)
        let cached = contents.withLock { $0.cached.value(for: key, of: principal.tenant) }
        return cached.map { ConstantTime.equals($0, proof) } ?? false
    }

    /// Unknown users are cached like wrong passwords, so a fast refusal does not tell them apart.
    private func hasFailed(_ attempt: Attempt) -> Bool {
        let time = contents.withLock {
            $0.failures.value(for: attempt.failureKey, of: attempt.tenant)
        }
        // If the clock was set back, the difference wraps around and the entry has expired.
        return time.map { wallTime().milliseconds &- $0.milliseconds < Self.failureMilliseconds }
            ?? false
    }

    /// One login name may stand for a stored user, a user of the file and one of a database.
    private static func cacheKey(_ principal: Principal) -> ExactName {
        let name = principal.login?.name ?? principal.user
        if principal.login?.grant != nil { return ExactName("\0" + name) }
        guard case .storedPassword? = principal.login?.method else { return ExactName(name) }
        return ExactName("\u{1}" + name)
    }

    private func proof(_ user: String, _ password: [UInt8], _ entry: (any VerifiableHash)?)
        -> [UInt8]
    {
        let text = Array((entry?.text ?? "").utf8)
        return KeyedDigest.hmacSHA256(key: key, text + [0] + Array(user.utf8) + [0] + password)
    }

    private func verify(_ attempt: Attempt) -> AuthenticationResult {
        // An equal attempt may have been verified while this one waited.
        if hasFailed(attempt) { return attempt.refusal }
        if let (entry, principal) = attempt.lookup.found {
            if isCached(attempt.proof, principal) || entry.verify(attempt.password) {
                let key = Self.cacheKey(principal)
                contents.withLock {
                    $0.cached.insert(attempt.proof, for: key, of: principal.tenant)
                }
                return .accepted(principal)
            }
        } else {
            // Take as long as for a wrong password, so that timing does not reveal which users
            // exist.
            let number = KeyedDigest.hmacSHA256(key: key, [0] + Array(attempt.user.utf8))
                .reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            _ = (attempt.lookup.decoy(number) ?? fileUsers.decoy(number))?.verify(attempt.password)
        }
        let now = wallTime()
        contents.withLock { $0.failures.insert(now, for: attempt.failureKey, of: attempt.tenant) }
        return attempt.refusal
    }

    private func beginScram(
        _ request: AuthenticationRequest, in users: Users, passesUnknown: Bool
    ) -> AuthenticationResult {
        let nonce = Base64.encode(random(18))
        var machine = ScramMachine(serverNonce: nonce, decoyKey: key)
        var principal: Principal?
        let outcome = machine.receiveFirst(request.data) { name in
            let found = users.find(name, request)
            principal = found?.principal
            return found?.entry
        }
        switch outcome {
        case .failure(let refusal): return .refused(refusal)
        case .success(let reply):
            if principal == nil, passesUnknown { return .notMine }
            return .challenge(data: reply, ScramExchange(machine: machine, principal: principal))
        }
    }
}

/// The second and last step of SCRAM.
private struct ScramExchange: AuthenticationExchange {
    let machine: ScramMachine
    /// Nil for an unknown user, whose proof never matches.
    let principal: Principal?

    func receive(
        _ data: [UInt8], _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        switch machine.receiveFinal(data) {
        case .failure(let refusal): .refused(refusal)
        case .success(let reply):
            principal.map { .accepted($0, data: reply) }
                ?? .refused(.badUserOrPassword("unknown user"))
        }
    }
}
