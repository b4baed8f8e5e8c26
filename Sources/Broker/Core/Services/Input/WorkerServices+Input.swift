import Base
import KV

/// Pauses and resumes reading from connections.
extension WorkerServices {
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
    func awaitsAcknowledgements(_ index: Int32) -> Bool {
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

    /// Pauses the connection that is being read if its message of `size` bytes went to a worker
    /// that is behind. See `MailBackpressure`.
    @inline(never)
    func pauseIfMailBehind(_ block: SendBuffer.Block, size: Int) {
        let inTransit = port.mailInTransit(to: block.address) &+ block.bytes.count
        let isBehind = input.mail.isBehind(block.address, inTransit: inTransit)
        block.uncheckedBytesLeft = isBehind ? 0 : WorkerLimits.mailCheckBytes
        guard isBehind, let reading = input.reading else { return }
        let session = sessions[reading]
        if input.mail.add(size, by: session, to: block.address, inTransit: inTransit, now: now) {
            pauseInput(session, for: .mailBacklog)
        }
    }

    /// Whether the mail backlog to a worker is so large that QoS 0 messages for it are dropped.
    func isCrowded(_ other: WorkerAddress) -> Bool {
        port.backlog(to: other) &+ sendBuffer.block(to: other).bytes.count
            > WorkerLimits.crowdedBytes &+ mailAllowance.bytes(at: now)
    }
}
