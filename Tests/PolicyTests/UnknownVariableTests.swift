import NodeSetup
import Testing

@Suite("Variables that name no option")
struct UnknownVariableTests {
    @Test(
        "a misspelt option is an error that suggests a valid name",
        arguments: [
            ("AUTHORIZATION__FILE", "AUTHORISATION__FILE"),
            ("AUTHORIZATION_FILE", "AUTHORISATION__FILE"),
            ("ADMIN__API_KEYS_FILE", "ADMIN__API_KEY_FILE"), ("DATA_DIRECTROY", "DATA_DIRECTORY"),
            ("LISTENERS_TCP", "LISTENERS__TCP"), ("LISTENER__TCP", "LISTENERS__TCP"),
            ("LISTENERS_TLS_CLIENT_CERTIFICATE", "LISTENERS__TLS__CLIENT_CERTIFICATE"),
            ("LISTENERS__MY_TLS__TENNANT", "LISTENERS__MY_TLS__TENANT"),
            ("TENANT_DEFAULTS_MAXIMUM_QOS", "TENANT_DEFAULTS__MaximumQoS"),
            ("TENANTS__Acme__TotalConections", "TENANTS__Acme__TotalConnections"),
        ])
    func misspelt(name: String, meant: String) {
        let found = OptionSources.environment([("APUS_" + name, "1")])
        #expect(found.errors.map { $0.problem.contains("APUS_\(meant)?") } == [true])
        #expect(OptionSources.environment([("APUS_" + meant, "1")]).options.count == 1)
    }

    @Test(
        "a name with levels is an error, even if it resembles no option",
        arguments: ["APUS_ACL__PATH", "APUS_LISTENERS__TCP__PORT"])
    func levels(name: String) {
        #expect(OptionSources.environment([(name, "1883")]).errors.count == 1)
    }

    @Test(
        "the variables of a Kubernetes service or a Docker link only cause warnings",
        arguments: ["APUS", "APUS_API", "APUS_CLUSTER", "APUS_NODES", "APUS_LISTENERS", "APUS__A"])
    func services(service: String) {
        let variables = [
            "SERVICE_HOST": "10.0.0.1", "SERVICE_PORT": "1883", "SERVICE_PORT_MQTT": "1883",
            "PORT": "tcp://10.0.0.1:1883", "PORT_1883_TCP": "tcp://10.0.0.1:1883",
            "PORT_1883_TCP_PROTO": "tcp", "PORT_1883_TCP_PORT": "1883",
            "PORT_1883_TCP_ADDR": "10.0.0.1", "ENV_APUS_LOG__LEVEL": "info",
        ].map { (name: "\(service)_\($0.key)", value: $0.value) }
        let found = OptionSources.environment(variables)
        #expect(found.errors.isEmpty && found.warnings.count == variables.count)
    }

    @Test(
        "the variable of another program only causes a warning",
        arguments: ["BINARY", "HOME", "PORT", "PORTS", "SEED", "TENANT", "TESTS", "URL", "VERSION"])
    func foreign(name: String) {
        let found = OptionSources.environment([("APUS_" + name, "1")])
        #expect(found.errors.isEmpty && found.warnings.count == 1)
    }
}
