import Base
import KV
import MQTT
import Policy

/// Small things that every part of the worker uses.
extension Worker {
    // MARK: Holding back a connection's input

    /// A control packet is being carried out: what follows waits, so that order holds.
    func setBusy(_ session: UnsafeMutablePointer<Session>) {
        guard !session.pointee.flags.contains(.busy) else { return }
        session.pointee.flags.insert(.busy)
        port.pauseInput(session.pointee.connection)
    }

    /// The rest of the connection's input waits for the next turn.
    @inline(never)
    func yieldInput(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        if beginYield(session) { yielded.append(ref(session, index)) }
    }

    /// The rest waits until fewer publishes wait for their topics' routes.
    func yieldToRoutes(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        if beginYield(session) { yieldedToRoutes.append(ref(session, index)) }
    }

    /// Stops reading a live connection until `endYield`. False if it is not live or has yielded.
    func beginYield(_ session: UnsafeMutablePointer<Session>) -> Bool {
        guard session.pointee.phase == .live, !session.pointee.flags.contains(.yielded) else {
            return false
        }
        session.pointee.flags.insert(.yielded)
        if session.pointee.flags.isDisjoint(with: [.busy, .inputHeld]) {
            port.pauseInput(session.pointee.connection)
        }
        return true
    }

    func endYield(_ session: UnsafeMutablePointer<Session>) {
        session.pointee.flags.remove(.yielded)
        guard session.pointee.flags.isDisjoint(with: [.busy, .inputHeld]) else { return }
        port.resumeInput(session.pointee.connection)
    }

    /// Whether those that wait for routes may go on.
    var hasRoutesAgain: Bool { !yieldedToRoutes.isEmpty && !isAheadOfRoutes }

    /// End of turn: whoever waited goes on, each with as much that a turn of all of them holds
    /// about `turnDeliveries`.
    func refreshInputQuantum() {
        let done = metrics.deliveriesCaused &- deliveredBefore
        deliveredBefore = metrics.deliveriesCaused
        let most = UInt64(fanOutLimits.turnDeliveries)
        if done > most {
            let least = min(most, UInt64(WorkerLimits.inputDeliveriesMin))
            inputQuantum = max(inputQuantum / 2, least)
        } else if inputQuantum < most {
            inputQuantum = min(inputQuantum * 2, most)
        }
        if hasRoutesAgain {
            yielded += yieldedToRoutes
            yieldedToRoutes.removeAll()
        }
        if !backpressure.crowdedRanges.isEmpty { resumeUncrowded() }
        guard !yielded.isEmpty else { return }
        metrics.inputsYielded &+= UInt64(yielded.count)
        let waiting = yielded
        yielded.removeAll(keepingCapacity: true)
        for publisher in waiting { withSession(publisher) { session, _ in endYield(session) } }
    }

    /// Stops reading a connection until one of its own unfinished publishes has ended.
    func holdInput(_ session: UnsafeMutablePointer<Session>) {
        session.pointee.flags.insert(.inputPaused)
        setBusy(session)
    }

    func clearBusy(_ session: UnsafeMutablePointer<Session>) {
        guard session.pointee.flags.contains(.busy),
            session.pointee.flags.isDisjoint(with: [.slowed, .outputBacklogged])
        else { return }
        session.pointee.flags.remove(.busy)
        forgetLive(session)
        session.pointee.lastReceived = now
        if !session.pointee.flags.isDisjoint(with: [.inputHeld, .yielded]) { return }
        port.resumeInput(session.pointee.connection)
    }

    /// A connection held for its own unfinished publishes goes on once one of them has ended.
    func resumeInputIfHeld(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard session.pointee.flags.contains(.inputPaused) else { return }
        session.pointee.flags.remove(.inputPaused)
        clearBusy(session)
    }

    // MARK: Mail

    /// Whether so much is on its way to a place that QoS 0 towards it is dropped.
    func isCrowded(_ other: WorkerAddress) -> Bool {
        port.backlog(to: other) &+ sendBuffer.block(to: other).bytes.count
            > WorkerLimits.crowdedBytes &+ largePackets.mailAllowance(now: now)
    }

    // MARK: Tenants

    /// The slot of a tenant; nil if this worker serves as many as it may.
    func tenantSlot(_ name: TenantName) -> TenantSlot? {
        guard
            let slot = tenants.slot(
                of: name, settings: tenantStore.settings(for: name),
                account: accounts.account(of: name))
        else { return nil }
        while tenantNames.count <= Int(slot.index) { tenantNames.append([]) }
        if tenantNames[Int(slot.index)].isEmpty {
            tenantNames[Int(slot.index)] = Array(name.text.utf8)
            recordDebugging()
        }
        return slot
    }

    func tenantBytes(_ slot: TenantSlot) -> [UInt8] { tenantNames[Int(slot.index)] }
}
