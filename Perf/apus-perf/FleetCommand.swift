import CommandLines
import EventLoops
import FoundationEssentials
import Glibc
import PerfLoad
import PerfReport

/// Tests a cluster of store and front nodes with more connections than one process can hold.
struct FleetCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fleet",
        abstract: "Starts an Apus cluster, connects a large fleet, and kills a front node.",
        discussion: """
            Starts store nodes, front nodes and generator processes on loopback, each within the \
            limit of descriptors. All clients connect at once, and each subscribes to a topic of \
            its own. QoS 1 messages then flow between random clients on different nodes, while one \
            front node is killed and its clients return at the others.

            The exit status is 1 if a client stays disconnected, a session or an acknowledged \
            message is lost, another node is declared dead, or a replica moves. The logs and data \
            of such a run are kept in a directory below TMPDIR.
            """)

    @Option(name: [.short, .long], help: "Number of clients.")
    var connections = 10_000

    @Option(help: "Number of store nodes.")
    var storeNodes = 3

    @Option(help: "Number of front nodes. (default: as many as the clients need)")
    var frontNodes: Int?

    @Option(help: "Number of generator processes. (default: as many as the clients need)")
    var generators: Int?

    @Option(help: "Percentage of the clients with a persistent session.")
    var persistent = 50

    @Option(help: "Percentage of the clients with a will.")
    var wills = 10

    @Option(help: "New clients per second. (default: all at once)")
    var connectRate: Int?

    @Option(help: "Messages per second, of all clients together.")
    var rate = 2_000

    @Option(help: "How long messages flow before the kill.")
    var duration = Seconds(20)

    @Flag(inversion: .prefixedNo, help: "Kills a front node.")
    var kill = true

    @Option(help: "How long each phase may take.")
    var timeout = Seconds(300)

    @Option(help: "The broker. (default: apus beside this program)", completion: .file())
    var apus: String?

    @Option(
        help: ArgumentHelp("An option for all nodes, such as loops=2.", valueName: "name=value"))
    var set: [String] = []

    @Flag(help: "Keeps the logs and data of a successful run too.")
    var keep = false

    func validate() throws {
        let numbers: [(String, Int?, ClosedRange<Int>)] = [
            ("connections", connections, 1...10_000_000), ("store-nodes", storeNodes, 1...99),
            ("front-nodes", frontNodes, 1...250), ("generators", generators, 1...250),
            ("persistent", persistent, 0...100), ("wills", wills, 0...100),
            ("connect-rate", connectRate, 1...10_000_000), ("rate", rate, 0...10_000_000),
        ]
        for case (let name, let value?, let range) in numbers where !range.contains(value) {
            throw ValidationError(
                "--\(name) must be from \(range.lowerBound) to \(range.upperBound), not \(value)")
        }
    }

    func run() throws {
        var plan = FleetPlan()
        (plan.connections, plan.storeNodes, plan.killsNode) = (connections, storeNodes, kill)
        (plan.frontNodes, plan.generators) = (frontNodes ?? 0, generators ?? 0)
        (plan.persistentPercent, plan.willPercent) = (persistent, wills)
        (plan.connectRate, plan.messageRate) = (connectRate ?? 0, rate)
        try plan.fit(descriptorLimit: Int(min(DescriptorLimit.raise(), 1 << 30)))
        var options = FleetRun.Options()
        (options.seconds, options.timeout, options.settings) = (duration.value, timeout.value, set)
        let files = FileManager.default
        let ownPath = URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath()
        options.program = apus ?? ownPath.deletingLastPathComponent().path + "/apus"
        guard files.isExecutableFile(atPath: options.program) else {
            throw ValidationError("\(options.program) is not a program; give its path with --apus")
        }
        let directory = files.temporaryDirectory.path + "/apus-fleet-\(UUID().uuidString.prefix(8))"
        try files.createDirectory(atPath: directory, withIntermediateDirectories: false)
        let run = FleetRun(plan, options, directory: directory) {
            TextOutput.standardOutput.write($0 + "\n")
        }
        guard try run.run() else { throw ExitCode(1) }
        if !keep { try files.removeItem(atPath: directory) }
    }
}

/// One generator process, which `FleetCommand` starts.
struct FleetGeneratorCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fleet-generator", abstract: "Runs a part of the clients of 'fleet'.",
        shouldDisplay: false)

    @Argument(help: "The directory of the run.", completion: .directory)
    var directory: String

    @Argument(help: "The number of this generator.")
    var number: Int

    func run() throws { try FleetGenerator.run(number, in: directory) }
}
