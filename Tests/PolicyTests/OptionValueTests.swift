import Base
import NodeSetup
import Testing

@Suite("Empty values, lists and tenants without settings")
struct OptionValueTests {
    private static let mark = OptionOrigin.file(path: "apus.yml", line: 1)

    private func decode(_ arguments: String...) -> ConfigurationDecoder.Outcome {
        ConfigurationDecoder.decode(OptionSources.commandLine(arguments).options)
    }

    private func decode(_ path: [String], _ value: OptionValue) -> ConfigurationDecoder.Outcome {
        let tree = path.reversed().reduce(value) { inner, name in
            .map([OptionEntry(name: name, mark: Self.mark, value: inner)], Self.mark)
        }
        return ConfigurationDecoder.decode([tree])
    }

    static let names =
        OptionTable.rows.map(\.name)
        + OptionTable.listenerRows.map { "listeners.tcp.\($0.name)" }.filter {
            !$0.hasSuffix("kind")
        }
        + ["tenantDefaults.ClusterWideSharedGroups", "tenants.acme.MaximumQoS"]

    @Test("an empty value is an error that names the option", arguments: Self.names)
    func emptyValue(name: String) {
        let path = name.split(separator: ".").map(String.init)
        let values: [OptionValue] = [
            .scalar("", Self.mark), .scalar(" ", Self.mark), .map([], Self.mark),
        ]
        for value in values {
            let errors = decode(path, value).errors.map(\.description)
            #expect(errors.contains { $0.contains("\(name): the value is empty") }, "\(errors)")
        }
    }

    @Test(
        "a pair of double quotes unsets an option, with a warning if that disables access control")
    func cleared() {
        let outcome = decode("authorisation.file=acl", "authorisation.file=\"\"")
        #expect(outcome.errors.isEmpty)
        #expect(outcome.configuration.authorisation.file.isEmpty)
        #expect(outcome.warnings.first?.description.contains("everything is allowed") == true)
        #expect(decode("cluster.clientAddress=\"\"").warnings.isEmpty)
        #expect(!decode("dataDirectory=\"\"").errors.isEmpty)
    }

    @Test(
        "a list may be enclosed in brackets",
        arguments: [
            "certificate,anonymous", "[certificate,anonymous]", "[ certificate , anonymous ]",
            "[\"certificate\", 'anonymous']",
        ])
    func brackets(text: String) {
        let outcome = decode("authentication.order=" + text)
        #expect(outcome.errors.isEmpty, "\(outcome.errors)")
        #expect(outcome.configuration.authentication.order == [.certificate, .anonymous])
    }

    @Test(
        "the brackets of IPv6 addresses are not parsed as list brackets",
        arguments: ["[::1]:1,[::1]:2", "[[::1]:1, [::1]:2]"])
    func addressBrackets(text: String) {
        let outcome = decode("listeners.links=[::1]:3", "cluster.join=" + text)
        #expect(outcome.configuration.cluster.join.map(\.description) == ["[::1]:1", "[::1]:2"])
    }

    @Test("a tenant without settings is configured, and is printed")
    func tenantWithoutSettings() {
        let outcomes = [
            decode(["tenants", "acme"], .scalar("", Self.mark)),
            decode(["tenants", "acme"], .map([], Self.mark)), decode("tenants.acme={}"),
        ]
        for outcome in outcomes {
            #expect(outcome.errors.isEmpty, "\(outcome.errors)")
            #expect(outcome.configuration.tenancy.tenants.keys.map(\.text) == ["acme"])
            #expect(ConfigurationPages.render(outcome).hasSuffix("tenants:\n  acme: {}\n"))
        }
        let kept = decode("tenants.acme.MaximumQoS=1", "tenants.acme=")
        #expect(kept.configuration.tenancy.tenants.values.map(\.count) == [1])
    }

    @Test("a setting takes a list only if it names groups")
    func settingLists() {
        let list = OptionValue.list(["jobs", "mail"], Self.mark)
        let groups = decode(["tenantDefaults", "ClusterWideSharedGroups"], list)
        let settings = groups.configuration.tenancy.defaults.applied(to: .standard)
        #expect(settings.clusterWideGroups.text == "jobs,mail")
        let error = decode(["tenantDefaults", "MaximumQoS"], list).errors.first
        #expect(error?.description.contains("MaximumQoS: a list is not allowed") == true)
    }

    @Test("limits.queuedBytes is nil for auto")
    func queuedBytes() {
        #expect(decode("limits.queuedBytes=2MiB").configuration.limits.queuedBytes == 2 << 20)
        #expect(decode("limits.queuedBytes=auto").configuration.limits.queuedBytes == nil)
    }
}
