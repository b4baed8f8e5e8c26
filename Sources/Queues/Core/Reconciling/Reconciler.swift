import Base
import Inbox
import KV
import NodeAPI
import Policy

/// Makes the queues of one definition match one of its revisions.
///
/// ```
///   observing --something to change--> confirming --still current--> changing --> observing
///       |                                  '--replaced--> superseded
///       |--something to wait for--> a pause --> observing
///       '--all in force--> done; for a tombstone: removing --> done
/// ```
/// Any number may run at once, on any nodes, and each may stop at any point. Invariants: a change
/// is sent only for a revision that was current after its queue was observed, and a tombstone is
/// removed only after all its queues.
package struct Reconciler: Procedure {
    private enum Phase {
        case paused
        case observing
        case confirming(ConfigurationBarrier)
        case changing
        case removing
    }

    /// Whether it has ended because the record has another revision or is gone.
    package private(set) var isSuperseded = false
    private let definition: any ManagedDefinition
    /// Nil if the caller knows that the definition is deleted.
    private let revision: UInt64?
    private var queues: [QueueObservation]
    /// By position in `queues`.
    private var steps: [QueueStep] = []
    /// For each request in flight, the position of its queue.
    private var asked: [Int] = []
    private var phase = Phase.paused

    /// With `reader`, it looks only after the queue to which that reader is attached.
    package init(_ stored: StoredDefinition, reader: (queue: Int, epoch: OwnerEpoch)? = nil) {
        self.init(stored.record, revision: stored.revision, reader: reader)
    }

    /// Removes the queues of a deleted sink again. A reader may have created one before it learned
    /// of the deletion.
    package init(cleaningUpAfter record: StoredConnector) {
        self.init(record.tombstone, revision: nil, reader: nil)
    }

    private init(
        _ definition: any ManagedDefinition, revision: UInt64?,
        reader: (queue: Int, epoch: OwnerEpoch)?
    ) {
        self.definition = definition
        self.revision = revision
        queues = definition.managedQueues.enumerated().compactMap { index, name in
            guard reader == nil || reader?.queue == index else { return nil }
            return QueueObservation(
                index: index, name: name, revision: revision ?? 0, epoch: reader?.epoch)
        }
    }

    package mutating func advance(
        _ responses: [AdminResponse], _ configuration: StoredConfiguration
    )
        -> ProcedureStep
    {
        switch phase {
        case .paused: return observeAgain(configuration)
        case .observing:
            for (position, response) in zip(asked, responses) { record(response, at: position) }
            return decide(configuration)
        case .confirming(var barrier):
            let step = barrier.advance(responses, configuration)
            phase = .confirming(barrier)
            guard step == .done else { return step }
            isSuperseded = !isCurrent(in: configuration)
            return isSuperseded ? .done : change()
        case .changing:
            for (position, response) in zip(asked, responses) where !response.isRefusal {
                queues[position].wasChanged = true
            }
            return pause()
        // Its next observation finds the tombstone gone, or removes it again.
        case .removing: return pause()
        }
    }

    private func isCurrent(in configuration: StoredConfiguration) -> Bool {
        definition.stored(in: configuration)?.revision == revision
    }

    private mutating func observeAgain(_ configuration: StoredConfiguration) -> ProcedureStep {
        if let revision, configuration.revision > revision, !isCurrent(in: configuration) {
            isSuperseded = true
            return .done
        }
        for position in queues.indices { queues[position].results = [] }
        steps = queues.map { definition.step(observed: $0) }
        return decide(configuration)
    }

    /// A silent range delays only its own queue.
    private mutating func record(_ response: AdminResponse, at position: Int) {
        if let result = response.bytes {
            queues[position].results.append(result)
            steps[position] = definition.step(observed: queues[position])
        } else {
            steps[position] = .wait
        }
    }

    private mutating func decide(_ configuration: StoredConfiguration) -> ProcedureStep {
        if steps.contains(where: { !Self.queries(of: $0).isEmpty }) {
            phase = .observing
            return send(Self.queries)
        }
        if steps.contains(where: { !Self.changes(of: $0).isEmpty }) {
            guard revision != nil else { return change() }
            phase = .confirming(ConfigurationBarrier())
            return advance([], configuration)
        }
        guard !steps.contains(.wait) else { return pause() }
        guard definition.isDeleted, let revision else { return .done }
        phase = .removing
        return .send([.changeConfiguration([.delete(definition.key, if: .revision(revision))])])
    }

    private mutating func change() -> ProcedureStep {
        phase = .changing
        return send(Self.changes)
    }

    private mutating func pause() -> ProcedureStep {
        phase = .paused
        return .pause
    }

    private mutating func send(_ actions: (QueueStep) -> [ConnectorRequest.Action]) -> ProcedureStep
    {
        var requests: [NodeRequest] = []
        asked = []
        for (position, step) in steps.enumerated() {
            for action in actions(step) {
                asked.append(position)
                requests.append(.connector(ConnectorRequest(queues[position].name, action)))
            }
        }
        return .send(requests)
    }

    private static func queries(of step: QueueStep) -> [ConnectorRequest.Action] {
        if case .query(let query) = step { [.query(query.encoded)] } else { [] }
    }

    private static func changes(of step: QueueStep) -> [ConnectorRequest.Action] {
        if case .change(let actions) = step { actions } else { [] }
    }
}
