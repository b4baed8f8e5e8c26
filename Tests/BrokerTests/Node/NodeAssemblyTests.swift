import Base
import NodeRuntime
import NodeServices
import NodeSetup
import Policy
import TestKit
import Testing

@Suite("The assembly of a node", .serialized)
struct NodeAssemblyTests {
    /// Records its calls, and fails or is unused on request.
    private final class RecordingService: NodeService {
        let reloadSubject: String
        var failsToStart = false
        /// Nil makes a reload fail.
        var reloadResult: ServiceReload? = .applied
        private let calls: Guarded<[String]>

        init(_ name: String, _ calls: Guarded<[String]>) {
            reloadSubject = name
            self.calls = calls
        }

        private func record(_ call: String) {
            calls.withLock { $0.append("\(call) \(reloadSubject)") }
        }

        func start() throws(NodeStartError) {
            record("start")
            if failsToStart { throw NodeStartError(isInConfiguration: false, description: "busy") }
        }

        func nodeStarted() { record("nodeStarted") }

        func reload(_ configuration: Configuration) throws -> ServiceReload {
            record("reload")
            guard let reloadResult else {
                throw NodeStartError(isInConfiguration: true, description: "broken")
            }
            return reloadResult
        }

        func stop() { record("stop") }
    }

    private let calls = Guarded<[String]>([])
    private let events = Guarded<[Event]>([])
    private let changes = Guarded<[NodeEnvironment.MembershipChange]>([])

    private func configuration(_ extra: String...) throws -> Configuration {
        let options = [
            "listeners.tcp=127.0.0.1:0", "loops=1", "pinLoops=false", "storage=memory",
            "log.events=info",
        ]
        let outcome = ConfigurationDecoder.decode(
            OptionSources.commandLine(options + extra).options)
        try #require(outcome.errors.isEmpty, "\(outcome.errors)")
        return outcome.configuration
    }

    private func assemble(_ configuration: Configuration) throws(NodeStartError) -> NodeAssembly {
        let environment = NodeEnvironment(
            wallTime: { WallTime(milliseconds: 1) }, log: { _, _ in },
            logEvent: { line in events.withLock { $0.append(line.record.event) } },
            membershipChanged: { change in changes.withLock { $0.append(change) } })
        return try NodeAssembly(configuration, environment)
    }

    @Test("services start, reload and stop in order, and a failed reload affects only its part")
    func lifeCycle() throws {
        let configuration = try configuration()
        let assembly = try assemble(configuration)
        let services = ["a", "b", "c"].map { RecordingService($0, calls) }
        services[0].reloadResult = nil
        services[1].reloadResult = .unused
        try assembly.startServices(services)
        let node = try assembly.startNode(at: NodeLocator(configuration).locate(), process: 1)
        let results = assembly.reload(configuration, node.handle)
        node.handle.stop()
        node.join()
        assembly.stop()
        let steps = ["start", "nodeStarted", "reload", "stop"]
        #expect(calls.withLock { $0 } == steps.flatMap { ["\($0) a", "\($0) b", "\($0) c"] })
        #expect(
            results == [
                .reloaded(subject: "certificates"), .reloaded(subject: "users, rules and tenants"),
                .reloadFailed(subject: "a", reason: "broken"), .reloaded(subject: "c"),
            ])
        let logged = events.withLock { $0 }
        #expect(results.allSatisfy { logged.contains(.node($0)) })
    }

    @Test("after a failed start, only the services that have started are stopped")
    func failedStart() throws {
        let assembly = try assemble(configuration())
        let services = ["a", "b", "c"].map { RecordingService($0, calls) }
        services[1].failsToStart = true
        #expect(throws: NodeStartError.self) { try assembly.startServices(services) }
        assembly.stop()
        #expect(calls.withLock { $0 } == ["start a", "start b", "stop a"])
    }

    @Test("a missing file is an error in the configuration")
    func missingFile() throws {
        let directory = try TemporaryDirectory()
        let broken = try configuration("authorisation.file=\(directory.path)/missing")
        let error = #expect(throws: NodeStartError.self) { try assemble(broken) }
        #expect(error?.isInConfiguration == true)
    }

    @Test("each change of membership reaches the program")
    func membership() throws {
        let assembly = try assemble(configuration())
        defer { assembly.stop() }
        assembly.options.nodeWasFenced()
        assembly.options.hasRecovered()
        assembly.options.hasLeft()
        assembly.options.isRemoved()
        #expect(changes.withLock { $0 } == [.fenced, .recovered, .left, .removed])
    }
}
