import Base
import Broker
import EventLoops
import NodeRuntime
import NodeServices
import NodeSetup
import Policy
import TestKit
import Testing

@Suite("Node startup")
struct PreflightTests {
    private static var sound: HostResources {
        var resources = HostResources(
            descriptorLimit: 1 << 20, wallTime: WallTime(milliseconds: 1_800_000_000_000))
        resources.listenQueueMax = 4_096
        resources.memory = 8 << 30
        resources.socketMemory = 1 << 30
        resources.diskFree = 100 << 30
        resources.clockSource = "tsc"
        return resources
    }

    private static var configuration: Configuration {
        var configuration = Configuration()
        configuration.listeners = ListenerConfiguration.standard
        return configuration
    }

    @Test(
        "a well-configured host gives no findings, nor does a host whose resources cannot be read")
    func sound() {
        #expect(Preflight.findings(Self.sound, Self.configuration).isEmpty)
        let unknown = HostResources(
            descriptorLimit: 1 << 20, wallTime: WallTime(milliseconds: 1_800_000_000_000))
        #expect(Preflight.findings(unknown, Self.configuration).isEmpty)
    }

    struct HostProblem: Sendable, CustomTestStringConvertible {
        let change: @Sendable (inout HostResources) -> Void
        /// The remedy that the finding must mention.
        let remedy: String
        var testDescription: String { remedy }

        init(_ remedy: String, _ change: @escaping @Sendable (inout HostResources) -> Void) {
            self.change = change
            self.remedy = remedy
        }
    }

    static let hostProblems = [
        HostProblem("LimitNOFILE=") { $0.descriptorLimit = 1_024 },
        HostProblem("net.core.somaxconn=4096") { $0.listenQueueMax = 128 },
        HostProblem("256 MiB or more") { $0.memory = 64 << 20 },
        HostProblem("net.ipv4.tcp_mem") { $0.socketMemory = 1 << 20 },
        HostProblem("dataDirectory") { $0.diskFree = 1 << 20 },
        HostProblem("chrony") { $0.wallTime = .zero },
        HostProblem("prefer tsc") { $0.clockSource = "hpet" },
    ]

    @Test("each host problem gives one finding that says what to change", arguments: hostProblems)
    func findings(_ problem: HostProblem) {
        var resources = Self.sound
        problem.change(&resources)
        let findings = Preflight.findings(resources, Self.configuration)
        #expect(findings.count == 1)
        #expect(findings.first?.contains(problem.remedy) == true, "\(findings)")
    }

    @Test("a tenant's largest message must fit in an eighth of the limit, or else of the host")
    func messageSize() throws {
        var configuration = Self.configuration
        var large = TenantOverrides()
        try large.set("MaxUserPayloadBytes", to: "64MiB")
        configuration.tenancy.tenants[.standard] = large
        #expect(Preflight.messageSize(configuration, memory: nil).isEmpty)
        #expect(Preflight.messageSize(configuration, memory: 512 << 20).isEmpty)
        #expect(Preflight.messageSize(configuration, memory: 511 << 20).count == 1)
        configuration.limits.memory = 256 << 20
        let findings = Preflight.findings(Self.sound, configuration)
        #expect(findings.count == 1)
        #expect(findings.first?.contains("above 33554432 bytes") == true, "\(findings)")
    }

    @Test("with a connection limit, only the file descriptors for that limit are required")
    func connectionsLimit() {
        var resources = Self.sound
        resources.descriptorLimit = 2_000
        var configuration = Self.configuration
        configuration.limits.connections = 1_000
        #expect(Preflight.findings(resources, configuration).isEmpty)
        configuration.limits.connections = 1_900
        #expect(Preflight.findings(resources, configuration).count == 1)
    }

    @Test(
        """
        [refusal W01] file descriptors are reserved for the node regardless of the connection \
        limit
        """,
        arguments: [
            (20_000, 0, 18_976), (1_000, 0, 500), (20_000, 80, 154), (20_000, 1_000_000, 18_976),
        ])
    func descriptorReserve(limit: Int, connections: Int, accepted: Int) {
        var configuration = Self.configuration
        configuration.limits.connections = connections
        let limits = NodeLimits(configuration, memory: nil, descriptorLimit: UInt64(limit))
        #expect(limits.acceptedMax == accepted)
    }

    @Test("a configuration yields listeners with their address, tenant, path, proxy and timeout")
    func listeners() throws {
        var configuration = Self.configuration
        var web = ListenerConfiguration(name: "web", kind: .ws)
        web.path = "/m"
        web.origins = ["https://example.org"]
        web.tenant = "acme"
        web.connectTimeout = .seconds(3)
        var local = ListenerConfiguration(
            name: "local", kind: .tcp, address: .unix(path: "/run/apus"))
        local.proxyProtocol = true
        local.backlog = 7
        configuration.listeners = [web, local, ListenerConfiguration(name: "http", kind: .http)]
        configuration.loops = 3
        configuration.poller = .epoll
        configuration.pinsLoops = false
        let access = try AccessControl(configuration, wallTime: { .zero }) {
            [UInt8](repeating: 1, count: $0)
        }
        defer { access.stop() }
        let options = NodeOptions(
            configuration, access: access, certificates: try CertificateStore([]), random: 7)
        #expect(options.listeners.map(\.name) == ["web", "local"])
        #expect(options.loops.workers == 3 && !options.loops.pinsThreads)
        #expect(options.loops.poller == .epoll && options.seed == 7)
        let first = options.listeners[0]
        #expect(first.socket.address.text == "127.0.0.1:8083")
        #expect(first.upgrade?.paths == [Array("/m".utf8)])
        #expect(first.tenant == TenantName("acme") && first.connectTimeout == .seconds(3))
        #expect(first.socket.proxy == nil)
        let second = options.listeners[1]
        #expect(second.socket.address.text == "unix:/run/apus")
        #expect(second.upgrade == nil && second.tenant == nil)
        #expect(second.socket.proxy != nil && second.socket.backlog == 7)
    }

    @Test("a TLS listener with unreadable files is rejected with an error that names the file")
    func missingCertificate() {
        var listener = ListenerConfiguration(name: "tls", kind: .tls)
        listener.certificates = ["/nowhere.pem"]
        listener.keys = ["/nowhere.key"]
        #expect {
            _ = try CertificateStore([listener])
        } throws: { error in
            "\(error)".contains("/nowhere.")
        }
    }
}
