/// Names a rare branch that the simulator must reach. A scenario can strike a node at a mark, and a
/// test can require one, so that a change of timing does not silently empty the test.
///
/// Without an observer, a mark costs a call and a thread-local read. Put none on the hot path.
package enum CoverageMark: String, CaseIterable, Sendable {
    // Ranges
    case snapshotInstalled, fenceInSnapshot, snapshotBegun, replicaRemoved, replicationPaused
    case rangeSplit, duplicateProposal, gapInRangeMap, laneAheadOfRange, routeCommandSplit

    // Inboxes
    case streamMovedInSplit, queueMovedInSplit, bodyCopiedInSplit, ownerAnnounced
    case ownersFenced, claimRepeated, leaseReturned, leaseRefused, groupAwaitsMembers
    case transferRepeated, takeReplaced

    // Connections
    case earlyAcknowledgement, downloadAbandoned, slowConsumerDisconnected, readAhead
    case willRefused, deletedTenantRefused

    // Messages
    case outboxAwaitsVersion, waitingMessageReturned
    case publishOutcomeUnknown, waitingPublishCancelled, deliveryLost, earlierWillAwaited
    case tenantWindowExpired
    case directHandedBack, directCopyBound, directCopyResent, directLegLost

    // Services
    case sinkTakeover, sinkDeadLetter, sinkAcknowledgementRetry, sinkSkipsCopy
    case sinkSendsRestOfStream, groupDeadLetter, definitionConflict
    case tenantQueueCreated, tenantQueueWake, staleTenantAcknowledgement, tenantQueuePurged
    case sinkQuiet, quietSinkWoken, rotationWoken, rotationPassesFullLetters
    case rotationPurgedReadAhead

    // Large entries
    case largeEntryFetched, largeEntryServedFromLog, largeEntryReread

    /// Called on the thread that reaches a mark.
    package typealias Observer = @Sendable (CoverageMark) -> Void

    /// An optimized build crashes if it binds a task-local value whose type is a function.
    private struct Binding { let observer: Observer? }

    @TaskLocal private static var binding = Binding(observer: nil)

    /// The observer of the calling thread.
    package static var observer: Observer? { binding.observer }

    /// Reports the marks that `body` reaches on the calling thread.
    package static func observe<Value>(with observer: Observer?, _ body: () -> Value) -> Value {
        $binding.withValue(Binding(observer: observer), operation: body)
    }

    @inline(never)
    package func reach() { Self.observer?(self) }
}
