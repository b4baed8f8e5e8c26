import Base
import Dist
import MQTT
import Policy

/// The one way from an accepted message to its fan-out, whatever its entrance. See `PublishLines`.
extension PublishRouter {
    func publish(_ message: inout Message, _ origin: PublishOrigin) {
        if message.retain {
            retain(&message, join(&message, origin))
        } else if lines.contains(message.orderKey, origin) {
            findRoutes(of: join(&message, origin), &message)
        } else {
            route(&message, origin)
        }
    }

    /// Adds a message to its publisher's line, and pauses its connection if too much waits.
    @inline(never)
    func join(_ message: inout Message, _ origin: PublishOrigin) -> WaitingPublish {
        let publish = lines.append(&message, origin)
        guard let reading = services.input.reading,
            services.sessions[reading].pointee.publisherHash == publish.line.key
        else { return publish }
        let session = services.sessions[reading]
        publish.line.connection = session.ref
        if message.retain {
            session.pointee.flags.insert(.publishedRetained)
        } else if isRouteBacklogHigh {
            services.yieldToRoutes(session)
        }
        if !lines.hasRoom(publish.line) { pause(session, at: publish.line) }
        return publish
    }

    /// Two connections can share a line, for example during a takeover. The line remembers only
    /// one, so the other is resumed.
    @inline(never)
    private func pause(_ session: SessionHandle, at line: PublishLine) {
        services.pauseInput(session, for: .publishLine)
        guard let other = line.replacePaused(with: session.ref), other != session.ref else {
            return
        }
        services.withSession(other) { services.resumeInput($0, from: .publishLine) }
    }

    /// Ends the wait of a publish, and fans out those of its line that no longer have to wait.
    func settle(_ publish: WaitingPublish, as state: WaitingPublish.State) {
        if case .busy = state { return }
        publish.state = state
        guard publish.line.first === publish else { return }
        advance(publish.line)
        advanceFreedLines()
    }

    /// Continues with a publisher's line or its departure, after a wait for direct messages.
    func resumeLine(of publisher: UInt64) {
        guard let line = lines[publisher] else { return publishesRouted(of: publisher) }
        advance(line)
        advanceFreedLines()
    }

    func advanceFreedLines() {
        while let line = retained.order.takeFreed() { advance(line) }
    }

    private func advance(_ line: PublishLine) {
        guard !line.isEmpty else { return }
        // Receivers that are behind pause the connection as if it were being read.
        let reading = services.input.reading
        services.input.setReading(line.connection.flatMap { services.find($0)?.index })
        while let first = line.first, release(first) {
            lines.removeFirst(of: line)
            if first.isRetained { retained.order.remove(first) }
        }
        services.input.setReading(reading)
        if let paused = lines.takeResumable(of: line) {
            services.withSession(paused) { services.resumeInput($0, from: .publishLine) }
        }
        if line.isEmpty { publishesRouted(of: line.key) }
    }

    /// Fans out the first publish of a line. Returns false if it still has to wait.
    private func release(_ publish: WaitingPublish) -> Bool {
        guard !publish.isRetained || retained.order.admits(publish) else { return false }
        // The fan-out may add to the line, which must not move meanwhile.
        switch exchange(&publish.state, with: .busy) {
        case .busy: return false
        case .finished: return true
        case .unrouted:
            var message = publish.message()
            publish.state = state(of: publish, after: searchRoutes(&message))
            return release(publish)
        case .routed(let found, let changes):
            var message = publish.message()
            defer { found.release() }
            guard !cancel(message, publish.origin) else { return true }
            if publish.place.hasYielded, repeatCommit(of: publish, &message) { return false }
            // An earlier message may have found a subscriber that came after this lookup.
            if changes != routing.changes, services.clock.readTime < routeLease.checkAt,
                case .hit(let current) = routing.lookup(message)
            {
                fanOut(&message, current, publish.origin)
            } else {
                fanOut(&message, found, publish.origin)
            }
            if case .routed = publish.state { return false }
            // A refused insert must stop its publisher before the next message overtakes it.
            if !services.operations.refusedInserts.isEmpty { failRefusedInserts() }
            return true
        }
    }

    /// Whether some message of a publisher has not been handed to all its receivers yet.
    func hasUnroutedPublishes(_ publisher: UInt64) -> Bool {
        lines.contains(publisher) || fanOuts.stored.hasMessages(of: publisher)
    }

    /// Lets the closed connections of a publisher check again whether they may depart.
    func publishesRouted(of publisher: UInt64) {
        guard departures.hasWaitingForRoutes else { return }
        for task in departures.takeRouted(publisher) { depart(task) }
    }

    /// Whether this is a will whose range has a new leader. That leader may have published it, and
    /// admitted the next connection.
    func isForeignWill(_ origin: PublishOrigin) -> Bool {
        guard case .outbox(let task) = origin, origin.isWill else { return false }
        return !isOutboxHome(task.publisher)
    }

    /// Ends a publish that has waited, if it would now arrive out of order. Returns whether it did.
    func cancel(_ message: borrowing Message, _ origin: PublishOrigin) -> Bool {
        if isForeignWill(origin) {
            finish(origin, .refused(.implementationSpecificError))
            return true
        }
        let failure =
            departures.failure(before: origin) ?? services.failedBatches.failure(before: origin)
        guard let reason = failure else { return false }
        CoverageMark.waitingPublishCancelled.reach()
        refuseUnrouted(message, origin, reason)
        return true
    }

    /// The reason for dropping the publishes that wait behind one with this outcome. Nil if they
    /// may go on.
    func failure(of outcome: PublishOutcome, _ tenant: TenantSlot? = nil) -> DropReason? {
        guard outcome.isRepeatedByClient else { return nil }
        guard outcome.reasonCode == .quotaExceeded else { return .storeError }
        if nodeLoad.isDiskFull { return .diskFull }
        let stopped = tenant.map { services.tenants[$0].pointee.account.stopped }
        return stopped?.contains(.broadcasts) == true ? .memoryPressure : .overflow
    }

    /// Records the outcome of publishes whose connection has closed.
    @inline(never)
    func finishClosed(_ connection: SessionRef, count: UInt32 = 1, _ outcome: PublishOutcome) {
        guard let tenant = departures.tenant(of: connection) else { return }
        departures.record(count, failure: failure(of: outcome, tenant), of: connection)
    }
}
