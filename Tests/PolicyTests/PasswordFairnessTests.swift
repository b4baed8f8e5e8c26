import Base
import NodeSetup
import Policy
import TestKit
import Testing

@Suite("Password hashing among tenants")
struct PasswordFairnessTests {
    /// An authenticator with one thread, whose users all have the password `secret`.
    private final class Stage: Sendable {
        let pool: BlockingPool
        let authenticator: PasswordAuthenticator
        let clock = Guarded<UInt64>(0)
        /// The user and the reason code of each result, in order.
        private let results = Guarded<[String]>([])
        private let gate = Latch()

        init(queueLimit: Int = 100) throws {
            pool = BlockingPool(threadCount: 1, queueLimit: queueLimit)
            authenticator = PasswordAuthenticator(
                try Self.table("secret"), pool: pool, rule: TenantRule(),
                wallTime: { [clock] in WallTime(milliseconds: clock.withLock { $0 }) },
                random: { [UInt8](repeating: 1, count: $0) })
        }

        deinit { pool.stop() }

        static func table(_ password: String) throws -> PasswordTable {
            let salt = [UInt8](repeating: 1, count: 16)
            let entry = PasswordEntry.sha512(
                salt: salt, hash: Digest.sha512(Array(password.utf8) + salt))
            let lines = ["noisy/a", "noisy/b", "quiet/a"].map { "\($0):\(entry.text)\n" }
            return try PasswordTable(Array(lines.joined().utf8), path: "passwords")
        }

        /// Occupies the thread until `finish`.
        func block() {
            let started = Latch()
            var request = AuthenticationRequest()
            request.username = "blocker"
            _ = authenticator.authenticate(request) { [gate] _ in
                started.open()
                gate.wait()
            }
            started.wait()
        }

        /// Returns true if the result needed no hash.
        @discardableResult
        func logIn(
            _ user: String, _ password: String, from address: String = "192.0.2.1",
            _ cancellation: Cancellation? = nil
        ) -> Bool {
            var request = AuthenticationRequest()
            (request.username, request.password) = (user, Array(password.utf8))
            (request.peerAddress, request.cancellation) = (address, cancellation)
            let record: AuthenticationCompletion = { [results] result in
                var code = "ok"
                if case .refused(let refusal) = result {
                    code = String(refusal.reasonCode, radix: 16)
                }
                results.withLock { $0.append("\(user) \(code)") }
            }
            return authenticator.authenticate(request, record).map(record) != nil
        }

        func finish(_ count: Int) -> [String] {
            gate.open()
            #expect(Patience.waits { results.withLock { $0.count } == count })
            return results.withLock { exchange(&$0, with: []) }
        }
    }

    @Test("tenants take turns, and invented tenants count as one")
    func tenants() throws {
        let stage = try Stage()
        stage.block()
        for number in 0..<10 {
            stage.logIn("noisy/a", "old\(number)")
            stage.logIn("invented\(number)/a", "old")
        }
        stage.logIn("quiet/a", "secret")
        #expect(stage.finish(21).prefix(3) == ["noisy/a 86", "invented0/a 86", "quiet/a ok"])
    }

    @Test("the addresses of a tenant take turns, and an IPv6 network counts as one")
    func addresses() throws {
        let stage = try Stage()
        stage.block()
        for number in 0..<10 { stage.logIn("noisy/x\(number)", "old", from: "2001:db8::\(number)") }
        stage.logIn("noisy/b", "secret")
        #expect(stage.finish(11)[1] == "noisy/b ok")
    }

    @Test("a full queue refuses the tenant that fills it")
    func fullQueue() throws {
        let stage = try Stage(queueLimit: 3)
        stage.block()
        for number in 0..<4 { stage.logIn("noisy/a", "old\(number)") }
        stage.logIn("quiet/a", "secret")
        #expect(
            stage.finish(5) == [
                "noisy/a 89", "noisy/a 89", "noisy/a 86", "quiet/a ok", "noisy/a 86",
            ])
    }

    @Test("the password of a closed connection is not verified")
    func closed() throws {
        let (stage, cancellation) = (try Stage(), Cancellation())
        stage.block()
        stage.logIn("quiet/a", "secret", cancellation)
        cancellation.cancel()
        #expect(stage.finish(1) == ["quiet/a 88"])
    }

    @Test("a failure is cached for one password, address and entry, and expires")
    func failures() throws {
        let stage = try Stage()
        for user in ["noisy/a", "noisy/unknown"] {
            #expect(!stage.logIn(user, "old") && stage.finish(1) == ["\(user) 86"])
            #expect(stage.logIn(user, "old") && stage.finish(1) == ["\(user) 86"])
            #expect(!stage.logIn(user, "old", from: "192.0.2.2") && stage.finish(1).count == 1)
            stage.clock.withLock { $0 += PasswordAuthenticator.failureMilliseconds }
            #expect(!stage.logIn(user, "old") && stage.finish(1) == ["\(user) 86"])
        }
        #expect(!stage.logIn("noisy/b", "old") && stage.finish(1) == ["noisy/b 86"])
        #expect(!stage.logIn("noisy/b", "secret") && stage.finish(1) == ["noisy/b ok"])
        stage.authenticator.reload(try Stage.table("old"), rule: TenantRule())
        #expect(!stage.logIn("noisy/b", "old") && stage.finish(1) == ["noisy/b ok"])
    }

    @Test("a tenant that fills a cache evicts only its own entries")
    func cache() {
        var cache = TenantDividedCache<Int, Int>(countMax: 100)
        cache.insert(7, for: 0, of: .standard)
        for number in 0..<1_000 { cache.insert(number, for: number, of: TenantName("noisy")) }
        #expect(cache.value(for: 0, of: .standard) == 7)
        let kept = (0..<1_000).filter { cache.value(for: $0, of: TenantName("noisy")) != nil }
        #expect(kept.count < 100 && kept.last == 999)
    }
}
