import Base
import Dist
import KV
import MQTT
import Policy

/// Overload protection: how a worker reacts to memory pressure, loop lag and the connection limit.
///
/// ```
///   memory high   new clients rejected, publishers read ten times a second
///   memory over   also: QoS 0 dropped, QoS 1 and 2 rejected, slow readers disconnected
///   loop late     new clients rejected, QoS 0 dropped
/// ```
/// `MemoryShares` decides to which tenants the memory rows apply.
/// Without overload, the cost for a publish is one check of `isShedding`.
extension WorkerServices {
    // MARK: State

    /// Records that the last turn took `length` nanoseconds.
    @inline(__always)
    func recordTurnDuration(_ length: UInt64) {
        metrics.busyNanoseconds &+= length
        metrics.latency.recordTurn(nanoseconds: length)
        guard overload.isTooLong(turn: length) else { return }
        metrics[.lateTurns] &+= 1
        if let event = overload.recordLateTurn(length, now: now) { report(event) }
    }

    /// Records a measurement of the node's memory use. Called only on the loop that takes the
    /// measurement.
    func recordMemoryUse(_ used: Int) {
        if let event = overload.recordMemoryUse(used) { report(event) }
        reviewStoppedTenants()
    }

    /// Records the free space on the disk that holds the node's data.
    func recordFreeDisk(free: UInt64) {
        if let event = overload.recordFreeDisk(free: free) { report(event) }
    }

    /// Reports an event that concerns the whole node.
    func report(_ event: NodeEvent) { events.report(event, at: wallTime) }

    // MARK: New clients

    /// Returns whether a CONNECT may proceed, and rejects it otherwise. Called before any expensive
    /// work.
    func checkNodeAdmission(_ session: SessionHandle) -> Bool {
        if isDraining {
            rejectAtAdmission(.serverUnavailable, EventCause("the node is stopping"), session)
        } else if draining.service != .serving {
            rejectAtAdmission(.serverUnavailable, draining.outageCause, session)
        } else if draining.isStarting {
            rejectAtAdmission(.serverUnavailable, EventCause("the node is starting"), session)
        } else if draining.isOutOfService {
            turnAway(session)
        } else if session.pointee.flags.contains(.tooFast) {
            rejectAtAdmission(
                .connectionRateExceeded,
                EventCause(
                    "the address connects too often", "listeners.NAME.connectRatePerAddress"),
                session)
        } else {
            return passesAdmission(session)
        }
        return false
    }

    private func passesAdmission(_ session: SessionHandle) -> Bool {
        let cause: EventCause
        switch overload.admit(
            mayResume: session.pointee.cold?.handshake.packet?.cleanStart == false, now: now)
        {
        case .admitted:
            session.pointee.flags.insert(.countedInNodeLimit)
            return true
        case .shortOfMemory: cause = .shortOfMemory
        case .loopLate: cause = EventCause("the event loop is lagging", "limits.loopLag")
        case .connectionLimit:
            cause = EventCause("the node has reached its connection limit", "limits.connections")
        }
        rejectAtAdmission(.serverBusy, cause, session)
        return false
    }

    /// Rejects a client without a persistent session under memory pressure. Called once it is known
    /// whether such a session exists.
    func admitUnderMemoryPressure(_ hasSession: Bool, _ session: SessionHandle) -> Bool {
        let will = sessions.wills.size(of: session)
        let isStored = will > 0 || session.pointee.windows.isStored
        if !hasSession || will > WorkerLimits.resumedWillBytesMax,
            let cause = obstacle(to: session, isStored: isStored, willBytes: will)
        {
            rejectAtAdmission(.serverBusy, cause, session)
            return false
        }
        guard !hasSession, nodeLoad.isAnyTenantShort else { return true }
        let verdict = memoryVerdict(session.pointee.tenant)
        guard verdict.pressure != .none else { return true }
        rejectAtAdmission(.serverBusy, verdict.cause, session)
        return false
    }

    private func obstacle(to session: SessionHandle, isStored: Bool, willBytes: Int) -> EventCause?
    {
        let tenant = session.pointee.tenant
        guard isStored else { return mayGrowHere(tenant) ? nil : .memoryShare }
        guard mayGrow(tenant) else { return .memoryShare }
        return hasDiskSpace(nameBytes: session.pointee.names.clientID.count, willBytes: willBytes)
            ? nil : DropReason.diskFull.cause
    }

    func rejectAtAdmission(_ code: ReasonCode, _ cause: EventCause, _ session: SessionHandle) {
        metrics[.connectsShed] &+= 1
        refuseConnect(
            session, code, .disconnect(.serverBusy(reason: cause.text)), reason: cause.text,
            because: cause)
    }

    // MARK: Publishes

    func publishFailureCause(_ code: ReasonCode, _ tenant: TenantSlot) -> EventCause {
        if code != .quotaExceeded, memoryVerdict(tenant).pressure == .over { return .shortOfMemory }
        if code == .quotaExceeded, !nodeLoad.isDiskFull {
            if !mayGrow(tenant) { return .memoryShare }
            if !backlogAllowance(tenant).hasDiskSpace { return .diskShare }
        }
        return overload.publishFailureCause(code, of: tenant, backlogAllowance(tenant), now: now)
    }

    /// Pauses a publisher's input for at most `WorkerLimits.overloadInterval`.
    func slow(_ session: SessionHandle) {
        guard !session.pointee.pause.isFor(.memoryPressure) else { return }
        pauseInput(session, for: .memoryPressure)
        overload.slowed.append(session.ref, &timers, now: now)
    }

    // MARK: Under memory pressure

    func overloadTimerFired() {
        overload.timerFired()
        guard nodeLoad.isAnyTenantShort else { return }
        shedSlowReaders()
        overload.armTimer(&timers, now: now)
    }

    /// Frees memory by disconnecting clients that do not read their output.
    private func shedSlowReaders() {
        var left = WorkerLimits.shedPerCheck
        for _ in 0..<min(sessions.cellCount, WorkerLimits.skippedPerTurn) where left > 0 {
            let index = overload.nextCellToCheck(of: sessions.cellCount)
            guard let session = sessions.session(at: index), session.pointee.phase == .live,
                session.pointee.flags.contains(.outputFull)
                    || tenants.queuePolicy(session.pointee.tenant).hasUncheckedBacklog(
                        session, now: now)
            else { continue }
            let verdict = memoryVerdict(session.pointee.tenant)
            guard verdict.shedsSlowReaders else { continue }
            left -= 1
            shedSlowReader(session, verdict)
        }
    }

    private func shedSlowReader(_ session: SessionHandle, _ verdict: MemoryShares.Verdict) {
        metrics[.clientsShed] &+= 1
        disconnect(
            session, .serverBusy, .disconnect(.serverBusy(reason: verdict.cause.text)),
            because: verdict.cause)
        // Waiting for such a client to read its output would free nothing.
        if verdict.isFull, session.pointee.flags.contains(.outputFull) {
            port.close(session.pointee.connection, afterFlush: false)
        }
    }
}
