import Base
import Policy
import TestKit
import Testing

@Suite("Quotas of stored records")
struct StoredQuotaTests {
    private let store = ConfigurationStore()
    private let replica: SystemReplica
    private let acme: TenantName

    init() throws {
        replica = SystemReplica(store)
        acme = try #require(TenantName("acme"))
    }

    private func setMemory(used: Int = 0, limit: Int) {
        store.measureMemory(with: {
            var memory = StoredQuota.Memory()
            (memory.used, memory.limit) = (used, limit)
            return memory
        })
    }

    private func setQuota(_ text: String) throws {
        var settings = TenantOverrides()
        try settings.set("TotalStoredRecordBytes", to: text)
        replica.apply(try .put(StoredTenant(name: acme, settings: settings)))
    }

    /// Applies the batch if it is admitted.
    private func change(_ batch: [StoredChange], isTenantKey: Bool = true) -> Bool {
        guard let growth = try? store.admit(batch, isTenantKey: isTenantKey) else { return false }
        replica.apply(batch)
        store.finish(growth)
        return true
    }

    private func users(_ numbers: Range<Int>, in tenant: TenantName) throws -> [StoredChange] {
        try numbers.map { try .user("user\($0)", in: tenant) }
    }

    @Test(
        """
        [setting TotalStoredRecordBytes] at its quota a tenant can delete and change passwords, \
        and the operator can add keys
        """)
    func quota() throws {
        #expect(change(try users(0..<10, in: acme)))
        try setQuota("1KiB")
        #expect(!change(try users(10..<11, in: acme)))
        #expect(!change(try users(10..<11, in: acme), isTenantKey: false))
        #expect(!change([try .put(StoredRules(tenant: acme, text: "default deny\n"))]))
        let key = try StoredChange.key("k", in: acme, secret: "s")
        #expect(!change([key]) && change([key], isTenantKey: false))
        #expect(change([try .user("user0", in: acme, password: "new")]))
        #expect(change([.delete(.user("user1", in: acme))]))
        #expect(change(try users(0..<10, in: .standard)))
        try setQuota("unlimited")
        #expect(change(try users(10..<11, in: acme)))
    }

    @Test("batches in progress count towards the quota")
    func concurrent() throws {
        try setQuota("3KiB")
        let first = try store.admit(try users(0..<10, in: acme), isTenantKey: true)
        #expect(!change(try users(10..<20, in: acme)))
        store.finish(first)
        #expect(change(try users(10..<20, in: acme)))
    }

    @Test("a tenant that has filled its share of the memory leaves room for others")
    func share() throws {
        setMemory(limit: 8 << 20)
        var count = 0
        while count < 9_000, change(try users(count..<count + 500, in: acme)) { count += 500 }
        #expect((900_000...1_048_576).contains(store.snapshot.memoryBytes(of: acme)))
        #expect(change(try users(0..<1_000, in: .standard)))
        #expect(change(try users(count..<count + 500, in: acme), isTenantKey: false))
    }

    @Test("near the memory limit only small tenants grow")
    func shortOfMemory() throws {
        for start in [0, 1_000] { #expect(change(try users(start..<start + 1_000, in: acme))) }
        setMemory(used: 750 << 20, limit: 1_000 << 20)
        #expect(!change([try .user("new", in: acme)], isTenantKey: false))
        #expect(change([try .user("new")]))
        setMemory(used: 650 << 20, limit: 1_000 << 20)
        #expect(change([try .user("new", in: acme)]))
    }

    @Test("a tenant's size is the sum of its records", arguments: Seed.series(2))
    func sizes(seed: Seed) throws {
        var random = seed.random()
        let tenants = ["a", "a.", "ab", "b"].compactMap { TenantName($0) }
        var sizes: [TenantName: [String: Int]] = [:]
        for round in 0..<30 {
            var batch: [StoredChange] = []
            for _ in 0..<200 {
                let (tenant, name) = (tenants[random.below(4)], "\(random.below(300))")
                let salt = [UInt8](repeating: 1, count: 4 + random.below(40))
                let entry = PasswordEntry.sha512(salt: salt, hash: Digest.sha512(salt))
                let isDeleted = random.chance(percent: round < 15 ? 20 : 95)
                let user = StoredUser(tenant: tenant, name: name, password: entry)
                batch.append(isDeleted ? .delete(user.key) : try .put(user))
                let size = 74 + tenant.text.count + name.count + entry.text.count
                sizes[tenant, default: [:]][name] = isDeleted ? nil : size
            }
            replica.apply(batch)
            for tenant in tenants {
                let expected = sizes[tenant, default: [:]].values.reduce(0, +)
                #expect(store.snapshot.memoryBytes(of: tenant) == expected, "\(seed)")
            }
        }
    }
}
