import Base
import Policy

/// Runs a `Reconciler` for each definition whose current revision is not known to be in force.
///
/// Owned by a `DefinitionSupervisor`, and bounded by the number of definitions. They take turns, so
/// those in a silent range do not keep the others waiting.
struct ReconcilerPool {
    private struct Turn {
        let stored: StoredDefinition
        let end: Instant
        var run: ProcedureRun<Reconciler>
    }

    /// Keeps the worker's mailbox free for others.
    private static let runningMax = 256

    /// The revisions that are in force, running or waiting.
    private var known: [StoredKey: UInt64] = [:]
    private var knownRevision: UInt64?
    private var waiting: ArraySlice<StoredDefinition> = []
    private var running: [Turn] = []

    /// Returns nil if all definitions are in force, and otherwise when to call it again.
    mutating func poll(_ port: some RequestPort, _ configuration: StoredConfiguration, now: Instant)
        -> Instant?
    {
        if knownRevision != configuration.definitionsRevision { addChanges(in: configuration) }
        while running.count < Self.runningMax, let stored = waiting.popFirst() {
            let end = now + ManagementLimits.operationTime
            running.append(Turn(stored: stored, end: end, run: ProcedureRun(Reconciler(stored))))
        }
        var next = Instant.distantFuture
        for var turn in exchange(&running, with: []) {
            guard let due = turn.run.poll(port, configuration, now: now) else { continue }
            if now >= turn.end, !waiting.isEmpty {
                turn.run.cancel(port)
                waiting.append(turn.stored)
            } else {
                running.append(turn)
                next = min(next, due)
            }
        }
        if !waiting.isEmpty, running.count < Self.runningMax { return now }
        return running.isEmpty ? nil : next
    }

    private mutating func addChanges(in configuration: StoredConfiguration) {
        let before = exchange(&known, with: [:])
        knownRevision = configuration.definitionsRevision
        for stored in configuration.definitions {
            known[stored.record.key] = stored.revision
            if before[stored.record.key] != stored.revision { waiting.append(stored) }
        }
        waiting = waiting.filter { known[$0.record.key] == $0.revision }[...]
    }

    /// Stops all work, and forgets what is in force.
    mutating func reset(_ port: some RequestPort) {
        for index in running.indices { running[index].run.cancel(port) }
        self = ReconcilerPool()
    }
}
