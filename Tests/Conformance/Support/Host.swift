import Base
import Broker
import EventLoops
import Foundation
import KV
import MQTT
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
        /// A cluster of three nodes with disk storage. Each connection goes to a random node.
        case cluster
    }

    /// The listening ports of one node.
    private struct Ports {
        let tcp: UInt16
        let webSocket: UInt16
    }

    let kind: Kind
    private let ports: [Ports]

    var port: UInt16 { ports.randomElement()?.tcp ?? 0 }
    var webSocketPort: UInt16 { ports.randomElement()?.webSocket ?? 0 }

    var description: String { kind.rawValue }

    /// By default, one host for each of the two pollers that the system supports.
    /// `APUS_CONFORMANCE_HOSTS=epoll,faulty,disk` selects other hosts. `make conformance` uses all
    /// of them.
    static let all: [Host] = wanted.compactMap(start)

    /// The hosts for tests that need real time to be accurate to the second.
    static let realTime: [Host] = all.filter { $0.kind != .faulty }

    private static let wanted: [Kind] = {
        guard let text = ProcessInfo.processInfo.environment["APUS_CONFORMANCE_HOSTS"] else {
            return [.epoll, .uring]
        }
        return text.split(separator: ",").compactMap { Kind(rawValue: String($0)) }
    }()

    /// Keeps the nodes running until the process exits.
    nonisolated(unsafe) private static var nodes: [Node] = []

    private static func start(_ kind: Kind) -> Host? {
        do {
            let started = kind == .cluster ? try startCluster() : [try start(options(kind), kind)]
            nodes += started
            let ports = started.compactMap(ports)
            guard ports.count == started.count else { return nil }
            print("conformance: \(kind.rawValue) serves on \(ports.map(\.tcp))")
            return Host(kind: kind, ports: ports)
        } catch {
            print("skipped: tests on \(kind.rawValue): \(error)")
            return nil
        }
    }

    private static func start(_ options: NodeOptions, _ kind: Kind) throws -> Node {
        var options = options
        if kind == .disk {
            let directory = try TemporaryDirectory("conformance")
            directories.append(directory)
            var configuration = Configuration()
            configuration.dataDirectory = directory.path + "/data"
            try open(&options, configuration)
        }
        return try Node(options)
    }

    private static func ports(_ node: Node) -> Ports? {
        let ports = node.listeners.compactMap { listener -> UInt16? in
            switch listener.address {
            case .ip(let position): position.port
            case .unix: nil
            }
        }
        return ports.count == 2 ? Ports(tcp: ports[0], webSocket: ports[1]) : nil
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
        return try started.compactMap { try $0.wait() }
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

        func wait() throws -> Node? {
            isDone.wait()
            return try result?.get()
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
        options.cluster = try NodeOptions.links(configuration)
        options.gossip = try NodeOptions.gossip(configuration)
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
