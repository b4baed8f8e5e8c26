import Base
import Policy
import Testing

@Suite("Deleted tenants")
struct DeletedTenantTests {
    private let store = ConfigurationStore()
    private let replica: SystemReplica
    private let acme: TenantName
    private let creation: StoredChange

    init() throws {
        replica = SystemReplica(store)
        acme = try #require(TenantName("acme"))
        creation = try .put(StoredTenant(name: acme, settings: TenantOverrides()))
    }

    private func purge(_ tenant: TenantName, user: String? = nil) throws {
        let purge = StoredPurge(tenant: tenant, user: user)
        replica.apply(try .put(purge))
        replica.apply(.delete(purge.key))
    }

    @Test("a purged tenant gets no client and no record until it is created again")
    func staysDeleted() throws {
        try purge(acme)
        #expect(!store.tenants.admits(acme))
        #expect(store.snapshot.tenantsWithRecords(from: "", limit: 9).isEmpty)
        let records: [StoredChange] = [
            try .user("ann", in: acme), try .key("app", in: acme, secret: "s"),
            try .put(StoredRules(tenant: acme, text: "default allow")),
            try .put(StoredBan(tenant: acme, target: .user("bob"))),
        ]
        for record in records {
            #expect(replica.apply(record) == .conflict(index: 0, revision: nil))
        }
        replica.apply(creation)
        #expect(store.tenants.admits(acme))
        replica.apply(records)
        #expect(store.snapshot.hasUsers(in: acme))
    }

    @Test("a deletion outlasts a restart, and an entry in the configuration file")
    func restart() throws {
        try purge(acme)
        var table = TenantTable()
        table.configure(
            defaults: TenantOverrides(), tenants: [acme: TenantOverrides()], acceptsUnknown: false)
        let later = ConfigurationStore(tenants: TenantStore(table))
        replica.restart(into: later, epoch: 2)
        replica.begin(epoch: 2)
        #expect(later.isCurrent && !later.tenants.admits(acme))
    }

    @Test("the purge of default or of a user shuts no tenant out")
    func exemptions() throws {
        try purge(.standard)
        try purge(acme, user: "ann")
        #expect(store.snapshot.count(of: .deletedTenant) == 0)
    }

    @Test("an imported deletion is refused for a tenant with a record")
    func imported() throws {
        let deletion = try StoredChange.put(StoredDeletedTenant(name: acme))
        for record in [creation, try .user("ann", in: acme)] {
            replica.apply(record)
            #expect(replica.apply(deletion) == .conflict(index: 0, revision: nil))
            replica.apply(.delete(record.key))
        }
        replica.apply(deletion)
        #expect(!store.tenants.admits(acme))
    }

    @Test(
        "a purge leaves the record only if it ends in version 10",
        arguments: [ClusterVersion.purges, .confinement])
    func versions(last: ClusterVersion) throws {
        var configuration = StoredConfiguration()
        let purge = StoredPurge(tenant: acme)
        _ = configuration.apply([try .put(purge)], in: .purges) { _, _ in }
        #expect(!configuration.isDeleted(acme))
        _ = configuration.apply([.delete(purge.key)], in: last) { _, _ in }
        #expect(configuration.isDeleted(acme) == (last == .confinement))
    }
}
