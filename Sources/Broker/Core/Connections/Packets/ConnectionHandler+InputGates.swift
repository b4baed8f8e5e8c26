import Base
import MQTT
import Policy

/// Delays the packets that must wait. See `Uploads`, `LargePacketGate` and `PacketOrder`.
extension ConnectionHandler {
    /// Whether the worker may keep reading a large packet, or handle it once it is complete. If
    /// not, the connection is paused.
    @inline(never)
    func admitLargePacket(size: Int, received: Int, _ session: SessionHandle) -> Bool {
        guard session.pointee.phase == .live else { return true }
        guard size <= nodeLoad.large.recordBytesMax else {
            refuseForMemory(size: size, session)
            return false
        }
        let isReady =
            received == size && (size < services.largeBytesMin || passesGate(size: size, session))
        if isReady {
            if !uploads.isEmpty { uploads.remove(session.ref, services.tenants) }
            return true
        }
        let isCharged = uploads.admit(
            session, size: size, received: received, services.tenants, services.limits,
            now: services.now)
        return isCharged && received < size || !services.beginYield(session, for: .largePacket)
    }

    private func passesGate(size: Int, _ session: SessionHandle) -> Bool {
        // The fast paths for repeated packets charge no record.
        router.forgetPublisher()
        let now = services.now
        let held = services.tenantsBehindSlowLinks
        let isAdmitted = services.largePackets.admit(
            session, size: size, nodeLoad.large, held: held, now: now)
        // A packet that passes needs the review only if it is refused, which is rare.
        let pause = isAdmitted ? WorkerLimits.memoryReviewInterval : LargeMemory.pollInterval
        services.reviewLargeRecords(by: now + pause)
        return isAdmitted
    }

    private func refuseForMemory(size: Int, _ session: SessionHandle) {
        services.metrics[.badPackets] &+= 1
        let text = "a packet of \(size) bytes exceeds an eighth of the node's memory"
        services.disconnect(
            session, .packetTooLarge, .disconnect(.badPacket(cause: text)),
            because: EventCause(text, "limits.memory"))
    }

    /// Whether a SUBSCRIBE or UNSUBSCRIBE must wait for earlier publishes of its connection, or
    /// for its tenant's other subscription changes. If so, the connection is paused.
    @inline(never)
    func delaysSubscriptionChange(_ session: SessionHandle) -> Bool {
        let tenant = session.pointee.tenant
        if session.pointee.phase == .live, !services.subscribing.hasRoom(tenant),
            services.beginYield(session, for: .subscriptionChange)
        {
            services.subscribing.wait(.packet(session.ref), of: tenant, now: services.now)
            return true
        }
        guard router.hasUnroutedPublishes(session.pointee.publisherHash),
            services.beginYield(session, for: .subscriptionChange)
        else {
            return false
        }
        packetOrder.wait(session.ref)
        return true
    }

    /// Resumes the connections that no longer need to wait. Called at the end of each turn.
    func reviewInputGates() {
        if packetOrder.hasWaiting { resumeOrderedInput() }
        if connecting.hasWaiters { resumeConnects() }
        if services.subscribing.hasWaiters { resumeSubscriptionChanges() }
        if services.now >= uploads.nextReview { reviewUploads() }
    }

    @inline(never)
    private func resumeSubscriptionChanges() {
        var left = WorkerLimits.windowResumedPerTurn
        while services.subscribing.hasWaiters, left > 0,
            let next = services.subscribing.next(now: services.now)
        {
            switch next {
            case .packet(let ref):
                left -= 1
                services.withSession(ref) { session in
                    services.resumeInput(session, from: .subscriptionChange)
                }
            case .removal(let vacated): if !subscriptionHandler.removeRoute(vacated) { left -= 1 }
            }
        }
    }

    private func resumeOrderedInput() {
        for waiting in packetOrder.takeWaiting() {
            guard let session = services.find(waiting) else { continue }
            if router.hasUnroutedPublishes(session.pointee.publisherHash) {
                packetOrder.wait(waiting)
            } else {
                services.resumeInput(session, from: .subscriptionChange)
            }
        }
    }

    func reviewLargePackets() {
        let held = services.tenantsBehindSlowLinks
        let resumed = services.largePackets.review(nodeLoad.large, held: held, now: services.now) {
            services.find($0)?.pointee.pause.isPaused != false
        }
        if !services.largePackets.isEmpty {
            services.reviewLargeRecords(by: services.now + LargeMemory.pollInterval)
        }
        for waiting in resumed {
            services.withSession(waiting) { session in
                services.resumeInput(session, from: .largePacket)
            }
        }
    }

    private func reviewUploads() {
        if let event = uploads.reviewWaits(on: services.options.address.worker, now: services.now) {
            services.report(event)
        }
        for admitted in uploads.admitWaiting(services.tenants, services.limits, now: services.now) {
            services.withSession(admitted) { session in
                services.resumeInput(session, from: .largePacket)
            }
        }
        for waiting in uploads.takeCloseChecks() {
            guard let session = services.find(waiting),
                services.port.hasPeerClosed(session.pointee.connection)
            else {
                continue
            }
            // The socket may hold the whole packet and a DISCONNECT, so it is read to its end.
            uploads.admitClosed(waiting, services.tenants, now: services.now)
            services.resumeInput(session, from: .largePacket)
        }
        for sender in uploads.silentSenders(now: services.now) {
            services.withSession(sender) { session in
                guard !session.pointee.pause.isPaused,
                    !services.port.hasUnreadInput(session.pointee.connection)
                else { return }
                let text = "a large packet has stopped arriving while others wait for memory"
                services.disconnect(
                    session, .serverBusy, .disconnect(.serverBusy(reason: text)),
                    because: EventCause(text, "limits.memory"))
            }
        }
    }
}
