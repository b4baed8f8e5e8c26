import Admin
import AdminEndpoints
import Base
import EventLoops
import Glibc
import NodeRuntime
import NodeSetup
import Policy

/// Carries out what the HTTP API asks of the process: audit events, reloads and log levels.
///
/// Shared by the HTTP threads and the thread of `ServeControl`, which does every reload. A request
/// is answered by the first reload that begins after it.
final class AdminControl: Sendable {
    private typealias Completion = @Sendable (ReloadOutcome) -> Void

    private struct Reloads {
        /// The requests for the next reload. At most `AdminLimits.requestsMax`.
        var waiting: [Completion] = []
        /// The requests that the current reload will answer.
        var running: [Completion] = []
    }

    let monitor: NodeMonitor
    private let log: ProcessLog
    private let sinks: [any EventSink]
    private let levels: Guarded<LogLevels>
    private let reloads = Guarded(Reloads())
    /// Nil while the node is starting.
    private let node = Guarded<NodeHandle?>(nil)

    init(_ configuration: Configuration, _ assembly: NodeAssembly, log: ProcessLog) {
        self.log = log
        sinks = assembly.options.sinks
        levels = Guarded(LogLevels(configuration.log))
        monitor = NodeMonitor(
            configuration, assembly.adminGateway, assembly.certificates, log: log.recent,
            wallTime: assembly.environment.wallTime)
    }

    var forAPI: ProcessControl {
        ProcessControl(
            audit: { self.audit($0, $1) }, reload: { self.requestReload($0) },
            changeLogLevels: { self.changeLevels($0) })
    }

    func nodeStarted(_ handle: NodeHandle) {
        node.withLock { $0 = handle }
        // The levels may have changed while the loops were starting.
        handle.wake()
    }

    private func audit(_ event: AuditEvent, _ tenant: TenantName?) {
        let record = EventRecord(
            milliseconds: Clocks.wall.milliseconds, tenant: tenant?.text ?? "", subject: nil,
            event: .node(.audit(event)))
        for sink in sinks where sink.wanted.contains(.audit) { sink.receive([record]) }
    }

    // MARK: Log levels

    func set(_ options: Configuration.Log) { _ = changeLevels { $0 = LogLevels(options) } }

    private func changeLevels(_ change: (inout LogLevels) -> Void) -> LogLevels {
        levels.withLock { levels in
            let old = levels
            change(&levels)
            guard levels != old else { return levels }
            // Write this first, because the new levels may silence it.
            log.write(.notice, "log.level is now \(levels.level), log.events \(levels.events)")
            log.set(levels.level)
            for case let sink as LogEventSink in sinks { sink.set(EventLevel(levels.events)) }
            node.withLock { $0 }?.wake()
            return levels
        }
    }

    // MARK: Reloads

    private func requestReload(_ completion: @escaping Completion) {
        guard node.withLock({ $0 != nil }) else { return completion(.starting) }
        let isQueued = reloads.withLock { reloads in
            guard reloads.waiting.count < AdminLimits.requestsMax else { return false }
            reloads.waiting.append(completion)
            return true
        }
        guard isQueued else { return completion(.busy) }
        _ = kill(getpid(), SIGHUP)
    }

    func beginReload() { reloads.withLock { $0 = Reloads(running: $0.waiting) } }

    /// Responds to the requests of the current reload. `results` are its events.
    func endReload(_ results: [NodeEvent], warnings: [String]) {
        var (reloaded, failures) = ([String](), [String]())
        for case .reloaded(let subject) in results { reloaded.append(subject) }
        for case .reloadFailed(let subject, let reason) in results {
            failures.append("\(subject): \(reason)")
        }
        for completion in reloads.withLock({ exchange(&$0.running, with: []) }) {
            completion(.finished(reloaded: reloaded, failures: failures, warnings: warnings))
        }
    }
}
