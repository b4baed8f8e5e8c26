import Base
import FoundationEssentials
import Glibc
import PerfReport

/// One run of `apus-perf fleet`.
///
/// ```
///   start nodes -> connect -> publish -> kill a front node, its clients return -> settle -> check
/// ```
package final class FleetRun {
    /// The settings that the generators do not need.
    package struct Options {
        package var program = "apus"
        package var settings: [String] = []
        /// For how long messages flow before the kill, and how long each wait may take.
        package var seconds = 0.0
        package var timeout = 0.0

        package init() {}
    }

    private static let pollMilliseconds: Int32 = 250
    private static let progressSeconds = 10.0
    /// A killed node has been declared dead after this long, even if its clients are back earlier.
    private static let fenceSeconds = 3.0

    private var plan: FleetPlan
    private let options: Options
    private let directory: FleetDirectory
    private let cluster: FleetCluster
    private let say: (String) -> Void
    private let interruption = Cancellation()
    private var latest: [Int: FleetCounts] = [:]
    private var counts = FleetCounts()

    /// `directory` must be empty. `say` gets the lines of the report.
    package init(
        _ plan: FleetPlan, _ options: Options, directory: String, say: @escaping (String) -> Void
    ) {
        self.plan = plan
        self.options = options
        self.directory = FleetDirectory(path: directory)
        self.say = say
        cluster = FleetCluster(self.directory)
    }

    /// Returns whether all checks have passed.
    package func run() throws -> Bool {
        let signals = SignalGuard([SIGINT, SIGTERM, SIGHUP, SIGPIPE]) { [interruption] _ in
            interruption.cancel()
        }
        defer {
            cluster.stop()
            signals?.cancel()
        }
        try start()
        let replicas = cluster.replicas
        try connect()
        try enter(.publishing)
        try phase("traffic", timeout: .infinity) { $0 >= options.seconds }
        let killed = plan.killsNode ? counts[.readyOnLastNode] : 0
        if plan.killsNode {
            say("Killing front-\(plan.frontNodes), which has \(killed) clients.")
            cluster.killLastFrontNode()
            try phase("failover") {
                $0 >= Self.fenceSeconds && counts[.readyOnLastNode] == 0
                    && counts[.ready] == plan.connections
            }
        }
        try enter(.settling)
        _ = try wait("settling", timeout: options.timeout) { _ in
            counts[.settling] == plan.generators && counts.outstanding == 0
        }
        return check(replicas, killed: killed)
    }

    private func start() throws {
        say(
            "Starting \(plan.storeNodes) store nodes, \(plan.frontNodes) front nodes and "
                + "\(plan.generators) generators in \(directory.path).")
        plan.port = try cluster.startNodes(
            plan, program: options.program, settings: options.settings)
        try enter(.waiting)
        let own = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
        for number in 0..<plan.generators {
            try cluster.start(.generator, [own, "fleet-generator", directory.path, "\(number)"])
        }
        try phase("start") { _ in latest.count == plan.generators && cluster.isReady }
    }

    private func connect() throws {
        let probes = [cluster.probe(.front), cluster.probe(.store)]
        let before = probes.map { $0.memoryBytes ?? 0 }
        try enter(.connecting)
        let paced = plan.connectRate == 0 ? 0 : plan.connections / plan.connectRate
        try phase("connect", timeout: options.timeout + Double(paced)) { _ in
            counts[.ready] == plan.connections
        }
        let bytes = zip(probes, before).map { (($0.memoryBytes ?? 0) - $1) / plan.connections }
        say(
            "  memory per client: \(bytes[0]) B on its front node, \(bytes[1]) B on all store nodes"
        )
    }

    private func enter(_ stage: FleetPlan.Stage) throws {
        plan.stage = stage
        try directory.write(plan, to: "plan")
    }

    // MARK: Waiting and reporting

    /// Waits until `isDone`, which gets the seconds so far. Returns those, or nil at the timeout.
    private func wait(
        _ name: String, timeout: Double, until isDone: (Double) -> Bool
    ) throws -> Double? {
        let start = ContinuousClock.now
        var nextProgress = Self.progressSeconds
        while true {
            poll(nil, 0, Self.pollMilliseconds)
            if interruption.isCancelled { throw ScenarioError("interrupted") }
            try cluster.checkProcesses()
            for number in 0..<plan.generators {
                let read = directory.read("counts-\(number)", as: FleetCounts.self)
                latest[number] = read ?? latest[number]
            }
            counts = latest.values.reduce(FleetCounts()) { $0.adding($1) }
            let seconds = (ContinuousClock.now - start) / .seconds(1)
            if isDone(seconds) { return seconds }
            if seconds >= timeout { return nil }
            guard seconds >= nextProgress else { continue }
            nextProgress += Self.progressSeconds
            say(
                "  ... \(name), \(Int(seconds)) s: \(counts[.ready]) clients, "
                    + "\(counts.outstanding) messages under way")
        }
    }

    /// Waits, and reports what happened meanwhile. A timeout ends the run.
    private func phase(_ name: String, timeout: Double? = nil, _ isDone: (Double) -> Bool) throws {
        let before = counts
        let spans = FleetCluster.Role.allCases.map { ($0, CPUSpan(of: cluster.probe($0))) }
        let limit = timeout ?? options.timeout
        let seconds = try wait(name, timeout: limit, until: isDone)
        let change = counts.adding(before, times: -1)
        say("\(name): \(Self.text(seconds ?? limit)) s, \(counts[.ready]) clients")
        let times = spans.map { "\($0) \(Self.text($1.elapsed().seconds)) s" }
        say("  CPU: " + times.joined(separator: ", "))
        if change[.received] > 0 {
            let rate = Int(Double(change[.received]) / (seconds ?? limit))
            let latencies = [0.5, 0.99, 1].map { Self.text(change.milliseconds(at: $0)) }
            say(
                "  \(rate) messages/s received; latency p50 \(latencies[0]), p99 \(latencies[1]), "
                    + "max \(latencies[2]) ms")
        }
        for (reason, count) in change.failures.sorted(by: { $0.key < $1.key }) where count > 0 {
            say("  \(count) times: \(reason)")
        }
        if seconds == nil { throw ScenarioError("'\(name)' did not finish within --timeout") }
    }

    private static func text(_ value: Double) -> String { String(value, decimals: 1) }

    private func check(_ replicas: [String: [Int]]?, killed: Int) -> Bool {
        say(
            "Messages: \(counts[.published]) published, \(counts[.acknowledged]) acknowledged, "
                + "\(counts[.received]) received, \(counts[.duplicates]) duplicates.")
        var moved: Int?
        if let replicas, !replicas.isEmpty, let now = cluster.replicas {
            moved = replicas.count { now[$0.key] != $0.value }
        }
        let open = counts[.published] - counts[.acknowledged] - counts[.unconfirmed]
        let faults: [(what: String, count: Int?)] = [
            ("clients not connected", plan.connections - counts[.ready]),
            (
                "connections lost on running nodes",
                counts[.connectionsLost] - counts[.takenOver] - killed
            ),
            ("persistent sessions lost", counts[.sessionsLost]),
            ("publishes without a response", open),
            ("acknowledged messages lost for persistent sessions", counts[.owedToPersistent]),
            ("acknowledged messages lost for connected clean sessions", counts[.owedToClean]),
            (
                "nodes declared dead or restarted",
                cluster.dead.map { Set($0 + cluster.restarted).count }
            ),
            ("ranges whose replicas moved", moved),
        ]
        for (what, count) in faults {
            say("\(count == 0 ? "ok    " : "FAILED") \(what): \(count?.description ?? "unknown")")
        }
        return faults.allSatisfy { $0.count == 0 }
    }
}
