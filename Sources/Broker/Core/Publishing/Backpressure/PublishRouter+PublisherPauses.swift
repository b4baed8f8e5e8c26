import Base
import Inbox
import KV
import Policy

/// Stops reading from publishers that send more than the node can handle, and resumes them later.
extension PublishRouter {
    // MARK: The window of in-flight publishes

    /// Stops reading from a client until one of its publishes has been acknowledged.
    ///
    /// If the client also subscribes, the acknowledgements that it sends are queued behind its
    /// unread publishes. Two such clients could deadlock, so `resumeBlockedSubscribers` resumes
    /// reading from them.
    func pauseAtWindow(_ session: SessionHandle) {
        services.pauseInput(session, for: .publishWindow)
        pausedPublishers.add(session, &services.timers, now: services.now)
    }

    /// Resumes reading from paused clients whose own queue may be delaying other publishers.
    func resumeBlockedSubscribers() {
        var paused: [SessionRef] = []
        var queried: [SessionRef] = []
        for ref in pausedPublishers.timerFired() {
            guard let session = services.find(ref), session.pointee.isPausedAtWindow else {
                continue
            }
            let tenant = services.tenants[session.pointee.tenant]
            let timeout = tenant.pointee.settings.slowConsumerTimeoutSeconds
            switch PausedPublishers.step(for: session, timeoutSeconds: timeout, now: services.now) {
            case .readAhead: readAhead(session)
            case .queryQueue where queried.count < WorkerLimits.ownQueueQueriesMax:
                queryOwnQueue(session)
                queried.append(ref)
            case .queryQueue, .wait: paused.append(ref)
            }
        }
        pausedPublishers.keep(paused + queried, &services.timers, now: services.now)
    }

    /// Finds out whether a paused publisher's own queue is delaying other publishers.
    private func queryOwnQueue(_ session: SessionHandle) {
        queryProgress(services.sessionName(session)) { [self, ref = session.ref] progress in
            guard progress?.state == .congested, let session = services.find(ref) else { return }
            if session.pointee.isPausedAtWindow { readAhead(session) }
        }
    }

    /// Raises a client's window to the whole packet ID space. A client cannot have more publishes
    /// in flight than that, so everything that it has sent can then be read.
    private func readAhead(_ session: SessionHandle) {
        session.pointee.flags.insert(.readsAhead)
        CoverageMark.readAhead.reach()
        services.resumeInput(session, from: .publishWindow)
    }

    // MARK: Congested ranges

    /// Called after the publisher currently being read has proposed a message. Pauses the publisher
    /// if the range's pending commands have reached half of their limit, so that no publish has to
    /// be rejected.
    func pauseIfRangeCongested(_ batch: InsertBatches.Batch) {
        guard let reading = services.input.reading,
            !InboxKeys.withRoutingKey(batch.bucket, { client.hasRoom(.inbox, key: $0) }),
            services.beginYield(services.sessions[reading], for: .congestedRange)
        else { return }
        pausedPublishers.add(services.sessions[reading].ref, waitingFor: batch)
    }

    /// Whether connections wait for route lookups although there is room again.
    var canResumeRouteWaiters: Bool { services.input.hasWaitingForRoutes && !isRouteBacklogHigh }

    /// Resumes the connections whose yield is over. Called at the end of each turn.
    func resumeYielded() {
        services.input.adaptQuantum(deliveriesCaused: services.metrics.deliveriesCaused)
        if services.input.hasWaitingForRoutes || pausedPublishers.waitForRanges
            || !services.input.mail.isEmpty || services.input.hasWaitingForTurn
        {
            resumeWaitingPublishers()
        }
    }

    @inline(never)
    private func resumeWaitingPublishers() {
        if canResumeRouteWaiters { services.input.releaseWaitingForRoutes() }
        if pausedPublishers.waitForRanges {
            pausedPublishers.removeWithRoom(in: client) { services.input.waitForTurn($0) }
        }
        if !services.input.mail.isEmpty {
            let resumed = services.input.mail.review(now: services.now) {
                services.port.mailInTransit(to: $0) &+ sendBuffer.block(to: $0).bytes.count
            }
            for publisher in resumed { services.input.waitForTurn(publisher) }
        }
        guard services.input.hasWaitingForTurn else { return }
        let waiting = services.input.takeWaitingForTurn()
        services.metrics.inputsYielded &+= UInt64(waiting.count)
        for publisher in waiting {
            services.withSession(publisher) { session in
                services.resumeInput(session, from: .endsWithTurn)
            }
        }
    }
}
