import Base

/// Checks user names and passwords against a password file.
///
/// Hashing runs on a bounded thread pool. If its queue is full, the client gets "server busy". A
/// verified password is cached as an HMAC, so during a reconnect storm each client costs a few
/// microseconds instead of a password hash. The HMAC also covers the user's entry, so a change to
/// the entry invalidates the cached value.
package final class PasswordAuthenticator: Authenticator {
    /// The maximum number of cached passwords. When the cache is full, it is cleared and refills.
    package static let cachedPasswordsMax = 262_144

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

    package func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        if request.method == ScramMachine.method { return beginScram(request) }
        guard request.method == nil, let user = request.username else { return .notMine }
        let password = request.password ?? []
        let (entry, cached, rule) = contents.withLock {
            ($0.table.entries[user], $0.cached[user], $0.rule)
        }
        let principal = rule.principal(
            user, request, method: .password(fingerprint: entry?.fingerprint ?? 0))
        if let entry, let cached,
            ConstantTime.equals(cached, proof(user, password, entry))
        {
            return .accepted(principal)
        }
        let submitted = pool.submit { [self] in
            completion(verify(user, password, entry, principal))
        }
        return submitted ? nil : .refused(.serverBusy("too many passwords are being checked"))
    }

    private func proof(_ user: String, _ password: [UInt8], _ entry: PasswordEntry) -> [UInt8] {
        KeyedDigest.hmacSHA256(
            key: key, Array(entry.text.utf8) + [0] + Array(user.utf8) + [0] + password)
    }

    private func verify(
        _ user: String, _ password: [UInt8], _ entry: PasswordEntry?, _ principal: Principal
    ) -> AuthenticationResult {
        guard let entry else {
            // Take as long as for a wrong password, so that timing does not reveal which users
            // exist.
            let number = KeyedDigest.hmacSHA256(key: key, [0] + Array(user.utf8))
                .reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            _ = contents.withLock { $0.table.decoy(number) }?.verify(password)
            return .refused(.badUserOrPassword("unknown user"))
        }
        guard entry.verify(password) else {
            return .refused(.badUserOrPassword("wrong password"))
        }
        let proof = self.proof(user, password, entry)
        contents.withLock { contents in
            guard contents.table.entries[user] == entry else { return }
            if contents.cached.count >= Self.cachedPasswordsMax { contents.cached = [:] }
            contents.cached[user] = proof
        }
        return .accepted(principal)
    }

    private func beginScram(_ request: AuthenticationRequest) -> AuthenticationResult {
        let nonce = Base64.encode(random(18))
        var machine = ScramMachine(serverNonce: nonce, decoyKey: key)
        let (table, rule) = contents.withLock { ($0.table, $0.rule) }
        switch machine.receiveFirst(request.data, { table.entries[$0] }) {
        case .failure(let refusal): return .refused(refusal)
        case .success(let reply):
            let fingerprint = table.entries[machine.user]?.fingerprint ?? 0
            let exchange = ScramExchange(machine: machine) {
                rule.principal($0, request, method: .password(fingerprint: fingerprint))
            }
            return .challenge(data: reply, exchange)
        }
    }
}

/// The second and last step of SCRAM.
private struct ScramExchange: AuthenticationExchange {
    let machine: ScramMachine
    let principal: @Sendable (String) -> Principal

    func receive(
        _ data: [UInt8], _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        switch machine.receiveFinal(data) {
        case .failure(let refusal): .refused(refusal)
        case .success(let reply): .accepted(principal(machine.user), data: reply)
        }
    }
}
