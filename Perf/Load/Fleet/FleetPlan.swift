import Base
import FoundationEssentials
import Glibc

/// What `apus-perf fleet` starts and does. The generator processes read it from a file.
package struct FleetPlan: Codable, Sendable {
    /// What the generators are to do now.
    enum Stage: String, Codable {
        case waiting, connecting, publishing, settling
    }

    /// The descriptors that a node reserves for itself, and that a generator needs besides clients.
    private static let nodeReserve = 1_024
    private static let generatorReserve = 128
    /// A generator has one source address. With more clients, finding a free port could be slow.
    private static let clientsPerGeneratorMax = 25_000
    /// Each node and each generator has a loopback address of its own.
    private static let processesMax = 250

    package var connections = 0
    package var storeNodes = 0
    package var frontNodes = 0
    package var generators = 0
    package var persistentPercent = 0
    package var willPercent = 0
    /// The totals of all generators, per second. With a `connectRate` of 0, all connect at once.
    package var connectRate = 0
    package var messageRate = 0
    package var killsNode = true
    var stage = Stage.waiting
    /// The port on which every front node accepts clients.
    var port: UInt16 = 0

    package init() {}

    static func nodeAddress(_ number: Int) -> IPAddress {
        IPAddress(v4: 0x7F00_0101 + UInt32(number))
    }

    static func generatorAddress(_ number: Int) -> IPAddress {
        IPAddress(v4: 0x7F00_0201 + UInt32(number))
    }

    /// The numbers of a generator's clients.
    func clients(of generator: Int) -> Range<Int> {
        connections * generator / generators..<connections * (generator + 1) / generators
    }

    /// Chooses the numbers of front nodes and generators that are 0, and checks that no process
    /// needs more than `descriptorLimit`.
    package mutating func fit(descriptorLimit limit: Int) throws(ScenarioError) {
        // Clients that retry do not spread quite evenly.
        let perNode = max(1, (limit - min(Self.nodeReserve, limit / 2)) * 98 / 100)
        let perGenerator = max(1, min(limit - Self.generatorReserve, Self.clientsPerGeneratorMax))
        let nodesMin = max(2, (connections + perNode - 1) / perNode) + (killsNode ? 1 : 0)
        let generatorsMin = (connections + perGenerator - 1) / perGenerator
        if frontNodes == 0 { frontNodes = nodesMin }
        if generators == 0 { generators = generatorsMin }
        guard frontNodes >= (killsNode ? 3 : 2) else {
            throw ScenarioError(
                "messages flow between two front nodes, and a third is killed; "
                    + "use --front-nodes 3, or 2 with --no-kill")
        }
        guard frontNodes >= nodesMin, generators >= generatorsMin else {
            throw ScenarioError(
                "with \(limit) descriptors per process, \(connections) connections need at least "
                    + "--front-nodes \(nodesMin) and --generators \(generatorsMin)")
        }
        guard max(storeNodes + frontNodes, generators) <= Self.processesMax else {
            throw ScenarioError(
                "at most \(Self.processesMax) nodes and as many generators can be started; "
                    + "use fewer connections, or raise ulimit -n")
        }
        guard connections / generators >= 2 * frontNodes else {
            throw ScenarioError("each generator needs two connections for each front node")
        }
    }
}

/// The directory of a run, through which it exchanges the plan and the counts with its generators.
struct FleetDirectory: Sendable {
    let path: String

    func read<Value: Decodable>(_ name: String, as type: Value.Type) -> Value? {
        FileManager.default.contents(atPath: "\(path)/\(name).json").flatMap {
            try? JSONDecoder().decode(type, from: $0)
        }
    }

    /// Replaces a file without a sync. A reader may find it missing, but never incomplete.
    func write(_ value: some Encodable, to name: String) throws {
        try JSONEncoder().encode(value).write(to: URL(fileURLWithPath: "\(path)/\(name).new"))
        // A rename over an existing file would make ext4 write it to the disk.
        unlink("\(path)/\(name).json")
        rename("\(path)/\(name).new", "\(path)/\(name).json")
    }

    func logPath(_ name: String) -> String { "\(path)/\(name).log" }

    func log(_ name: String) -> String {
        String(
            decoding: FileManager.default.contents(atPath: logPath(name)) ?? Data(), as: UTF8.self)
    }
}
