import NodeSetup
import Testing

@Suite("Node names")
struct NodeNameTests {
    @Test(
        "every host name gives a valid node name",
        arguments: [
            ("mq-1.example.org", "mq-1.example.org"), ("304918273645", "host-304918273645"),
            ("self", "host-self"), ("", "host"), ("(none)", "host--none-"),
            (String(repeating: "a", count: 64), String(repeating: "a", count: 63)),
        ])
    func derived(host: String, name: String) {
        #expect(NodeName.derived(fromHost: host) == name)
        #expect(NodeName.isValid(name))
    }
}
