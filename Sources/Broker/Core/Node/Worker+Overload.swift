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

    /// The limits and the pressure of this turn.
    func refreshLimits() {
        let epoch = limitStore.epoch
        if epoch != limitsEpoch {
            limitsEpoch = epoch
            limits = limitStore.current
            turnLengthMax = limits.loopLag.nanoseconds.magnitude
        }
        pressure = nodeLoad.pressure
        if isLate, now >= lateUntil {
            isLate = false
            report(.overloadEnded(resource: "loop \(address.worker.rawValue)"))
        }
        isShedding = pressure != .none || isLate
        if pressure != .none { armOverloadTimer() }
    }

    /// The last turn took so many nanoseconds.
    package func recordTurn(_ length: UInt64) {
        guard length >= turnLengthMax else { return }
        metrics.lateTurns &+= 1
        lateUntil = now + WorkerLimits.lateTime
        isShedding = true
        guard !isLate else { return }
        isLate = true
        report(
            .overloadStarted(
                resource: "loop \(address.worker.rawValue)",
                value: Int(length / 1_000_000),
                limit: Int(limits.loopLag.nanoseconds / 1_000_000)))
    }

    /// A measurement of the node's memory, on the one loop that takes it.
    package func recordMemory(_ used: Int) {
        let before = nodeLoad.measured(used, limits)
        let after = nodeLoad.pressure
        if before == .none, after != .none {
            report(.overloadStarted(resource: "memory", value: used, limit: limits.memory))
        } else if before != .none, after == .none {
            report(.overloadEnded(resource: "memory"))
        }
    }

    /// Free space on the disk that keeps the node's data.
    package func recordDisk(free: UInt64) {
        let before = nodeLoad.measuredDisk(free: free, limits)
        let after = nodeLoad.isOwnDiskFull
        if !before, after {
            report(
                .overloadStarted(
                    resource: "disk", value: Int(clamping: free), limit: limits.diskReserve))
        } else if before, !after {
            report(.overloadEnded(resource: "disk"))
        }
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
    package func report(_ event: NodeEvent) {
        let event = Event.node(event)
        events.report(event.kind, TenantSlot(0)) {
            EventRecord(
                milliseconds: wallTime.milliseconds, tenant: "", subject: nil, event: event)
        }
    }

    // MARK: New clients

    /// Whether a CONNECT may go on; refuses it if not. Asked before anything costs.
    func mayEnter(_ session: UnsafeMutablePointer<Session>, _ index: Int32) -> Bool {
        if isDraining {
            refuseEntry(.serverUnavailable, EventCause("the node is stopping"), session, index)
        } else if isOutOfService {
            turnAway(session, index)
        } else if session.pointee.flags.contains(.tooFast) {
            refuseEntry(
                .connectionRateExceeded,
                EventCause(
                    "the address connects too often", "listeners.NAME.connectRatePerAddress"),
                session, index)
        } else if nodeLoad.pressure != .none, !mayResume(session) {
            refuseForMemory(session, index)
        } else if now < lateUntil {
            refuseEntry(
                .serverBusy, EventCause("the event loop is lagging", "limits.loopLag"), session,
                index)
        } else if !nodeLoad.takeSeat(limits) {
            refuseEntry(
                .serverBusy,
                EventCause("the node has reached its connection limit", "limits.connections"),
                session, index)
        } else {
            session.pointee.flags.insert(.countedInNodeLimit)
            return true
        }
        return false
    }

    /// What stored sessions have queued goes only when their clients come: they are let in while
    /// memory is short, if there turns out to be such a session.
    private func mayResume(_ session: UnsafeMutablePointer<Session>) -> Bool {
        session.pointee.cold?.connect?.cleanStart == false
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
        if packet.qos == .atMostOnce, now < lateUntil {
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
        guard session.pointee.machine.version == .v5 else {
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
        guard !session.pointee.flags.contains(.slowed) else { return }
        setBusy(session)
        session.pointee.flags.insert(.slowed)
        slowed.append(ref(session, index))
        armOverloadTimer()
    }

    // MARK: While memory is short

    private func armOverloadTimer() {
        guard !hasOverloadTimer else { return }
        hasOverloadTimer = true
        _ = timers.schedule(
            at: now + WorkerLimits.overloadInterval, token: 0,
            kind: TimerKind.overload.rawValue)
    }

    func lookAtMemory() {
        hasOverloadTimer = false
        let held = slowed
        slowed = []
        for ref in held {
            withSession(ref) { session, _ in
                session.pointee.flags.remove(.slowed)
                if session.pointee.flags.isDisjoint(with: [.inputPaused, .asking]) {
                    clearBusy(session)
                }
            }
        }
        if pressure == .over { shedSlowReaders() }
        if pressure != .none { armOverloadTimer() }
    }

    /// Clients that do not take what was written to them are what can be given up.
    private func shedSlowReaders() {
        var left = WorkerLimits.shedPerLook
        for index in liveGenerations.indices where liveGenerations[index] != 0 && left > 0 {
            let session = sessions[pointer: Int32(index)]
            guard session.pointee.phase == .live,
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
