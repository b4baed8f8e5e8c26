import Base
import Integrations
import NodeSetup
import Policy
import Testing

@Suite("The login method postgres", .timeLimit(.minutes(5)))
struct DatabaseLoginTests {
    private typealias Options = PostgresConfiguration

    private static let failed = "88 the database login failed: "
    /// Of the password `secret` and the salt `salt`, computed with Python's hashlib and crypt.
    private static let hashes: [(Options.Hash, Options.SaltPosition, String)] = [
        (.sha256, .suffix, "f84fa2149dbb62ed4e0cf1f550d2949b33a6513d3a7707e08502511c79ccb0ee"),
        (.sha1, .prefix, "DA00EC2E6FF9ED4D342B24A16E262C82F3C8B10B"),
        (.md5, .none, "5ebe2294ecd0e0f08eab7690d2a6ee69  "),
        (.plain, .prefix, "saltsecret"),
        (.pbkdf2SHA1, .suffix, "264b35529eaa6736c73791275f5c38e2dd489529"),
        (.pbkdf2SHA384, .none, "44f2ea0d7bd6faaf7dac0efd26058d9e"),
        (.auto, .suffix, "PBKDF2$sha256$3$c2FsdA==$ZkQCDhkdIVkXw5p5oRPN1Q=="),
        (.auto, .suffix, "$pbkdf2-sha512$i=3,l=16$c2FsdA$HlfknPcu+BsoGKxKS2jEJA"),
        (.plain, .suffix, "$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"),
    ]

    @Test("each hash format accepts its password, and not the hash itself")
    func formats() async throws {
        for (hash, position, text) in Self.hashes {
            let rig = try DatabaseRig {
                $0.hash = hash
                $0.saltPosition = position
                $0.iterations = 3
            }
            rig.setUser([["salt", "7", text]], columns: ["salt", "id", "password_hash"])
            #expect(await rig.logIn() == "default:ann", "\(text)")
            #expect(await rig.logIn("ann", text) == "86 wrong password", "\(text)")
        }
        let rig = try DatabaseRig { $0.saltEncoding = .plain }
        rig.setUser([["PBKDF2$sha512$3$salt$HlfknPcu+BsoGKxKS2jEJA=="]], columns: ["pw"])
        #expect(await rig.logIn() == "default:ann")
    }

    @Test("only a missing row passes a client on to the next method")
    func passing() async throws {
        let rig = try DatabaseRig(order: [.postgres, .anonymous]) { $0.hash = .sha256 }
        for hash in [nil, "", "secret", "abcd", "PBKDF2$sha512$3$c2FsdA==$", "$2b$04$short"] {
            rig.setUser([[hash]])
            #expect(await rig.logIn().hasPrefix(Self.failed + "query returned an unreadable hash"))
        }
        rig.setUser([["a"], ["b"]])
        #expect(await rig.logIn() == Self.failed + "query returned several rows")
        rig.setUser([])
        #expect(await rig.logIn() == "default:")
        let last = try DatabaseRig(order: [.store, .postgres])
        #expect(await last.logIn() == "default:ann")
        last.setUser([])
        #expect(await last.logIn() == "86 unknown user")
    }

    @Test("a client gets no tenant or user that the query has not seen")
    func identity() async throws {
        let fixed = try DatabaseRig { $0.tenant = "acme" }
        #expect(await fixed.logIn("other/o'hara") == "acme:other/o'hara")
        #expect(await fixed.logIn(at: "other").hasPrefix("86 the listener or certificate"))
        #expect(fixed.calls == [["other/o'hara"]])
        let chosen = try DatabaseRig { $0.query = "SELECT f(${tenant}, ${username})" }
        #expect(await chosen.logIn("acme/ann") == "acme:ann")
        #expect(await chosen.logIn(at: "north") == "north:ann")
        #expect(chosen.calls == [["acme", "ann"], ["north", "ann"]])
        let byID = try DatabaseRig { $0.query = "SELECT f(${cert_common_name}, ${clientid})" }
        #expect(await byID.logIn("admin") == "default:pump")
        #expect(byID.calls == [[nil, "pump"]])
    }

    @Test("rules restrict everyone but a superuser, and no rows deny everything")
    func rules() async throws {
        let rig = try DatabaseRig { $0.rulesQuery = DatabaseRig.rulesQuery }
        func allowed() async throws -> [Bool] {
            let client = try #require(await rig.client())
            return [("up/ann", false), ("up/ann", true), ("up/bob", false)].map {
                rig.allows(.publish(topic: $0, qos: 1, retain: $1), client)
            }
        }
        #expect(try await allowed() == [false, false, false])
        rig.setRules([["allow publish up/%u"]])
        #expect(try await allowed() == [true, true, false])
        let columns = ["permission", "action", "topic", "qos", "retain"]
        rig.setRules(
            [["deny", "all", "#", nil, "t"], ["allow", "publish", "up/${username}", "1", nil]],
            columns: columns)
        #expect(try await allowed() == [true, false, false])
        rig.setRules([["deny", "all", nil, nil, nil]], columns: columns)
        #expect(await rig.logIn().hasPrefix(Self.failed + "rulesQuery returned an unreadable rule"))
        rig.setUser([["secret", "t"]], columns: ["password_hash", "is_superuser"])
        #expect(try await allowed() == [true, true, true])
    }

    @Test("under aclDefault: allow, a denial of # covers $ topics, and one of eq # only itself")
    func wildcardDenials() async throws {
        let rig = try DatabaseRig {
            $0.rulesQuery = DatabaseRig.rulesQuery
            $0.aclDefault = .allow
        }
        for (topic, expected) in [("#", [false, false, false]), ("eq #", [false, true, true])] {
            rig.setRules([["deny", "all", topic]], columns: ["permission", "action", "topic"])
            let client = try #require(await rig.client())
            let allowed = ["#", "a", "$x/a"].map {
                rig.allows(.subscribe(filter: $0, qos: 0), client)
            }
            #expect(allowed == expected)
        }
    }

    @Test("an unverified client ID cannot put a wildcard into a rule")
    func wildcardID() async throws {
        let rig = try DatabaseRig { $0.rulesQuery = "SELECT acl(${clientid})" }
        #expect(await rig.logIn() == "default:ann")
        rig.script.withLock { $0.clientID = "+" }
        #expect(await rig.logIn().hasPrefix("86 rulesQuery uses the client ID"))
    }

    @Test("a damaged hash is not taken for a plain password")
    func damagedHash() async throws {
        let rig = try DatabaseRig()
        rig.setUser([["$2b$04$short"]])
        #expect(await rig.logIn("ann", "$2b$04$short").hasPrefix(Self.failed))
    }

    @Test("the cache keeps a correct password for cacheTime, and a wrong one for a second")
    func cache() async throws {
        let rig = try DatabaseRig { $0.cacheTime = .seconds(30) }
        #expect(await rig.logIn() == "default:ann")
        #expect(await rig.logIn("ann", "new") == "86 wrong password")
        rig.setUser([["new"]])
        rig.advance(1)
        #expect(await rig.logIn("ann", "new") == "default:ann")
        #expect(await rig.logIn() == "default:ann")
        #expect(rig.calls.count == 3)
        rig.advance(29)
        #expect(await rig.logIn() == "86 wrong password")
    }

    @Test("an outage suspends queries and keeps clients; bad input suspends nothing")
    func outage() async throws {
        let rig = try DatabaseRig(order: [.postgres, .anonymous])
        let client = try #require(await rig.client())
        for cause in [DatabaseFailure.Cause.data, .server(.unreachable)] {
            rig.script.withLock { $0.failure = DatabaseFailure(cause, "no") }
            for _ in 0..<5 { #expect(await rig.logIn() == Self.failed + "no") }
        }
        #expect(await rig.logIn() == Self.failed + "requests are suspended after: no")
        #expect(rig.allows(.connect, client))
        rig.script.withLock { $0.failure = nil }
        rig.advance(2)
        #expect(await rig.logIn() == "default:ann")
    }

    @Test("a reload disconnects clients only if it removes the method or changes their tenant")
    func reload() async throws {
        let rig = try DatabaseRig()
        let client = try #require(await rig.client())
        var changed = Array(repeating: rig.configuration, count: 3)
        changed[0].authentication.postgres.database = "other"
        changed[1].authentication.postgres.tenant = "other"
        changed[2].authentication.order = [.store]
        for (configuration, stays) in zip(changed, [true, false, false]) {
            try rig.access.reload(configuration)
            #expect(rig.allows(.connect, client) == stays)
        }
    }

    @Test("the check fails for missing columns, and only warns if the database is down")
    func check() throws {
        let rig = try DatabaseRig { $0.rulesQuery = DatabaseRig.rulesQuery }
        func counts() -> [Int] {
            let check = DatabaseCheck(rig.configuration, rig.factory)
            return [check.errors.count, check.warnings.count]
        }
        #expect(counts() == [0, 0])
        rig.setUser([], columns: ["name", "hash"])
        rig.setRules([], columns: ["topic"])
        #expect(counts() == [2, 0])
        rig.script.withLock { $0.failure = DatabaseFailure(.server(.unreachable), "down") }
        #expect(counts() == [0, 1])
    }
}
