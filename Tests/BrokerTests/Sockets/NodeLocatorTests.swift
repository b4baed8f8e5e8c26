import Base
import NodeRuntime
import NodeSetup
import Testing

@Suite("The address that a node advertises")
struct NodeLocatorTests {
    private static let names = [
        "one": ["10.0.0.1"], "two": ["fd00::2", "10.0.0.2"], "two.example.": ["10.0.0.2"],
        "debian": ["127.0.1.1"], "nat": ["198.51.100.1"],
    ]

    /// A machine at 10.0.0.2 that has a route to its own network only.
    private func network(interfaces: [String] = ["127.0.0.1", "10.0.0.2", "fe80::1"]) -> HostNetwork
    {
        var network = HostNetwork()
        network.resolve = { (Self.names[$0] ?? []).compactMap { IPAddress($0) } }
        network.interfaces = { interfaces.compactMap { IPAddress($0) } }
        network.source = {
            IPNetwork("10.0.0.0/24")?.contains($0) == true ? IPAddress("10.0.0.2") : nil
        }
        network.pause = {}
        return network
    }

    private func decode(_ arguments: String) -> ConfigurationDecoder.Outcome {
        let words = ("cluster.insecure=on " + arguments).split(separator: " ").map(String.init)
        return ConfigurationDecoder.decode(OptionSources.commandLine(words).options)
    }

    private func locator(_ arguments: String, _ network: HostNetwork) -> NodeLocator {
        let outcome = decode(arguments)
        #expect(outcome.errors.isEmpty, "\(outcome.errors)")
        return NodeLocator(outcome.configuration, network: network)
    }

    /// Options, the advertised address, and the node's entry in `cluster.nodes`.
    static let cases: [(arguments: String, advertised: String, entry: String?)] = [
        ("listeners.links=0.0.0.0:7", "10.0.0.2:7", nil), ("listeners.links=:7", "10.0.0.2:7", nil),
        ("listeners.links=two:7", "10.0.0.2:7", nil),
        ("listeners.links=:7 cluster.address=two:8", "10.0.0.2:8", nil),
        ("listeners.links=:7 cluster.address=nat:8", "198.51.100.1:8", nil),
        ("listeners.links=:7 cluster.address=debian:7", "10.0.0.2:7", nil),
        ("listeners.links=:7 cluster.address=127.0.0.1:7", "127.0.0.1:7", nil),
        ("listeners.links=:7 cluster.nodes=one:7,two:7,unknown:7", "10.0.0.2:7", "two:7"),
        (
            "listeners.links=0.0.0.0:7 cluster.nodes=10.0.0.1:7,10.0.0.2:7", "10.0.0.2:7",
            "10.0.0.2:7"
        ),
        ("listeners.links=10.0.0.2:7 cluster.nodes=one:7,two:7", "10.0.0.2:7", "two:7"),
        ("listeners.links=:7 cluster.nodes=two:6,two:7", "10.0.0.2:7", "two:7"),
        (
            "listeners.links=two:7 cluster.nodes=one:7,two.example.:7", "10.0.0.2:7",
            "two.example.:7"
        ),
        (
            "listeners.links=:7 cluster.address=nat:8 cluster.nodes=one:8,NAT.:8", "198.51.100.1:8",
            "NAT.:8"
        ),
    ]

    @Test("names and wildcards become an address", arguments: Self.cases)
    func located(arguments: String, advertised: String, entry: String?) throws {
        let location = try locator(arguments, network()).locate()
        #expect(location.configuration.nodeEndpoint?.description == advertised)
        #expect(location.listedAs?.description == entry)
    }

    @Test(
        """
        with several addresses, the route to a seed decides; without a seed the error names the \
        option
        """)
    func severalAddresses() throws {
        let network = network(interfaces: ["172.17.0.1", "10.0.0.2"])
        let joining = try locator("listeners.links=:7 cluster.join=one:7", network).locate()
        #expect(joining.configuration.cluster.address == "10.0.0.2:7")
        let error = #expect(throws: ClusterError.self) {
            try locator("listeners.links=:7", network).wait { _ in }
        }
        #expect(error?.description.hasPrefix("cluster.address: must be set") == true)
    }

    @Test("a node waits for its name, and notices when a stale address is corrected")
    func lateName() throws {
        let responses = Guarded<[[String]]>([[], [], ["10.0.0.9"], ["10.0.0.9"], ["10.0.0.2"]])
        var network = network()
        network.resolve = { _ in
            responses.withLock { $0.removeFirst() }.compactMap { IPAddress($0) }
        }
        let locator = locator("listeners.links=:7 cluster.address=pod:7", network)
        var notices: [String] = []
        let location = try locator.wait { notices.append($0) }
        #expect(notices == ["waiting: cluster.address: pod:7 does not resolve"])
        #expect(locator.mayBeStale(location))
        #expect(locator.correction(of: location) == nil)
        #expect(locator.correction(of: location)?.description == "10.0.0.2:7")
    }

    @Test(
        "a wildcard cannot be advertised, and only nodes' listeners take names",
        arguments: [
            ("listeners.links=:7 cluster.address=0.0.0.0:7", "cluster.address: must be"),
            ("listeners.links=0.0.0.0:7 cluster.nodes=0.0.0.0:7,one:7", "is a wildcard"),
            ("listeners.links=:7 cluster.nodes=one:7,ONE.:7", "without duplicates"),
            ("listeners.links=:7 cluster.nodes=one:8,two:8", "is not in cluster.nodes"),
            ("listeners.tcp=two:1883", "must be an IP address"),
            ("listeners.links=:7 listeners.links.proxyProtocol=on", "no PROXY header"),
        ])
    func refused(arguments: String, words: String) {
        let errors = decode(arguments).errors.map(\.description)
        #expect(errors.contains { $0.contains(words) }, "\(errors)")
    }
}
