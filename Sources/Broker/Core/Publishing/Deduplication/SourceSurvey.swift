import Base
import Inbox

/// Finds out which outboxes of the cluster have pending entries, so that the marks of all others
/// can be forgotten.
///
/// ```
///   requests ──> query each inbox range in turn ──> grace period ──> forget
/// ```
/// A survey serves only the requests from before its start. Owned by one worker. It holds at most
/// one request for each queue.
final class SourceSurvey {
    private struct Requests {
        var queues: [ForgetSourcesCommand] = []
        var names: Set<SessionName> = []
        var hasSeenSources = false
    }

    private let services: WorkerServices
    private var waiting = Requests()
    /// Nil between surveys.
    private var served: Requests?
    private var pending = PendingSources()
    /// The start of the next range to query; nil once all have responded.
    private var nextBucket: UInt16?

    init(_ services: WorkerServices) { self.services = services }

    func add(_ request: ForgetSourcesCommand) {
        if waiting.names.insert(request.session).inserted { waiting.queues.append(request) }
        beginIfIdle()
    }

    func add(_ seenSources: inout SeenSources) {
        seenSources.beginSurvey()
        waiting.hasSeenSources = true
        beginIfIdle()
    }

    private func beginIfIdle() {
        guard served == nil, waiting.hasSeenSources || !waiting.queues.isEmpty else { return }
        served = waiting
        waiting = Requests()
        pending = PendingSources()
        advance(to: 0)
    }

    private func advance(to bucket: UInt16?) {
        nextBucket = bucket
        guard let bucket else {
            return wake(after: services.options.fanOut.deduplication.gracePeriod)
        }
        let key = InboxKeys.bucketStart(bucket)
        let query = InboxQuery.pendingSources.encoded
        let isSent =
            !services.isDraining
            && services.sendQuery(.inbox, key, query) { [self] in receive($1.array) }
        if !isSent { receive([]) }
    }

    /// The pause after a failed query. A survey only frees space, so it can wait for an election.
    private static var retryDelay: Duration { .seconds(1) }

    /// `response` is empty if the query has failed.
    private func receive(_ response: [UInt8]) {
        guard let (sources, endBucket) = PendingSources.decode(response: response) else {
            return wake(after: Self.retryDelay)
        }
        pending.formUnion(sources)
        advance(to: endBucket == 0 ? nil : endBucket)
    }

    func timerFired(_ seenSources: inout SeenSources) {
        guard nextBucket == nil else { return advance(to: nextBucket) }
        if let request = served?.queues.popLast() {
            services.propose(request.message(with: pending))
            return wake(after: WorkerLimits.sliceInterval)
        }
        if served.take()?.hasSeenSources == true { seenSources.endSurvey(pending) }
        beginIfIdle()
    }

    private func wake(after span: Duration) {
        let due = services.now + span
        _ = services.timers.schedule(at: due, token: 0, kind: TimerKind.sourceSurvey.rawValue)
    }
}
