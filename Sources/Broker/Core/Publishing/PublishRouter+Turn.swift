import Base

/// The router's parts of a turn, in the order in which `Worker` calls them.
extension PublishRouter {
    /// Applies the route changes that this node's replicas have made so far.
    @inline(__always)
    func catchUpWithRoutes() { routing.catchUp() }

    /// Continues the fan-outs that need several turns. Returns true if more work is ready.
    @inline(__always)
    func continueFanOuts() -> Bool {
        let isFanningOut = !fanOuts.isEmpty && advanceFanOuts()
        let isStoring = fanOuts.stored.windows.hasWaiters && advanceStoredFanOuts()
        // The slices have made room, for which publishers may be waiting.
        resumeYielded()
        return isFanningOut || isStoring
    }

    /// Takes the steps that the other layers' work in this turn has made due.
    /// Inlined into the worker, it would retain `client`.
    @inline(never)
    func endTurn() {
        if direct.hasResults { direct.endTurn() }
        let ordersRetained = awaitsWorkers && advanceWaitsForWorkers()
        if groupOrder.hasFreedOutboxes { advanceFreedOutboxes() }
        if services.cleanBackpressure.hasDue { sendDueAcknowledgements() }
        if seenSources.wantsSurvey { survey.add(&seenSources) }
        // The outboxes above may have published to new topics, which join these queries.
        if routing.hasNewTopics { queryNewTopics() }
        if client.unlogged.nextDeadline <= services.now { reviewUnlogged() }
        // A closed connection waits for its publishes, which each step above may have finished.
        if !departures.isEmpty || ordersRetained { advanceDepartures() }
        if ordersRetained { retained.sendConfirmations(endedRounds: departures.endedRounds) }
    }

    /// Returns whether the order of retained messages has work in this turn.
    @inline(never)
    private func advanceWaitsForWorkers() -> Bool {
        let ordersRetained = retained.hasWork
        if ordersRetained {
            retained.order.endOverdueWaits(now: services.now)
            advanceFreedLines()
            retained.advance(fanOuts.stored, &departures)
        }
        if willSearcher.count > 0 { willSearcher.advance().forEach(conclude) }
        awaitsWorkers = retained.hasWork || retained.order.hasTopics || willSearcher.count > 0
        return ordersRetained
    }

    /// Whether work has become ready after its step in this turn.
    @inline(__always)
    var needsTurn: Bool {
        !services.operations.refusedInserts.isEmpty || canResumeRouteWaiters
            || pausedPublishers.waitForRanges
                && pausedPublishers.hasRangeWithRoom(in: client)
            || groupOrder.hasFreedOutboxes || awaitsWorkers && retained.order.hasResults
            || direct.hasResults
    }

    @inline(__always)
    var nextDeadline: Instant {
        let usual = min(
            fanOuts.stored.windows.nextDeadline(now: services.now), departures.nextDeadline)
        guard awaitsWorkers else { return usual }
        return min(usual, min(retained.order.nextDeadline, willSearcher.nextDeadline))
    }

    func surveyTimerFired() { survey.timerFired(&seenSources) }
}
