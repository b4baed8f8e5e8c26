import Base
import Broker
import KV
import Policy
import Testing

/// A replica of the `system` range with its stored pairs.
final class SystemReplica {
    static let node = NodeID(1)

    private let output = MachineOutput(sendBuffer: SendBuffer())
    private let engine = MemoryEngine()
    private let store: ConfigurationStore
    private(set) var machine: SystemMachine

    /// The replica starts as leader, and so is current.
    init(_ store: ConfigurationStore = ConfigurationStore()) {
        self.store = store
        machine = Self.machine(store, epoch: 1)
        machine.leadershipChanged(Self.position(), output: output)
    }

    private static func machine(_ store: ConfigurationStore, epoch: UInt64) -> SystemMachine {
        SystemMachine(NodeRegistryMachine(loops: []), node: node, epoch: LivenessEpoch(epoch)) {
            store.publish($0, isCurrent: $1)
        }
    }

    private static func position(_ milliseconds: UInt64 = 0) -> ApplyPosition {
        ApplyPosition(index: 1, time: WallTime(milliseconds: milliseconds), term: 1, isLeader: true)
    }

    @discardableResult
    func apply(_ batch: StoredChange...) -> StoredOutcome? { apply(batch) }

    @discardableResult
    func apply(_ batch: [StoredChange]) -> StoredOutcome? {
        var command = ByteWriter()
        SystemMachine.encode(batch, into: &command)
        return apply(bytes: command.array)
    }

    func apply(bytes: [UInt8]) -> StoredOutcome? {
        bytes.withRawSpan { machine.apply($0, at: Self.position(), output: output) }
        defer { flush() }
        return output.result.withSpan { result in
            var reader = ByteReader(result)
            return try? StoredOutcome(result, reader: &reader)
        }
    }

    func applyDue(at milliseconds: UInt64) {
        machine.applyDue(at: Self.position(milliseconds), output: output)
        flush()
    }

    func begin(epoch: UInt64) {
        machine.begin(Self.node, LivenessEpoch(epoch), at: Self.position(), output: output)
        flush()
    }

    /// Rebuilds the machine from the stored pairs, as a new process does.
    func restart(into store: ConfigurationStore, epoch: UInt64) {
        machine = Self.machine(store, epoch: epoch)
        engine.scan(.all) { key, value in
            machine.load(key: key, value: value)
            return true
        }
        let ranges = RangeMap.initialRanges(store: .system, count: 1, node: Self.node, workers: 1)
        machine.rangeChanged(ranges[0])
    }

    private func flush() {
        engine.apply(output.writes)
        output.removeAll()
    }
}

extension StoredChange {
    /// Puts a user whose hash is one fast round of SHA-512.
    static func user(
        _ name: String, in tenant: TenantName = .standard, password: String = "pw",
        if condition: Condition = .always
    ) throws -> StoredChange {
        let salt = Array("salt".utf8)
        let entry = PasswordEntry.sha512(salt: salt, hash: Digest.sha512(password.utf8 + salt))
        return try .put(StoredUser(tenant: tenant, name: name, password: entry), if: condition)
    }

    static func key(_ name: String, in tenant: TenantName?, secret: String) throws -> StoredChange {
        try .put(
            StoredAPIKey(
                tenant: tenant, name: name, role: .operator,
                digest: StoredAPIKey.digest(of: secret), createdAt: WallTime(milliseconds: 7)))
    }
}

@Suite("Replicated configuration")
struct StoredConfigurationTests {
    private let store = ConfigurationStore()
    private let replica: SystemReplica
    private let acme: TenantName

    init() throws {
        replica = SystemReplica(store)
        acme = try #require(TenantName("acme"))
    }

    private func userNames(in tenant: TenantName, prefix: String = "", limit: Int) -> [String] {
        var (names, cursor) = ([String](), [UInt8]())
        repeat {
            let page = store.snapshot.page(
                of: StoredUser.self, in: .only(tenant), prefix: prefix, cursor: cursor, limit: limit
            )
            names += page.items.map(\.record.name)
            cursor = page.cursor
        } while !cursor.isEmpty
        return names
    }

    @Test("a batch with a failed condition changes nothing")
    func atomic() throws {
        #expect(replica.apply(try .user("a")) == .applied(revision: 1, existed: [false]))
        let conflicts: [(StoredChange, UInt64?)] = [
            (try .user("a", if: .absent), 1), (try .user("a", if: .revision(9)), 1),
            (.delete(.user("c", in: .standard), if: .present), nil),
            (try .user("b", if: .absent), 2),
        ]
        for (change, revision) in conflicts {
            #expect(
                replica.apply(try .user("b"), change) == .conflict(index: 1, revision: revision))
        }
        #expect(store.snapshot.revision == 1 && userNames(in: .standard, limit: 9) == ["a"])
        let delete = StoredChange.delete(.user("a", in: .standard), if: .revision(1))
        #expect(
            replica.apply(delete, try .user("a", if: .absent))
                == .applied(revision: 2, existed: [true, false]))
    }

    @Test("lookups, counts and pages equal a model, and an earlier snapshot stays unchanged")
    func model() throws {
        var random = SeededRandom(seed: 3)
        var model: Set<String> = []
        let neighbor = try #require(TenantName("acme2"))
        replica.apply(try .user("x", in: neighbor), try .user("x"))
        for round in 0..<8 {
            let (before, countBefore) = (store.snapshot, model.count)
            let batch = try (0..<600).map { _ -> StoredChange in
                let name = "u\(random.below(2_000))"
                if random.chance(percent: round < 5 ? 10 : 90) {
                    model.remove(name)
                    return .delete(.user(name, in: acme))
                }
                model.insert(name)
                return try .user(name, in: acme)
            }
            replica.apply(batch)
            #expect(before.count(of: .user, in: .only(acme)) == countBefore)
            #expect(store.snapshot.count(of: .user, in: .only(acme)) == model.count)
            #expect(userNames(in: acme, limit: 97) == model.sorted())
        }
        #expect(
            userNames(in: acme, prefix: "u1", limit: 5)
                == model.sorted().filter { $0.hasPrefix("u1") })
        for name in (0..<2_000).map({ "u\($0)" }) {
            #expect((store.snapshot.user(name, in: acme) != nil) == model.contains(name))
        }
    }

    @Test("no cursor leads a page out of its tenant")
    func foreignCursor() throws {
        replica.apply(try .user("a"), try .user("b"), try .user("own", in: acme))
        let foreign = store.snapshot.page(of: StoredUser.self, in: .only(.standard), limit: 1)
            .cursor
        for cursor in [foreign, [0], [255]] {
            let page = store.snapshot.page(
                of: StoredUser.self, in: .only(acme), cursor: cursor, limit: 9)
            #expect(page.items.allSatisfy { $0.record.tenant == acme })
        }
    }

    @Test("a restarted replica has every record, and is current only once its epoch has begun")
    func restart() throws {
        var settings = TenantOverrides()
        try settings.set("MaximumQoS", to: "1")
        let network = try #require(IPNetwork("10.0.0.0/8"))
        let ban = StoredBan(
            tenant: acme, target: .network(network), until: WallTime(milliseconds: 50), reason: "é")
        let rules = StoredRules(tenant: nil, format: .mosquitto, text: "topic a/#\n")
        replica.begin(epoch: 1)
        replica.apply(
            try .put(StoredTenant(name: acme, settings: settings)), try .user("a", in: acme),
            try .put(ban), try .put(rules), try .key("k", in: acme, secret: "s"))
        let later = ConfigurationStore()
        replica.restart(into: later, epoch: 2)
        #expect(!later.isCurrent)
        replica.apply(try .user("missed"))
        replica.begin(epoch: 2)
        let found = later.snapshot
        #expect(later.isCurrent && found.user("missed", in: .standard)?.revision == 2)
        #expect(found.user("a", in: acme) == store.snapshot.user("a", in: acme))
        #expect(found.ban(ban.target, in: acme)?.record == ban)
        #expect(found.rules(of: nil)?.record == rules)
        #expect(found.apiKey(withSecret: "s")?.role == .operator)
        #expect(later.tenants.settings(for: acme).maximumQoS == 1)
        #expect(replica.machine.nextDue == ban.until)
    }

    @Test("a ban is deleted when it expires, unless it was extended")
    func expiry() throws {
        func ban(_ name: String, until: UInt64) throws -> StoredChange {
            try .put(
                StoredBan(tenant: nil, target: .client(name), until: WallTime(milliseconds: until)))
        }
        replica.apply(try ban("a", until: 10), try ban("b", until: 10), try ban("c", until: .max))
        replica.apply(try ban("b", until: 30))
        replica.applyDue(at: 9)
        #expect(store.snapshot.count(of: .ban) == 3)
        replica.applyDue(at: 10)
        #expect(store.snapshot.ban(.client("a"), in: nil) == nil)
        #expect(replica.machine.nextDue == WallTime(milliseconds: 30))
        replica.applyDue(at: 99)
        #expect(store.snapshot.count(of: .ban) == 1 && replica.machine.nextDue == .distantFuture)
    }

    @Test("a replaced or deleted API key is no longer found")
    func keys() throws {
        replica.apply(try .key("k", in: nil, secret: "old"), try .key("k", in: acme, secret: "own"))
        replica.apply(try .key("k", in: nil, secret: "new"))
        #expect(store.snapshot.apiKey(withSecret: "old") == nil)
        #expect(store.snapshot.apiKey(withSecret: "new")?.name == "k")
        #expect(store.snapshot.apiKey(withSecret: "own")?.tenant == acme)
        replica.apply(.delete(.apiKey("k", in: acme)))
        #expect(store.snapshot.apiKey(withSecret: "own") == nil)
    }

    @Test("a tenant at its limit can replace records, and does not limit the cluster")
    func limit() throws {
        let count = StoredLimits.countMax(of: .apiKey)
        replica.apply(try (0..<count).map { try .key("k\($0)", in: acme, secret: "\($0)") })
        let more = try StoredChange.key("more", in: acme, secret: "more")
        #expect(replica.apply(try .user("a"), more) == .full(index: 1))
        #expect(store.snapshot.count(of: .user) == 0)
        #expect(
            replica.apply(
                try .key("k1", in: acme, secret: "x"), .delete(.apiKey("k0", in: acme)), more,
                try .key("root", in: nil, secret: "root"))
                == .applied(revision: 2, existed: [true, true, false, false]))
    }

    @Test("a truncated or oversized batch changes nothing")
    func malformed() throws {
        var command = ByteWriter()
        SystemMachine.encode([try .user("a"), try .user("b", if: .revision(0))], into: &command)
        let bytes = command.array
        for count in 1..<bytes.count {
            #expect(replica.apply(bytes: Array(bytes.prefix(count))) == nil)
        }
        let long = StoredChange.delete(.user(String(repeating: "x", count: 70_000), in: acme))
        #expect(replica.apply(try .user("a"), long) == nil)
        #expect(store.snapshot.revision == 0)
    }

    @Test("a caller waits until its revision is in force")
    func waiting() throws {
        let seen = Guarded<[UInt64]>([])
        let isWaiting = store.wait(for: 2) { [store] in
            seen.withLock { $0.append(store.snapshot.revision) }
        }
        #expect(isWaiting)
        replica.apply(try .user("a"))
        #expect(seen.withLock { $0.isEmpty })
        replica.apply(try .user("b"))
        #expect(seen.withLock { $0 } == [2])
    }

    @Test("a user does not come into force before the rules that were stored earlier")
    func order() throws {
        let helper = BlockingPool(threadCount: 1, queueLimit: 2)
        defer { helper.stop() }
        let (blocked, done) = (Latch(), Latch())
        let isBlocked = helper.submit { blocked.wait() }
        try #require(isBlocked)
        let store = ConfigurationStore(helper: helper)
        let replica = SystemReplica(store)
        replica.apply(try .put(StoredRules(tenant: nil, text: "default deny\n")))
        replica.apply(try .user("a"))
        #expect(store.snapshot.revision == 0)
        let isWaiting = store.wait(for: 2) { done.open() }
        blocked.open()
        try #require(isWaiting)
        done.wait()
        #expect(store.snapshot.user("a", in: .standard) != nil)
    }
}
