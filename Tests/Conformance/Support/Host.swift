import Base
import Broker
import EventLoops
import Foundation
import KV
import MQTT
import Policy
import TestKit
import WebSocket

/// A broker in this process, shared by all tests that are given it: a node for each poller, one
/// whose ranges behave as on a bad day, one with a disk, and a cluster.
struct Host: Sendable, CustomStringConvertible {
    /// What makes one host different from another.
    enum Kind: String, CaseIterable {
        case epoll
        case uring
        /// On epoll; ten per cent of proposals, questions and answers are lost, delayed or
        /// refused, and ranges split in mid-traffic.
        case faulty
        /// On epoll; everything is kept on disk, synced before it is acknowledged.
        case disk
        /// Three nodes on disk that are one broker; every connection is to one chosen at random.
        case cluster
    }

    /// Where one node serves.
    private struct Ports {
        let tcp: UInt16
        let webSocket: UInt16
    }

    let kind: Kind
    private let ports: [Ports]

    var port: UInt16 { ports.randomElement()?.tcp ?? 0 }
    var webSocketPort: UInt16 { ports.randomElement()?.webSocket ?? 0 }

    var description: String { kind.rawValue }

    /// Both pollers, as far as this machine has them. `APUS_CONFORMANCE_HOSTS=epoll,faulty,disk`
    /// chooses others; `make conformance` takes all.
    static let all: [Host] = wanted.compactMap(start)

    /// Hosts for what depends on real time to the second.
    static let punctual: [Host] = all.filter { $0.kind != .faulty }

    private static let wanted: [Kind] = {
        guard let text = ProcessInfo.processInfo.environment["APUS_CONFORMANCE_HOSTS"] else {
            return [.epoll, .uring]
        }
        return text.split(separator: ",").compactMap { Kind(rawValue: String($0)) }
    }()

    /// Nodes serve until the process ends.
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

    /// Each waits for the others, so each starts on a thread of its own.
    private static func startCluster() throws -> [Node] {
        let directory = try TemporaryDirectory("conformance")
        directories.append(directory)
        let links = (1...3).map { ListenAddress.unix(path: "\(directory.path)/links-\($0)") }
        // As many as there are nodes, whatever the number of processors.
        let started = links.indices.map { number in
            let start = Start { try startMember(number, links) }
            Thread { start.main() }.start()
            return start
        }
        return try started.compactMap { try $0.wait() }
    }

    /// The start of a node on a thread of its own.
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
        // Client ids that nodes assign are made of it.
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

    /// The user `guarded` may do nothing below `forbidden`; nobody else is held back.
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

/// Tenants whose settings differ from those of most tests; a script chooses one by the first part
/// of its user name.
enum Tenant: String, CaseIterable {
    /// Nothing above QoS 1 may be published.
    case qos1
    case noRetain
    /// Two publishes may be open.
    case narrow
    /// One publish per second and connection.
    case brisk
    /// Packets of 200 bytes at most.
    case small
    /// No topic alias.
    case noAlias
    /// Keep alive of at least 60 seconds.
    case slow
    /// Neither wildcards, nor shared subscriptions, nor subscription identifiers.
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

    /// Short times, long topics: what the specification allows.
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
