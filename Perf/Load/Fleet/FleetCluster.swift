import Base
import FoundationEssentials
import Glibc
import JSONCoding
import PerfReport

/// The processes of a fleet run, and what its nodes report. The processes end with this object.
final class FleetCluster {
    /// The role of a process.
    enum Role: String, CaseIterable {
        case store, front, generator
    }

    private struct Member {
        let name: String
        let role: Role
        let process: SpawnedProcess
    }

    private let directory: FleetDirectory
    private var members: [Member] = []
    private var nodes: [Member] { members.filter { $0.role != .generator } }

    init(_ directory: FleetDirectory) { self.directory = directory }

    // MARK: Processes

    /// Starts the nodes, and returns the port for clients. `settings` are passed with `--set`.
    func startNodes(_ plan: FleetPlan, program: String, settings: [String]) throws -> UInt16 {
        let ports = try Self.freePorts(2)
        let stores = plan.frontNodes..<plan.frontNodes + plan.storeNodes
        let seeds = stores.map { "\(FleetPlan.nodeAddress($0)):\(ports[1])" }.joined(separator: ",")
        // An empty file keeps the nodes from reading the configuration of an installed Apus.
        try directory.write([String: Int](), to: "configuration")
        for number in 0..<stores.upperBound {
            let (isStore, address) = (stores.contains(number), FleetPlan.nodeAddress(number))
            let role: Role = isStore ? .store : .front
            let path = "\(directory.path)/\(nextName(role))"
            var own = [
                "node.name=\(nextName(role))", "cluster.role=\(role)", "loops=1", "pinLoops=false",
                "listeners.tcp=\(address):\(ports[0])", "listeners.links=\(address):\(ports[1])",
                "listeners.http=127.0.0.1:0",
            ]
            // A single store node bootstraps without a list.
            if isStore, stores.count > 1 { own.append("cluster.nodes=\(seeds)") }
            if !isStore { own.append("cluster.join=\(seeds)") }
            let command = [
                program, "serve", "--config", "\(directory.path)/configuration.json", "--data",
                path, "--ready-file", "\(path).json",
            ]
            try start(role, command + (own + settings).flatMap { ["--set", $0] })
        }
        return ports[0]
    }

    func start(_ role: Role, _ command: [String]) throws {
        let name = nextName(role)
        let log = open(directory.logPath(name), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
        guard log >= 0 else { throw ScenarioError("cannot create \(directory.logPath(name))") }
        defer { close(log) }
        members.append(
            Member(name: name, role: role, process: try SpawnedProcess(command, output: log)))
    }

    private func nextName(_ role: Role) -> String {
        "\(role)-\(members.count { $0.role == role } + 1)"
    }

    func killLastFrontNode() {
        guard let index = members.lastIndex(where: { $0.role == .front }) else { return }
        members.remove(at: index).process.end(withinMilliseconds: 0)
    }

    /// Kills all processes at once, so that none reacts to the end of the others.
    func stop() {
        for member in members where member.process.isRunning { kill(member.process.pid, SIGKILL) }
        members = []
    }

    func checkProcesses() throws(ScenarioError) {
        for member in members {
            guard let status = member.process.exitStatus else { continue }
            let log = directory.log(member.name).split(separator: "\n").suffix(5)
            throw ScenarioError(
                "\(member.name) exited with status \(status):\n" + log.joined(separator: "\n"))
        }
    }

    func probe(_ role: Role) -> ProcessProbe {
        ProcessProbe(members.filter { $0.role == role }.map(\.process.pid))
    }

    /// Ports that the kernel finds free on all addresses. Nothing listens on them yet.
    private static func freePorts(_ count: Int) throws -> [UInt16] {
        let sockets = (0..<count).map { _ in socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0) }
        defer { for descriptor in sockets { close(descriptor) } }
        return try sockets.map { descriptor in
            var address = sockaddr()
            address.sa_family = sa_family_t(AF_INET)
            var size = socklen_t(MemoryLayout<sockaddr>.size)
            guard bind(descriptor, &address, size) == 0,
                getsockname(descriptor, &address, &size) == 0
            else { throw ScenarioError("cannot find a free port: errno \(errno)") }
            return unsafeBitCast(address, to: sockaddr_in.self).sin_port.bigEndian
        }
    }

    // MARK: What the nodes report

    var isReady: Bool { nodes.allSatisfy { admin($0)?.status("GET", "/readyz") == 200 } }

    /// A node that has been declared dead restarts in place, so only its log shows that.
    var restarted: [String] {
        nodes.map(\.name).filter { directory.log($0).contains(": restarting") }
    }

    /// The running nodes that the cluster does not list as alive. Nil if no store node responds.
    var dead: [String]? {
        guard let listed = list("nodes") else { return nil }
        let alive = listed.filter { $0["state"]?.text != "down" }.map { $0["name"]?.text }
        return nodes.map(\.name).filter { !alive.contains($0) }
    }

    /// The nodes with a replica of each range of sessions, routes and retained messages.
    var replicas: [String: [Int]]? {
        list("ranges")?.reduce(into: [:]) { replicas, range in
            guard let id = range["id"]?.text, range["store"]?.text != "system",
                let voters = range["voters"]?.list, let learners = range["learners"]?.list
            else { return }
            replicas[id] = (voters + learners).compactMap(\.integer).sorted()
        }
    }

    private func list(_ name: String) -> [JSONValue]? {
        for node in nodes where node.role == .store {
            let body = admin(node)?.body("/api/v1/cluster/\(name)") ?? ""
            if let list = Self.object(Data(body.utf8))[name]?.list { return list }
        }
        return nil
    }

    private func admin(_ node: Member) -> AdminProbe? {
        let file = FileManager.default.contents(atPath: "\(directory.path)/\(node.name).json")
        let listeners = Self.object(file ?? Data())["listeners"]
        return listeners?["http"]?.text.flatMap { AdminProbe($0) }
    }

    private static func object(_ data: Data) -> JSONValue {
        (try? JSONReader.decode(Array(data))) ?? [:]
    }
}
