import Base
import NodeSetup
import Policy
import TestKit
import Testing

@Suite("A cluster that requires logins")
struct LoginRequirementTests {
    private static let local = ["listeners.tcp=127.0.0.1:1883"]
    private static let record = StoredLoginRequirement()

    private static func configuration(_ options: [String]) throws -> Configuration {
        let outcome = ConfigurationDecoder.decode(
            OptionSources.commandLine(local + options).options)
        try #require(outcome.errors.isEmpty, "\(outcome.errors)")
        return outcome.configuration
    }

    private static func access(_ options: [String]) throws -> AccessControl {
        try AccessControl(configuration(options), wallTime: { .zero }) {
            [UInt8](repeating: 1, count: $0)
        }
    }

    /// Nil if the anonymous client is refused.
    private static func connect(_ access: AccessControl) -> ClientIdentity? {
        var request = AuthenticationRequest()
        (request.clientID, request.peerAddress, request.listener) = ("c", "127.0.0.1", "tcp")
        guard case .accepted(let principal, _)? = access.authenticate(request, { _ in }) else {
            return nil
        }
        return ClientIdentity(principal, clientID: "c", address: nil, listener: "tcp")
    }

    private static func mayStay(_ client: ClientIdentity, _ access: AccessControl) -> Bool {
        guard case .compiled(let permissions) = access.permissions(for: client) else { return true }
        return permissions.allowsConnect
    }

    @Test("the default refuses new and connected anonymous clients until the record is deleted")
    func closesDefault() throws {
        let access = try Self.access([])
        defer { access.stop() }
        let replica = SystemReplica(access.store)
        let (client, epoch) = (try #require(Self.connect(access)), access.epoch)
        replica.apply(try .put(Self.record))
        #expect(access.epoch > epoch && access.restrictedTenants(since: epoch) == nil)
        #expect(Self.connect(access) == nil && !Self.mayStay(client, access))
        replica.apply(.delete(Self.record.key))
        #expect(Self.connect(access) != nil && Self.mayStay(client, access))
    }

    @Test(
        "a configuration that names anonymous keeps its meaning",
        arguments: [
            "authentication.order=anonymous", "authentication.anonymous=everywhere",
            "authentication.anonymous=loopback", "listeners.tcp.authentication=anonymous",
        ])
    func explicit(option: String) throws {
        let access = try Self.access([option])
        defer { access.stop() }
        SystemReplica(access.store).apply(try .put(Self.record))
        #expect(Self.mayStay(try #require(Self.connect(access)), access))
    }

    @Test("a listener with logins closes the default of the others, with a warning")
    func ownLogins() throws {
        let options = ["listeners.ws=127.0.0.1:8083", "listeners.ws.authentication=store"]
        let access = try Self.access(options)
        defer { access.stop() }
        #expect(Self.connect(access) == nil)
        #expect(!access.loginRequirement.needsStoring)
        _ = SystemReplica(access.store)
        #expect(access.loginRequirement.needsStoring)
        let warnings = AccessSummary.warnings(try Self.configuration(options))
        #expect(warnings.contains { $0.contains("listeners.tcp.authentication to [anonymous]") })
    }

    @Test("a port that a reload removes stays closed")
    func leftoverPort() throws {
        let access = try Self.access([])
        defer { access.stop() }
        SystemReplica(access.store).apply(try .put(Self.record))
        let moved = ["listeners.tcp=127.0.0.1:1884", "authentication.order=anonymous"]
        try access.reload(Self.configuration(moved))
        #expect(Self.connect(access) == nil)
    }

    @Test("a saved requirement outlasts a restart and a lost record, but not a later deletion")
    func saved() throws {
        let directory = try TemporaryDirectory("logins")
        func restart() -> (LoginRequirement, ConfigurationStore) {
            let store = ConfigurationStore()
            let requirement = LoginRequirement(store)
            requirement.load(from: directory.path, knowledge: .saved)
            return (requirement, store)
        }
        let (first, firstStore) = restart()
        #expect(!first.isInForce && first.knowledge == .saved)
        SystemReplica(firstStore).apply(try .put(Self.record))
        try first.save()

        let (second, emptyStore) = restart()
        #expect(second.isInForce && !second.needsStoring)
        let recovered = SystemReplica(emptyStore)
        try second.save()
        #expect(second.isInForce && second.needsStoring && second.knowledge == .current)
        recovered.apply(try .put(Self.record))
        try second.save()
        recovered.apply(.delete(Self.record.key))
        #expect(!second.isInForce && !second.needsStoring)
        try second.save()
        #expect(!restart().0.isInForce)

        try directory.write("damaged", to: "logins")
        #expect(restart().0.isInForce)
    }

    @Test("a node that joins does not carry a saved requirement into another cluster")
    func otherCluster() throws {
        let directory = try TemporaryDirectory("logins")
        let file = try directory.write("7\n", to: "logins")
        let store = ConfigurationStore()
        let requirement = LoginRequirement(store)
        requirement.load(from: directory.path, knowledge: .unknown)
        try requirement.save()
        #expect(requirement.isInForce)
        _ = SystemReplica(store)
        #expect(!requirement.needsStoring)
        try requirement.save()
        #expect(!requirement.isInForce && !requirement.needsStoring && !FileBytes.exists(file))
    }

    @Test(
        "a reload says what a removed option lifts",
        arguments: [
            ("authorisation.file=rules", "its rules no longer apply"),
            ("authentication.banFile=bans", "its bans no longer apply"),
            ("admin.apiKeyFile=keys", "is an administrator"),
            ("tenancy.unknown=refuse", "any tenant"),
            ("authentication.order=store,anonymous", "can claim any name"),
            ("listeners.tcp.authentication=store", "now has the login method anonymous"),
            ("tenantDefaults.MountPoints=guest/", "no prefix confines"),
            ("tenants.acme.MountPoints=guest/", "tenants.acme.MountPoints"),
        ])
    func lifted(option: String, effect: String) throws {
        let (strict, open) = (try Self.configuration([option]), try Self.configuration([]))
        let warnings = LiftedRestrictions.all(from: strict, to: open, requiresLogins: false)
        #expect(warnings.contains { $0.contains(effect) })
        #expect(LiftedRestrictions.all(from: open, to: strict, requiresLogins: false).isEmpty)
    }

    @Test("each option whose removal is reported exists")
    func liftedOptionsExist() {
        #expect(Set(LiftedRestrictions.options).isSubset(of: OptionTable.rows.map(\.name)))
    }

    @Test("deleting a user names the other ways in which its name can log in")
    func deletedUser() {
        var inspector = AccessInspector(store: ConfigurationStore())
        inspector.isInPasswordFile = { $0 == "ann" }
        #expect(inspector.warnings(aboutDeleting: "bob", in: .standard).isEmpty)
        #expect(inspector.warnings(aboutDeleting: "ann", in: .standard).count == 1)
        inspector.hasExternalLogins = true
        #expect(inspector.warnings(aboutDeleting: "bob", in: .standard).count == 1)
    }
}
