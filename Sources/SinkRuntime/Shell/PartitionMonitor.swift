import Base
import Policy
import Queues
import Sinks

/// Keeps the report of one partition on this node, shows it to other nodes while this node is the
/// owner, and logs when the partition fails or recovers. Safe to use from any thread.
final class PartitionMonitor: Sendable {
    private struct State {
        var report = PartitionReport()
        var isOwner = false
        /// By level, when the next line may be logged.
        var quietUntil: [EventLevel: WallTime] = [:]
        var hasLoggedFailure = false
    }

    private static let logSeconds: UInt64 = 60
    private let state = Guarded(State())
    private let queue: [UInt8]
    private let subject: String
    private let environment: SinkEnvironment

    init(_ record: StoredConnector, partition: Int, _ environment: SinkEnvironment) {
        queue = record.queues[partition].clientID
        subject = record.subject + (record.partitions > 1 ? ", partition \(partition)," : "")
        self.environment = environment
    }

    var report: PartitionReport { state.withLock { $0.report } }

    func setOwner(_ isOwner: Bool) {
        change { state in
            state.isOwner = isOwner
            (state.report.state, state.report.revision) = (.starting, 0)
        }
    }

    func setCutOff(_ isCutOff: Bool) {
        if report.isCutOff != isCutOff { change { $0.report.isCutOff = isCutOff } }
    }

    func setRevision(_ revision: UInt64) { change { $0.report.revision = revision } }

    /// Records what keeps the partition from working; nil if nothing does.
    func setFailure(_ failure: ConnectorFailure?) {
        guard let failure else {
            return change { state in
                state.report.state = .running
                guard exchange(&state.hasLoggedFailure, with: false) else { return }
                environment.node.log(.notice, "SINK_RECOVERED \(subject) works again")
            }
        }
        change { state in
            state.report.state = failure.kind == .configuration ? .blocked : .retrying
            let line = "SINK_FAILING \(subject) is \(state.report.state)"
            if note(failure.reason, .warning, line, &state) { state.hasLoggedFailure = true }
        }
    }

    func warn(_ text: String) {
        change { _ = note(text, .error, "SINK_WARNING \(subject) reports", &$0) }
    }

    func add(_ counts: SinkCounts) {
        change { state in
            state.report.counts = state.report.counts + counts
            if counts.delivered > 0 { state.report.lastConfirmedAt = environment.node.wallTime() }
            guard let reason = counts.lastRejection else { return }
            _ = note(reason, .notice, "SINK_DEAD_LETTER \(subject) has a dead letter", &state)
        }
    }

    /// Sets the last error. Returns whether it was logged.
    private func note(_ error: String, _ level: EventLevel, _ line: String, _ state: inout State)
        -> Bool
    {
        let now = environment.node.wallTime()
        (state.report.lastError, state.report.lastErrorAt) = (error, now)
        guard now >= state.quietUntil[level] ?? .zero else { return false }
        state.quietUntil[level] = now.advanced(bySeconds: Self.logSeconds)
        environment.node.log(level, "\(line): \(error.escapedForLog)")
        return true
    }

    private func change(_ body: (inout State) -> Void) {
        state.withLock { state in
            body(&state)
            let encoded = state.isOwner ? state.report.encoded : nil
            environment.gateway.connectors.setReport(encoded, of: queue)
        }
    }
}
