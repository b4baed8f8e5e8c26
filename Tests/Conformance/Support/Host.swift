import Base
import CLinux
import EventLoops
import Foundation
import MQTT
import NodeRuntime
import NodeSetup
import Policy
import TestKit
import WebSocket

/// An in-process broker, shared by all tests that take it as an argument. The kinds are: one node
/// per poller, a node with injected range faults, a node with disk storage, and a cluster.
struct Host: Sendable, CustomStringConvertible {
    /// The configuration of a host.
    enum Kind: String, CaseIterable {
        case epoll
        case uring
        /// Uses epoll. Ten percent of proposals, queries and responses are lost, delayed or
        /// rejected, and ranges split under traffic.
        case faulty
        /// Uses epoll. All state is stored on disk and fsynced before it is acknowledged.
        case disk
        /// Like `disk`, but the loops change their thread every few milliseconds. It uses io_uring
        /// if the kernel has it.
        case carried
        /// A cluster of three nodes with disk storage. Each connection goes to a random node.
        case cluster
    }

    /// The listening ports of one node.
    struct Ports {
        let tcp: UInt16
        let webSocket: UInt16
    }

    /// The reason why a host cannot be used.
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// The host's name in `APUS_CONFORMANCE_HOSTS`.
    let description: String
    /// A host that did not start remains an argument of the tests and fails each of them, because a
    /// test without arguments cannot fail.
    private let started: Result<[Ports], Failure>

    var kind: Kind? { Kind(rawValue: description) }
    /// The ports of each node. Throws if the host has not started.
    var ports: [Ports] { get throws { try started.get() } }
    var webSocketPort: UInt16 { get throws { try ports.randomElement()?.webSocket ?? 0 } }

    /// The names in `APUS_CONFORMANCE_HOSTS`, such as `epoll,faulty,disk`. The default is one host
    /// for each poller. `make conformance` uses all kinds.
    static let wanted: [String] =
        (ProcessInfo.processInfo.environment["APUS_CONFORMANCE_HOSTS"] ?? "epoll,uring")
        .split(separator: ",", omittingEmptySubsequences: false).map(String.init)

    /// The wanted hosts. Only `uring` may be left out, and only if the kernel has no io_uring.
    /// `HostTests` reports that as a skip.
    static let all: [Host] = wanted.filter { $0 != Kind.uring.rawValue || hasUring }.map(Host.init)

    /// The hosts for tests that need real time to be accurate to the second.
    static let realTime: [Host] = all.filter { $0.kind != .faulty }

    /// False if the kernel lacks or forbids io_uring. Other errors, such as a lack of memory, do
    /// not count: the host then fails to start.
    static let hasUring = ![ENOSYS, EINVAL, EPERM, EACCES].contains(-apus_uring_probe())

    /// Keeps the nodes running until the process exits.
    nonisolated(unsafe) private static var nodes: [Node] = []

    /// Starts the host of this name.
    init(named name: String) {
        description = name
        started = Result { try Self.start(named: name) }.mapError {
            Failure(description: "conformance host '\(name)' did not start: \($0)")
        }
    }

    private static func start(named name: String) throws -> [Ports] {
        guard let kind = Kind(rawValue: name) else {
            let known = Kind.allCases.map(\.rawValue).joined(separator: ", ")
            throw Failure(description: "APUS_CONFORMANCE_HOSTS may name only \(known)")
        }
        let started = kind == .cluster ? try startCluster() : [try start(options(kind), kind)]
        nodes += started
        let ports = try started.map(listeningPorts)
        print("conformance: \(name) serves on \(ports.map(\.tcp))")
        return ports
    }

    private static func start(_ options: NodeOptions, _ kind: Kind) throws -> Node {
        var options = options
        if kind == .disk || kind == .carried {
            let directory = try TemporaryDirectory("conformance")
            directories.append(directory)
            var configuration = Configuration()
            configuration.dataDirectory = directory.path + "/data"
            try open(&options, configuration)
        }
        return try Node(options)
    }

    private static func listeningPorts(_ node: Node) throws -> Ports {
        let ports = node.listeners.compactMap { listener -> UInt16? in
            switch listener.address {
            case .ip(let position): position.port
            case .unix: nil
            }
        }
        guard ports.count == 2 else {
            throw Failure(description: "expected two TCP ports, got \(ports)")
        }
        return Ports(tcp: ports[0], webSocket: ports[1])
    }

    /// Each node blocks during startup until the others are up, so each starts on its own thread.
    private static func startCluster() throws -> [Node] {
        let directory = try TemporaryDirectory("conformance")
        directories.append(directory)
        let links = (1...3).map { ListenAddress.unix(path: "\(directory.path)/links-\($0)") }
        // One thread per node, regardless of the number of processors.
        let started = links.indices.map { number in
            let start = Start { try startMember(number, links) }
            Thread { start.main() }.start()
            return start
        }
        return try started.map { try $0.wait() }
    }

    /// Starts a node on a separate thread and holds the result.
    private final class Start: @unchecked Sendable {
        private let body: @Sendable () throws -> Node
        private let isDone = DispatchSemaphore(value: 0)
        private var result: Result<Node, any Error>?

        init(_ body: @escaping @Sendable () throws -> Node) { self.body = body }

        func main() {
            result = Result { try body() }
            isDone.signal()
        }

        /// The wait is bounded, because a node waits forever if the other nodes have failed.
        func wait() throws -> Node {
            guard isDone.wait(timeout: .now() + .seconds(Patience.seconds)) == .success, let result
            else { throw Failure(description: "a node was not ready after \(Patience.seconds) s") }
            return try result.get()
        }
    }

    private static func startMember(_ number: Int, _ links: [ListenAddress]) throws -> Node {
        var configuration = Configuration()
        configuration.listeners = [
            ListenerConfiguration(name: "links", kind: .links, address: links[number])
        ]
        configuration.cluster.nodes = links.map { .address($0) }
        configuration.dataDirectory = "\(links[number])".dropFirst("unix:".count) + ".data"
        var options = options(.cluster)
        // The client IDs that a node assigns derive from this seed, so each node needs a different
        // one.
        options.seed = UInt64(number)
        options.cluster = NodeOptions.links(configuration, keyring: nil)
        options.gossip = try NodeOptions.gossip(configuration, keyring: nil)
        try open(&options, configuration)
        return try Node(options)
    }

    private static func open(
        _ options: inout NodeOptions, _ configuration: Configuration
    ) throws {
        let process = ProcessInfo.processInfo
        try options.openStore(configuration, process: process.processIdentifier) {
            Instant(nanoseconds: UInt64(ProcessInfo.processInfo.systemUptime * 1e9))
        }
    }

    nonisolated(unsafe) private static var directories: [TemporaryDirectory] = []

    /// The user `guarded` may not publish or subscribe under `forbidden`. Everything else is
    /// allowed.
    private static var guardedTable: AccessTable {
        let rules = """
            deny publish,subscribe forbidden/# user=guarded
            deny publish,subscribe forbidden user=guarded
            default allow
            """
        do {
            return try AccessFileDecoder.decode(Array(rules.utf8), path: "conformance.acl")
        } catch {
            invariantFailed("rules: \(error)")
        }
    }

    private static func options(_ kind: Kind) -> NodeOptions {
        var options = NodeOptions()
        options.loops = LoopOptions(poller: kind == .uring ? .uring : .epoll, workers: 2)
        options.loops.pinsThreads = false
        if kind == .carried {
            options.loops.poller = .automatic
            options.loops.carrier = .alternating
        }
        let loopback = ListenerAddress.ip(PeerAddress(IPAddress(v4: 0x7F00_0001), port: 0))
        options.listeners = [
            NodeOptions.Listener(name: "tcp", socket: ListenerOptions(address: loopback)),
            NodeOptions.Listener(
                name: "ws", socket: ListenerOptions(address: loopback), upgrade: UpgradeOptions()),
        ]
        options.authenticator = ScriptedAuthenticator()
        options.authoriser = FileAuthoriser(guardedTable)
        options.tenants.replace { table in
            var table = table
            table.configure(
                defaults: Tenant.defaults, tenants: Tenant.settings, acceptsUnknown: true)
            return table
        }
        for index in options.listeners.indices {
            options.listeners[index].connectTimeout = Patience.span
        }
        if kind == .faulty { options.faults = (percent: 10, splitsMax: 4) }
        return options
    }
}

/// Tenants whose settings differ from the test defaults. A test selects one with the first part of
/// its user name.
enum Tenant: String, CaseIterable {
    /// The maximum QoS is 1.
    case qos1
    case noRetain
    /// The receive maximum is 2.
    case narrow
    /// Each connection may send one PUBLISH per second.
    case brisk
    /// The maximum packet size is 200 bytes.
    case small
    /// Topic aliases are disabled.
    case noAlias
    /// The minimum keep alive is 60 seconds.
    case slow
    /// Wildcards, shared subscriptions and subscription identifiers are disabled.
    case plain
    /// Sessions end with their connections.
    case transient

    var changes: [(name: String, value: String)] {
        switch self {
        case .qos1: [("MaximumQoS", "1")]
        case .noRetain: [("RetainEnabled", "false")]
        case .narrow: [("ReceivingMaximum", "2")]
        case .brisk: [("MsgPubPerSec", "1")]
        case .small: [("MaxUserPayloadBytes", "200")]
        case .noAlias: [("MaxTopicAlias", "0")]
        case .slow: [("MinKeepAliveSeconds", "60")]
        case .plain:
            [
                ("WildcardSubscriptionEnabled", "false"), ("SharedSubscriptionEnabled", "false"),
                ("SubscriptionIdentifierEnabled", "false"),
            ]
        case .transient: [("ForceTransient", "true")]
        }
    }

    /// Allows the short intervals and long topics that the specification permits.
    static let defaults = overrides([
        ("MinSessionExpirySeconds", "1"), ("MinKeepAliveSeconds", "1"),
        ("MaxTopicLength", "65535"), ("MaxTopicLevelLength", "65535"), ("MaxTopicLevels", "65535"),
    ])

    static var settings: [TenantName: TenantOverrides] {
        var settings: [TenantName: TenantOverrides] = [:]
        for tenant in allCases {
            if let name = TenantName(tenant.rawValue) { settings[name] = overrides(tenant.changes) }
        }
        return settings
    }

    private static func overrides(_ changes: [(name: String, value: String)]) -> TenantOverrides {
        var overrides = TenantOverrides()
        for (name, value) in changes {
            do {
                try overrides.set(name, to: value)
            } catch {
                invariantFailed("\(name): \(error)")
            }
        }
        return overrides
    }
}
