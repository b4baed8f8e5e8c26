import FoundationEssentials

/// The setup of a run: everything needed to repeat it and to decide whether two runs are
/// comparable.
package struct RunHead: Sendable, Equatable, Codable {
    /// The newest file format version that this program writes and reads. It increases when the
    /// meaning of a field changes or a required field is added. Optional fields are added without a
    /// new version.
    package static let formatMax = 1

    package var format = formatMax
    /// Runs with the same name and different offered rates (or loop counts) form one curve in a
    /// report.
    package var name = ""
    package var scenario = ""
    /// ISO 8601, in UTC.
    package var startedAt = ""
    package var broker = BrokerDescription()
    package var machine = MachineDescription()
    /// The commit that the generator was built from, with the suffix `-dirty` if the checkout had
    /// changes.
    package var commit: String?
    /// The command line of apus-perf, without the program's name and without its password.
    package var options: [String] = []
    /// `3.1`, `3.1.1` or `5.0`.
    package var protocolVersion = ""
    /// `tcp`, `tls`, `ws` or `wss`.
    package var transport = "tcp"
    /// For a scenario file, the highest and the largest of its messages.
    package var qos = 0
    package var payloadBytes = 0
    /// The offered rate in messages per second of all publishers together; nil for as fast as
    /// possible.
    package var offeredPerSecond: Double?
    /// In a search for a scenario's capacity: the factor for the file's rates.
    package var rateScale: Double?
    /// Of a scenario file.
    package var groups: [RunPart]?
    package var stages: [RunPart]?
    package var publishers: Int?
    package var subscribers: Int?
    package var generatorLoops: Int?
    package var seed: UInt64?
    package var warmUpSeconds: Double?
    /// Set if other generators ran the rest of the scenario.
    package var shard: ShardHead?

    package init() {}

    /// Whether a scenario file has run. It has no single QoS, payload size or rate.
    package var isFromFile: Bool { scenario == "run" }

    private enum CodingKeys: String, CodingKey {
        case format, name, scenario
        case startedAt = "started_at"
        case broker, machine, commit, options
        case protocolVersion = "protocol_version"
        case transport, qos
        case payloadBytes = "payload_bytes"
        case offeredPerSecond = "offered_per_second"
        case rateScale = "rate_scale"
        case groups, stages, publishers, subscribers
        case generatorLoops = "generator_loops"
        case seed, shard
        case warmUpSeconds = "warm_up_seconds"
    }
}

/// The broker under test, as far as it is known.
package struct BrokerDescription: Sendable, Equatable, Codable {
    /// The broker's name, such as `apus` or `mosquitto`. It determines the colour of a curve.
    package var name = ""
    package var version: String?
    /// Its configuration file or its command line.
    package var configuration: String?
    package var address: String?
    package var pid: Int32?
    /// Loops (threads) that serve clients: the horizontal axis of the scaling plot.
    package var loops: Int?
    package var poller: String?
    /// What it writes to disk.
    package var stores: String?
    /// The file system of its directory, if `compare` has started it.
    package var disk: String?

    package init() {}

    /// The conditions of a comparison, for a terminal.
    package var conditions: String {
        let lines = [
            ("version", version), ("stores", stores), ("disk", disk), ("settings", configuration),
        ]
        .compactMap { label, text in
            text.map { "  \(label): " + $0.split(separator: "\n").joined(separator: "; ") + "\n" }
        }
        return name + "\n" + lines.joined()
    }

    private static let commandLineMax = 4_096

    /// Fills in the name and command line of an externally started broker from `/proc`. A name or
    /// configuration that is already set is kept.
    package mutating func describe(process pid: Int32) {
        func read(_ file: String) -> String? {
            guard let bytes = FileManager.default.contents(atPath: "/proc/\(pid)/\(file)") else {
                return nil
            }
            let words = bytes.prefix(Self.commandLineMax).split { $0 == 0 || $0 == 0x0A }
            let text = words.map { String(decoding: $0, as: UTF8.self) }.joined(separator: " ")
            return text.isEmpty ? nil : text
        }
        self.pid = pid
        if name.isEmpty { name = read("comm") ?? "" }
        if configuration == nil { configuration = read("cmdline") }
    }
}
