import Base

/// Checks user names and passwords against a password file, or against other `Users`.
///
/// Hashing runs on a bounded thread pool. If its queue is full, the client gets "server busy". A
/// verified password is cached as an HMAC, so during a reconnect storm each client costs a few
/// microseconds instead of a password hash. The HMAC also covers the user's entry, so a change to
/// the entry invalidates the cached value.
package final class PasswordAuthenticator: Authenticator {
    /// The maximum number of cached passwords. When the cache is full, it is cleared and refills.
    package static let cachedPasswordsMax = 262_144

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

    private struct Contents {
        var table: PasswordTable
        var rule: TenantRule
        /// The HMAC of each user's entry and verified password.
        var cached: [String: [UInt8]] = [:]
    }

    private let contents: Guarded<Contents>
    private let pool: BlockingPool
    /// A secret of this process, which makes the cached values useless outside it.
    private let key: [UInt8]

    private let random: @Sendable (Int) -> [UInt8]

    package let methods = [ScramMachine.method]

    /// `random` returns the requested number of unpredictable bytes.
    package init(
        _ table: PasswordTable, pool: BlockingPool, rule: TenantRule,
        random: @escaping @Sendable (Int) -> [UInt8]
    ) {
        contents = Guarded(Contents(table: table, rule: rule))
        self.pool = pool
        self.random = random
        key = random(32)
    }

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
        contents.withLock { $0.table.entries[user] }?.fingerprint
    }

    /// The users of the current password file.
    var fileUsers: Users {
        Users(
            find: { [contents] name, request in
                let (entry, rule) = contents.withLock { ($0.table.entries[name], $0.rule) }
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
        if let found, let cached = contents.withLock({ $0.cached[Self.cacheKey(found.principal)] }),
            ConstantTime.equals(cached, proof(user, password, found.entry))
        {
            return .accepted(found.principal)
        }
        let submitted = pool.submit { [self] in completion(verify(user, password, found, users)) }
        return submitted ? nil : .refused(.serverBusy("too many passwords are being checked"))
    }

    /// One login name may stand for different stored users on the listeners of different tenants.
    private static func cacheKey(_ principal: Principal) -> String {
        let name = principal.login?.name ?? principal.user
        guard case .storedPassword? = principal.login?.method else { return name }
        return principal.tenant.text + ":" + name
    }

    private func proof(_ user: String, _ password: [UInt8], _ entry: PasswordEntry) -> [UInt8] {
        KeyedDigest.hmacSHA256(
            key: key, Array(entry.text.utf8) + [0] + Array(user.utf8) + [0] + password)
    }

    private func verify(
        _ user: String, _ password: [UInt8], _ found: (entry: PasswordEntry, principal: Principal)?,
        _ users: Users
    ) -> AuthenticationResult {
        guard let (entry, principal) = found else {
            // Take as long as for a wrong password, so that timing does not reveal which users
            // exist.
            let number = KeyedDigest.hmacSHA256(key: key, [0] + Array(user.utf8))
                .reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            _ = (users.decoy(number) ?? fileUsers.decoy(number))?.verify(password)
            return .refused(.badUserOrPassword("unknown user").naming(option: users.option))
        }
        guard entry.verify(password) else {
            return .refused(.badUserOrPassword("wrong password").naming(option: users.option))
        }
        let proof = self.proof(user, password, entry)
        contents.withLock { contents in
            if contents.cached.count >= Self.cachedPasswordsMax { contents.cached = [:] }
            contents.cached[Self.cacheKey(principal)] = proof
        }
        return .accepted(principal)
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
