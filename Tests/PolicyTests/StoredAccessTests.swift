import Base
import NodeSetup
import Policy
import TestKit
import Testing

@Suite("Access control with stored users, rules and bans")
struct StoredAccessTests {
    /// An `AccessControl` whose store follows a replica. Its clock stands at 100 ms.
    private final class Stage {
        let access: AccessControl
        let replica: SystemReplica

        init(_ configure: (inout Configuration) throws -> Void = { _ in }) throws {
            var configuration = Configuration()
            configuration.authentication.order = [.store]
            try configure(&configuration)
            access = try AccessControl(
                configuration, wallTime: { WallTime(milliseconds: 100) },
                random: { [UInt8](repeating: 1, count: $0) })
            replica = SystemReplica(access.store)
        }

        deinit { access.stop() }

        /// Applies a batch and waits until it is in force.
        func apply(_ batch: StoredChange...) {
            replica.apply(batch)
            let done = Latch()
            let revision = replica.machine.configuration.revision
            if access.store.wait(for: revision, { done.open() }) { done.wait() }
        }

        func authenticate(
            _ user: String, _ password: String = "pw", from address: String = "127.0.0.1"
        ) -> AuthenticationResult {
            var request = AuthenticationRequest()
            (request.clientID, request.username) = ("c", user)
            (request.password, request.peerAddress) = (Array(password.utf8), address)
            let (later, done) = (Guarded(AuthenticationResult.notMine), Latch())
            let immediate = access.authenticate(request) { result in
                later.withLock { $0 = result }
                done.open()
            }
            if let immediate { return immediate }
            done.wait()
            return later.withLock { $0 }
        }

        func login(
            _ user: String, _ password: String = "pw", from address: String = "127.0.0.1"
        ) -> ClientIdentity? {
            guard case .accepted(let principal, _) = authenticate(user, password, from: address)
            else { return nil }
            return ClientIdentity(principal, clientID: "c", peerAddress: address)
        }

        func allows(_ action: AccessAction, _ client: ClientIdentity) -> Bool {
            guard case .compiled(let permissions) = access.permissions(for: client) else {
                return true
            }
            if case .allowed = permissions.judge(action, of: client) { return true }
            return false
        }

        func topics(of client: ClientIdentity, among topics: [String]) -> [String] {
            topics.filter { allows(.publish(topic: $0, qos: 0, retain: false), client) }
        }
    }

    private let acme: TenantName

    init() throws { acme = try #require(TenantName("acme")) }

    @Test("a stored user logs in to its own tenant only, with its own password")
    func login() throws {
        let stage = try Stage()
        stage.apply(try .user("ann", in: acme), try .user("ann", password: "other"))
        #expect(stage.login("acme/ann")?.tenant == acme)
        #expect(stage.login("ann", "other")?.tenant == .standard)
        #expect(stage.login("ann") == nil && stage.login("acme/ann", "other") == nil)
        #expect(stage.login("zeta/ann") == nil)
    }

    @Test("connections are checked again after a changed or removed user, but not after a new one")
    func revocation() throws {
        let stage = try Stage()
        stage.apply(try .user("ann"), try .user("bob"))
        let (ann, bob) = (try #require(stage.login("ann")), try #require(stage.login("bob")))
        let epoch = stage.access.epoch
        stage.apply(try .user("new"), try .user("ann"), try .key("k", in: nil, secret: "s"))
        #expect(stage.access.epoch == epoch && stage.allows(.connect, ann))
        stage.apply(try .user("ann", password: "changed"))
        #expect(stage.access.epoch == epoch + 1 && stage.login("ann") == nil)
        #expect(!stage.allows(.connect, ann) && stage.allows(.connect, bob))
        stage.apply(.delete(.user("bob", in: .standard)))
        #expect(stage.access.epoch == epoch + 2 && !stage.allows(.connect, bob))
    }

    @Test("a change names its tenant, and one for the cluster or a reload names all")
    func restrictedTenants() throws {
        let stage = try Stage()
        let (access, start) = (stage.access, stage.access.epoch)
        stage.apply(try .user("ann", in: acme), try .user("bob"))
        stage.apply(try .put(StoredRules(tenant: acme, text: "default allow\n")))
        let middle = access.epoch
        stage.apply(.delete(.user("bob", in: .standard)))
        #expect(access.restrictedTenants(since: start) == [acme, .standard])
        #expect(access.restrictedTenants(since: middle) == [.standard])
        stage.apply(try .put(StoredRules(tenant: nil, text: "default allow\n")))
        #expect(access.restrictedTenants(since: middle) == nil)
        let beforeReload = access.epoch
        #expect(access.restrictedTenants(since: beforeReload) == [])
        try access.reload(Configuration())
        #expect(access.restrictedTenants(since: beforeReload) == nil)
    }

    @Test("a change that names a client or a user concerns only that name, in each spelling")
    func restrictedNames() throws {
        let stage = try Stage()
        stage.apply(try .user("ann", in: acme))
        let (access, start) = (stage.access, stage.access.epoch)
        stage.apply(.delete(.user("ann", in: acme)))
        stage.apply(try .put(StoredBan(tenant: nil, target: .user("acme/bob"))))
        #expect(
            access.restrictedNames(since: start) == ["acme/ann", "bob"].map(RestrictedName.init))
        let middle = access.epoch
        stage.apply(try .put(StoredRules(tenant: acme, text: "default allow\n")))
        #expect(access.restrictedNames(since: middle) == nil)
        let last = access.epoch
        for number in 0..<70 {
            stage.apply(try .put(StoredBan(tenant: acme, target: .client("c\(number)"))))
        }
        #expect(access.restrictedNames(since: last) == nil)
        #expect(access.restrictedNames(since: access.epoch - 1) == [RestrictedName("c69")])
    }

    @Test("the ban of one address concerns only that address, and the ban of a network all")
    func restrictedAddresses() throws {
        let stage = try Stage()
        let name = RestrictedName(address: IPAddress(v4: 0x0A00_0001))
        for (text, names) in [("10.0.0.1", [name]), ("10.0.0.0/31", nil)] {
            let before = stage.access.epoch
            let network = try #require(IPNetwork(text))
            stage.apply(try .put(StoredBan(tenant: nil, target: .network(network))))
            #expect(stage.access.restrictedNames(since: before) == names)
        }
    }

    @Test("a change of more tenants than are remembered concerns all")
    func manyRestrictedTenants() throws {
        let stage = try Stage()
        let start = stage.access.epoch
        let tenants = (0..<300).compactMap { TenantName("t\($0)") }
        stage.replica.apply(try tenants.map { try .user("ann", in: $0) })
        stage.replica.apply(tenants.map { .delete(.user("ann", in: $0)) })
        #expect(stage.access.epoch > start && stage.access.restrictedTenants(since: start) == nil)
    }

    @Test("the first method that knows a user decides", arguments: [true, false])
    func withFile(isStoreFirst: Bool) throws {
        let directory = try TemporaryDirectory("stored")
        let entry = PasswordEntry.sha512(salt: [1], hash: Digest.sha512(Array("file".utf8) + [1]))
        let stage = try Stage {
            $0.authentication.order =
                isStoreFirst ? [.store, .password, .anonymous] : [.password, .store, .anonymous]
            $0.authentication.passwordFile = try directory.write(
                "both:\(entry.text)\nfiled:\(entry.text)\n", to: "users")
        }
        stage.apply(try .user("both"), try .user("stored"))
        #expect(stage.login("stored") != nil && stage.login("filed", "file") != nil)
        #expect((stage.login("both") != nil) == isStoreFirst)
        #expect((stage.login("both", "file") != nil) != isStoreFirst)
        #expect(stage.login("unknown") == nil)
    }

    @Test("by default a stored user needs its password, and the log says why it cannot be remote")
    func defaultOrder() throws {
        let stage = try Stage { $0 = Configuration() }
        stage.apply(try .user("ann"))
        #expect(stage.allows(.connect, try #require(stage.login("ann"))))
        #expect(stage.login("ann", "wrong") == nil && stage.login("other")?.user == "other")
        guard case .refused(let refusal) = stage.authenticate("ann", from: "192.0.2.1") else {
            Issue.record("a remote client was not refused")
            return
        }
        #expect(refusal.text.hasSuffix("add 'store' to authentication.order"))
        #expect(!stage.access.store.admitsUsers)
    }

    @Test("a ban matches its target in its tenant until it expires")
    func bans() throws {
        let stage = try Stage()
        stage.apply(try .user("ann", in: acme))
        let client = try #require(stage.login("acme/ann", from: "10.1.2.3"))
        func network(_ text: String) throws -> StoredBan.Target {
            .network(try #require(IPNetwork(text)))
        }
        stage.apply(try .put(StoredBan(tenant: nil, target: network("12.0.0.0/6"))))
        let cases: [(StoredBan.Target, TenantName?, until: UInt64, isBanned: Bool)] = [
            (.client("c"), nil, .max, true), (.client("c"), acme, 101, true),
            (.client("c"), .standard, .max, false), (.client("c"), nil, 100, false),
            (.client("ann"), nil, .max, false), (.user("ann"), nil, .max, true),
            (.user("acme/ann"), nil, .max, true), (.user("default/ann"), nil, .max, false),
            (try network("10.1.2.3"), nil, .max, true),
            (try network("10.0.0.0/8"), acme, .max, true),
            (try network("10.1.3.0/24"), nil, .max, false), (try network("::/0"), nil, .max, true),
        ]
        for (target, tenant, until, isBanned) in cases {
            let ban = StoredBan(
                tenant: tenant, target: target, until: WallTime(milliseconds: until))
            stage.apply(try .put(ban))
            #expect(stage.allows(.connect, client) != isBanned, "\(ban)")
            #expect((stage.login("acme/ann", from: "10.1.2.3") == nil) == isBanned, "\(ban)")
            stage.apply(.delete(ban.key))
        }
    }

    @Test("an action needs the permission of the file, the cluster's rules and the tenant's rules")
    func rules() throws {
        let directory = try TemporaryDirectory("stored")
        let stage = try Stage {
            $0.authorisation.file = try directory.write(
                "default allow\ndeny publish f\n", to: "acl")
        }
        stage.apply(try .user("ann", in: acme), try .user("bob", in: acme), try .user("ann"))
        let clients = try ["acme/ann", "acme/bob", "ann"].map { try #require(stage.login($0)) }
        func allowed() -> [[String]] {
            clients.map { stage.topics(of: $0, among: ["f", "c", "ann", "bob"]) }
        }
        let own = StoredRules(tenant: acme, text: "default deny\nallow publish f c %u\n")
        stage.apply(try .put(own))
        #expect(allowed() == [["c", "ann"], ["c", "bob"], ["c", "ann", "bob"]])
        stage.apply(try .put(StoredRules(tenant: nil, text: "default allow\ndeny publish c\n")))
        #expect(allowed() == [["ann"], ["bob"], ["ann", "bob"]])
        stage.apply(.delete(own.key))
        #expect(allowed() == Array(repeating: ["ann", "bob"], count: 3))
    }

    @Test("the clients of a removed tenant lose access if unknown tenants are refused")
    func removedTenant() throws {
        let stage = try Stage { $0.tenancy.unknown = .refuse }
        stage.apply(
            try .put(StoredTenant(name: acme, settings: TenantOverrides())),
            try .user("ann", in: acme))
        let client = try #require(stage.login("acme/ann"))
        let epoch = stage.access.epoch
        #expect(stage.allows(.connect, client))
        stage.apply(.delete(.tenant(acme)))
        #expect(stage.access.epoch > epoch && !stage.allows(.connect, client))
    }
}
