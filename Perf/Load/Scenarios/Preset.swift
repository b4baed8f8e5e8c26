import Base
import MQTT
import PerfReport

/// A workload with published results, identified by its name.
///
/// The workloads of Docs/Internals/PERFORMANCE.md have fixed names (`own`). The names that others
/// use are parsed, so they can contain any numbers. There are two families:
///
/// ```
///   mqttbs            conn-tcp-1M-5K                 clients, connections per second
///                     p2p-50K-50K-50K-50K            publishers, subscribers, topics,
///                     fanout-5-1000-5-250K             total deliveries per second
///                     sharedsub-50K-500-50K-50K
///   the test report   true_2k_2k_q0_p32_100mps       clean session, publishers, subscribers,
///   of the reference  share_100k_1000_q1_p256_1mps     QoS, payload, messages per second per
///   system            fanout_1_100000_q0_p256_1mps     publisher; further fields (nodes,
///                     false_300_300_q1_p32_50mps       voters) only concern the broker
/// ```
/// mqttbs uses QoS 1, 16 bytes, MQTT 3.1.1 (5.0 for shared subscriptions) and a keep alive of 300
/// s.
package struct Preset: Sendable, Equatable {
    package enum Shape: Sendable, Equatable {
        case connections
        /// Connected clients that send nothing.
        case idle
        /// Pairs publish while this many other clients open TLS connections at once.
        case tlsStorm(clients: Int)
        case traffic(TrafficShape)
    }

    package let name: String
    package var shape: Shape
    package var publishers: Int
    package var subscribers: Int
    package var topics: Int?
    /// Total publishes per second, or connections per second for a connection preset.
    package var perSecond: Double
    package var qos: QoS
    package var payloadBytes: Int
    package var version: ProtocolVersion
    package var storesSessions = false
    /// If set, these replace `LoadOptions.window` and `LoadOptions.lag`.
    package var window: Int?
    package var lag: Int?

    /// Well-known preset names, offered as a starting point.
    package static let known =
        own.map(\.name) + [
            "conn-tcp-1M-5K", "p2p-50K-50K-50K-50K", "p2p-1K-1K-1K-1K", "fanout-5-1000-5-250K",
            "sharedsub-50K-500-50K-50K",
            "true_2k_2k_q0_p32_100mps", "true_2k_2k_q1_p32_100mps", "true_100k_100k_q0_p256_1mps",
            "true_100k_100k_q1_p256_1mps", "share_100k_1000_q0_p256_1mps",
            "share_100k_1000_q1_p256_1mps", "fanout_1_100000_q0_p256_1mps",
            "fanout_1_100000_q1_p256_1mps", "false_15k_15k_q0_p256_1mps",
            "false_15k_15k_q1_p256_1mps", "false_300_300_q0_p32_50mps",
            "false_300_300_q1_p32_50mps",
        ]

    private static let own: [Preset] = {
        func preset(
            _ name: String, _ shape: Shape, _ publishers: Int, _ subscribers: Int,
            perSecond: Double = 0, qos: QoS = .atLeastOnce, bytes: Int = 256,
            _ change: (inout Preset) -> Void = { _ in }
        ) -> Preset {
            var preset = Preset(
                name, shape, publishers, subscribers, perSecond: perSecond, qos: qos,
                payloadBytes: bytes, version: .v311)
            preset.storesSessions = name.hasSuffix("-persistent")
            change(&preset)
            return preset
        }
        return [
            preset("fleet-8k", .traffic(.fanIn), 8_000, 4, perSecond: 8_000),
            preset("fleet-1k-persistent", .traffic(.fanIn), 1_000, 4, perSecond: 1_000),
            preset("fleet-8k-persistent", .traffic(.fanIn), 8_000, 4, perSecond: 8_000),
            preset("many-topics", .traffic(.fanIn), 10, 1, bytes: 64) { $0.topics = 50_000 },
            preset("large-messages", .traffic(.pair), 4, 4, bytes: 128 << 10) { $0.window = 4 },
            preset("idle-persistent", .idle, 0, 15_000),
            preset("tls-storm", .tlsStorm(clients: 1_500), 10, 10, perSecond: 1_000),
            preset("burst-qos0", .traffic(.pair), 1, 1, qos: .atMostOnce, bytes: 16) {
                $0.lag = 5_000
            },
            preset("burst-qos1", .traffic(.pair), 10, 10, bytes: 64),
            preset("burst-fan-out", .traffic(.fanOut), 1, 100, qos: .atMostOnce, bytes: 64) {
                $0.lag = 200
            },
        ]
    }()

    package init?(_ name: String) {
        let found = Self.own.first { $0.name == name } ?? Self.suite(name) ?? Self.report(name)
        guard let found else { return nil }
        self = found
    }

    private init(
        _ name: String, _ shape: Shape, _ publishers: Int, _ subscribers: Int, perSecond: Double,
        qos: QoS, payloadBytes: Int, version: ProtocolVersion
    ) {
        self.name = name
        self.shape = shape
        self.publishers = publishers
        self.subscribers = subscribers
        self.perSecond = perSecond
        self.qos = qos
        self.payloadBytes = payloadBytes
        self.version = version
    }

    private static func suite(_ name: String) -> Preset? {
        var parts = name.split(separator: "-").map(String.init)
        if parts.first == "singlenode" { parts.removeFirst() }
        let numbers = parts.compactMap(number)
        if parts.first == "conn", numbers.count == 2 {
            return Preset(
                name, .connections, 0, numbers[0], perSecond: Double(numbers[1]),
                qos: .atLeastOnce, payloadBytes: 16, version: .v311)
        }
        guard numbers.count == 4, let shape = shapes[parts[0]], numbers.allSatisfy({ $0 > 0 })
        else { return nil }
        // The last number counts deliveries. In a fan-out, each publish is one delivery to every
        // subscriber.
        let deliveries = Double(numbers[3])
        let perSecond = shape == .fanOut ? deliveries / Double(numbers[1]) : deliveries
        var preset = Preset(
            name, .traffic(shape), numbers[0], numbers[1], perSecond: perSecond,
            qos: .atLeastOnce, payloadBytes: 16, version: shape == .shared ? .v5 : .v311)
        preset.topics = numbers[2]
        return preset
    }

    private static let shapes: [String: TrafficShape] = [
        "p2p": .pair, "fanout": .fanOut, "sharedsub": .shared, "sharesub": .shared,
        "fanin": .fanIn, "true": .pair, "false": .pair, "share": .shared,
    ]

    private static func report(_ name: String) -> Preset? {
        let parts = name.split(separator: "_").map(String.init)
        guard parts.count >= 6, let shape = shapes[parts[0]], let publishers = number(parts[1]),
            let subscribers = number(parts[2]), publishers > 0, subscribers > 0,
            parts[3].hasPrefix("q"), let qos = UInt8(parts[3].dropFirst()).flatMap(QoS.init),
            parts[4].hasPrefix("p"), let payload = number(String(parts[4].dropFirst())),
            parts[5].hasSuffix("mps"), let each = Double(parts[5].dropLast(3))
        else { return nil }
        var preset = Preset(
            name, .traffic(shape), publishers, subscribers,
            perSecond: each * Double(publishers), qos: qos, payloadBytes: payload,
            version: .v311)
        preset.storesSessions = parts[0] == "false"
        return preset
    }

    /// Parses numbers such as `50K`, `1M` and `1000`.
    static func number(_ text: String) -> Int? {
        guard let last = text.last else { return nil }
        let factors: [Character: Int] = ["k": 1000, "K": 1000, "m": 1_000_000, "M": 1_000_000]
        guard let factor = factors[last] else { return Int(text) }
        return Int(text.dropLast()).map { $0 * factor }
    }

    /// Returns the preset with its client counts and rates multiplied by `factor`. A fan-out keeps
    /// its number of publishers.
    package func scaled(_ factor: Double) -> Preset {
        var scaled = self
        func multiply(_ count: Int) -> Int { max(Int((Double(count) * factor).rounded()), 1) }
        let keepsPublishers = shape == .traffic(.fanOut)
        scaled.publishers = keepsPublishers ? publishers : multiply(publishers)
        scaled.topics = keepsPublishers ? topics : topics.map(multiply)
        scaled.subscribers = multiply(subscribers)
        scaled.perSecond = keepsPublishers ? perSecond : perSecond * factor
        if case .tlsStorm(let clients) = shape {
            scaled.shape = .tlsStorm(clients: multiply(clients))
        }
        return scaled
    }

    /// Runs the preset. All other settings come from `options`.
    package func run(_ options: LoadOptions, _ observer: any RunObserver) throws -> RunEnd {
        var options = options
        options.target.version = version
        options.qos = qos
        options.payloadBytes = payloadBytes
        options.storesSessions = storesSessions || options.storesSessions
        options.window = window ?? options.window
        options.lag = lag ?? options.lag
        switch shape {
        case .connections:
            options.connectsPerSecond = perSecond
            return try Connections(.open, clients: subscribers, options).run(observer)
        case .idle:
            return try Connections(.idle, clients: subscribers, options).run(observer)
        case .tlsStorm(let clients):
            guard options.target.tls != nil else {
                throw ScenarioError("\(name) needs TLS: add -S, or give --tls to compare")
            }
            options.publishers = publishers
            options.perSecond = perSecond
            return try ConnectStorm(name: name, clients: clients, options).run(observer)
        case .traffic(let shape):
            options.publishers = publishers
            options.subscribers = subscribers
            options.topics = topics
            options.perSecond = perSecond
            let groups = shape.groups(options)
            return try Throughput(name: name, groups: groups, options).run(observer)
        }
    }
}
