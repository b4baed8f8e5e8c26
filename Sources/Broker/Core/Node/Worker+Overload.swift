import Base
import Dist
import MQTT
import Policy

/// What a worker does when the node has too much to do: memory, loop lag, number of clients.
///
/// ```
///  memory high   new clients refused, publishers read ten times a second
///  memory over   besides: QoS 0 dropped, QoS 1 and 2 refused, who does not read disconnected
///  loop late     new clients refused, QoS 0 dropped
/// ```
/// While none of it holds, a publish costs one look at `isShedding`.
extension Worker {
    // MARK: State

    /// The last turn took so many nanoseconds.
    package func recordTurn(_ length: UInt64) {
        guard overload.isTooLong(turn: length) else { return }
        metrics.lateTurns &+= 1
        if let event = overload.recordLateTurn(length, now: now) { report(event) }
    }

    /// A measurement of the node's memory, on the one loop that takes it.
    package func recordMemory(_ used: Int) {
        if let event = overload.recordMemory(used) { report(event) }
    }

    /// Free space on the disk that keeps the node's data.
    package func recordDisk(free: UInt64) {
        if let event = overload.recordDisk(free: free) { report(event) }
    }

    /// A message that would be stored while the disk has no room to spare. True if it was refused,
    /// before anything was done with it. Where nobody can be told, stored sessions go without it.
    func refusesToStore(
        _ message: inout Message, _ plan: RoutePlan, _ origin: PublishOrigin
    ) -> Bool {
        switch origin {
        case .session, .batch, .admin:
            // Retained while there was room: too late to refuse it. A deletion can be repeated.
            if message.retainVersion != 0, !message.payload.isEmpty { return false }
            if plan.stored.isEmpty, !isForGroupInbox(&message, plan) { return false }
            finish(origin, .refused(.quotaExceeded))
            return true
        case .none, .outbox, .group: return false
        }
    }

    /// The last room on the disk is not for QoS 0. What goes to connected sessions only needs none.
    func isSpared(_ message: borrowing Message, _ groups: GroupCount) -> Bool {
        message.qos == .atMostOnce && isLogged(message, groups)
    }

    /// Something that concerns the node.
    package func report(_ event: NodeEvent) { events.report(event, at: wallTime) }

    // MARK: New clients

    /// Whether a CONNECT may go on; refuses it if not. Asked before anything costs.
    func mayEnter(_ session: UnsafeMutablePointer<Session>, _ index: Int32) -> Bool {
        if isDraining {
            refuseEntry(.serverUnavailable, EventCause("the node is stopping"), session, index)
        } else if draining.isOutOfService {
            turnAway(session, index)
        } else if session.pointee.flags.contains(.tooFast) {
            refuseEntry(
                .connectionRateExceeded,
                EventCause(
                    "the address connects too often", "listeners.NAME.connectRatePerAddress"),
                session, index)
        } else {
            return passesAdmission(session, index)
        }
        return false
    }

    private func passesAdmission(_ session: UnsafeMutablePointer<Session>, _ index: Int32) -> Bool {
        let cause: EventCause
        switch overload.admit(
            mayResume: session.pointee.cold?.connect?.cleanStart == false, now: now)
        {
        case .admitted:
            session.pointee.flags.insert(.countedInNodeLimit)
            return true
        case .shortOfMemory: cause = .shortOfMemory
        case .loopLate: cause = EventCause("the event loop is lagging", "limits.loopLag")
        case .connectionLimit:
            cause = EventCause("the node has reached its connection limit", "limits.connections")
        }
        refuseEntry(.serverBusy, cause, session, index)
        return false
    }

    /// Asked once it is known whether there is a stored session.
    func mayStay(
        _ hasSession: Bool, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> Bool {
        guard !hasSession, nodeLoad.pressure != .none else { return true }
        refuseForMemory(session, index)
        return false
    }

    private func refuseForMemory(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        refuseEntry(.serverBusy, .shortOfMemory, session, index)
    }

    func refuseEntry(
        _ code: ReasonCode, _ cause: EventCause, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) {
        metrics.connectsShed &+= 1
        refuseConnect(
            session, index, code, .disconnect(.serverBusy(reason: cause.text)), reason: cause.text,
            because: cause)
    }

    // MARK: Publishes

    /// Called while `isShedding`. True if the PUBLISH goes no further.
    func shed(
        _ packet: PublishPacket, _ topic: UnsafeRawBufferPointer,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> Bool {
        if packet.qos == .atMostOnce, overload.isLate(at: now) {
            dropIncoming(.loopLate, packet, Self.name(topic), session)
            return true
        }
        switch nodeLoad.pressure {
        case .none: return false
        case .high:
            slow(session, index)
            return false
        case .over:
            slow(session, index)
            refuseForMemory(packet, topic, session, index)
            return true
        }
    }

    private static func name(_ topic: UnsafeRawBufferPointer) -> String {
        String(decoding: UnsafeRawBufferPointer(rebasing: topic[2...]), as: UTF8.self)
    }

    private func refuseForMemory(
        _ packet: PublishPacket, _ topic: UnsafeRawBufferPointer,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        dropIncoming(.memoryPressure, packet, Self.name(topic), session)
        if packet.qos == .atMostOnce { return }
        guard session.pointee.windows.version == .v5 else {
            end(
                session, index, .disconnect(.serverBusy(reason: EventCause.shortOfMemory.text)),
                because: .shortOfMemory)
            return
        }
        guard let serial = openPublish(packet, session, index) else { return }
        completePublish(serial, .implementationSpecificError, session, index)
    }

    /// Reads no more of a publisher until the next look at the memory.
    private func slow(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard !session.pointee.pause.isFor(.memoryPressure) else { return }
        pauseInput(session, for: .memoryPressure)
        overload.slow(ref(session, index), &timers, now: now)
    }

    // MARK: While memory is short

    func overloadTimerFired() {
        for publisher in overload.timerFired() {
            withSession(publisher) { session, _ in resumeInput(session, from: .memoryPressure) }
        }
        if overload.pressure == .over { shedSlowReaders() }
        if overload.pressure != .none { overload.armTimer(&timers, now: now) }
    }

    /// Clients that do not take what was written to them are what can be given up.
    private func shedSlowReaders() {
        var left = WorkerLimits.shedPerLook
        for index in 0..<sessions.cellCount where left > 0 {
            guard let session = sessions.session(at: index), session.pointee.phase == .live,
                session.pointee.flags.contains(.outputFull) || hasUncheckedBacklog(session)
            else { continue }
            left -= 1
            metrics.clientsShed &+= 1
            disconnect(
                session, Int32(index), .serverBusy,
                .disconnect(.serverBusy(reason: EventCause.shortOfMemory.text)),
                because: .shortOfMemory)
        }
    }
}
