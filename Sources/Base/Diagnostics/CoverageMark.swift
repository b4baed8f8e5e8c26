/// Names a rare branch that the simulator must reach. A scenario can strike a node at a mark, and a
/// test can require one, so that a change of timing does not silently empty the test.
///
/// Without an observer, a mark costs a call and a thread-local read. Put none on the hot path.
package enum CoverageMark: String, CaseIterable, Sendable {
    // Ranges
    case snapshotInstalled, fenceInSnapshot, snapshotBegun, replicaRemoved
    case rangeSplit, duplicateProposal, gapInRangeMap

    // Inboxes
    case streamMovedInSplit, queueMovedInSplit, bodyCopiedInSplit, ownerAnnounced
    case ownersFenced, claimRepeated, leaseReturned, leaseRefused

    // Connections
    case earlyAcknowledgement, downloadAbandoned, slowConsumerDisconnected, readAhead
    case willRefused

    // Messages
    case publishOutcomeUnknown, waitingPublishCancelled, deliveryLost, earlierWillAwaited
    case tenantWindowExpired

    // Services
    case sinkTakeover, sinkDeadLetter, sinkAcknowledgementRetry, sinkAwaitsOtherPositions
    case streamPositionAbandoned, groupDeadLetter, definitionConflict

    /// Set by the simulator for each of its threads.
    @TaskLocal package static var observer: (@Sendable (CoverageMark) -> Void)?

    @inline(never)
    package func reach() { Self.observer?(self) }
}
