import Base

/// Pauses and resumes reading from connections.
extension Worker {
    func pauseInput(_ session: SessionHandle, for reason: PauseReasons) {
        withPort { InputScheduler.pause(session, for: reason, $0) }
    }

    /// Does nothing unless the connection is paused for `reason`.
    @inline(__always)
    func resumeInput(_ session: SessionHandle, from reason: PauseReasons) {
        if session.pointee.pause.isFor(reason) { removePause(reason, session) }
    }

    private func removePause(_ reason: PauseReasons, _ session: SessionHandle) {
        withPort { port in
            InputScheduler.resume(session, from: reason, port) {
                replays.releaseIfIdle(session)
                // The pause does not count towards the keep-alive timeout.
                session.pointee.lastReceived = now
            }
        }
    }

    /// Reads from a paused connection, because only a read shows that its client has closed it.
    /// The pause reasons stay, so no packet is handled, and reading stops when input arrives.
    func watchForClose(_ session: SessionHandle) { port.resumeInput(session.pointee.connection) }

    /// The connection must still be paused.
    func stopWatchingForClose(_ session: SessionHandle) {
        port.pauseInput(session.pointee.connection)
    }

    /// Whether the client's deliveries depend on how soon its acknowledgements are read.
    package func awaitsAcknowledgements(_ index: Int32) -> Bool {
        let session = sessions[index]
        let window = Int(session.pointee.windows.receiveMaximum)
        return session.pointee.windows.openCount >= min(window, WorkerLimits.earlyReadMessagesMin)
    }

    // MARK: Yielding

    /// Pauses a live connection for one of `PauseReasons.yield`. Returns false if it is not live
    /// or has yielded already.
    func beginYield(_ session: SessionHandle, for reason: PauseReasons) -> Bool {
        guard session.pointee.phase == .live, !session.pointee.pause.isFor(.yield) else {
            return false
        }
        pauseInput(session, for: reason)
        return true
    }

    /// Leaves the rest of the connection's input for the next turn.
    @inline(never)
    func yieldInput(_ session: SessionHandle) {
        if beginYield(session, for: .turnShare) { input.waitForTurn(session.ref) }
    }

    /// Leaves the rest of the connection's input until fewer publishes wait for route lookups.
    func yieldToRoutes(_ session: SessionHandle) {
        if beginYield(session, for: .routeLookups) { input.waitForRoutes(session.ref) }
    }

    /// Whether connections wait for route lookups although there is room again.
    var canResumeRouteWaiters: Bool { input.hasWaitingForRoutes && !isRouteBacklogHigh }

    /// Resumes the connections whose yield is over. Called at the end of each turn.
    func resumeYielded() {
        input.adaptQuantum(deliveriesCaused: metrics.deliveriesCaused)
        if canResumeRouteWaiters { input.releaseWaitingForRoutes() }
        if pausedPublishers.waitForRanges {
            pausedPublishers.removeWithRoom(in: client) { input.waitForTurn($0) }
        }
        if !input.mail.isEmpty {
            let resumed = input.mail.review(now: now) {
                port.mailInTransit(to: $0) &+ sendBuffer.block(to: $0).bytes.count
            }
            for publisher in resumed { input.waitForTurn(publisher) }
        }
        guard input.hasWaitingForTurn else { return }
        let waiting = input.takeWaitingForTurn()
        metrics.inputsYielded &+= UInt64(waiting.count)
        for publisher in waiting {
            withSession(publisher) { session in resumeInput(session, from: .endsWithTurn) }
        }
    }
}
