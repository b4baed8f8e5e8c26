import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// A publish that waits for the answer about its topic's routes.
struct ParkedPublish {
    /// One reference is the holder's.
    var record: SharedBlock
    var origin: PublishOrigin
    var tenant: TenantSlot
    /// Where it is counted in `waitingPublishers`, if it is.
    var publisher: UInt64?
    /// Where it is counted in `packetOrder`, once it is parked.
    var publisherHash: UInt64 = 0
}

/// From a message to the plan of its topic: a look-up, a call of the machines where all ranges of
/// routes are homed here, or one question per range that may know.
extension Worker {
    func route(_ message: inout Message, _ origin: PublishOrigin) {
        if readTime >= routesHoldUntil, waitsForLease(&message, origin) { return }
        let tenant = UInt32(bitPattern: message.tenant.index)
        route(&message, origin, by: routes.lookup(tenant: tenant, topic: message.topicName))
    }

    private func route(
        _ message: inout Message, _ origin: PublishOrigin, by known: RouteLookup
    ) {
        if message.payload.count > LargePacketGate.smallBytesMax {
            largePackets.recordRouted(size: message.payload.count, now: now)
        }
        switch known {
        case .hit(let plan): fanOut(&message, plan, origin)
        case .pending(let id): park(&message, origin, behind: id)
        case .miss:
            if let plan = respondHere(message) {
                fanOut(&message, plan, origin)
                plan.release()
                return
            }
            guard let id = openQuery(message) else {
                refuseUnrouted(message, origin, .resourceExhausted)
                return
            }
            park(&message, origin, behind: id)
        }
    }

    /// The plan from machines of this worker, with a reference that is the caller's; nil if others
    /// must be asked.
    private func respondHere(_ message: borrowing Message) -> RoutePlan? {
        if homeChanges != host.homeChanges {
            homeChanges = host.homeChanges
            localRouteRanges = host.homes(of: .dist).flatMap { LocalRouteRanges($0) }
        }
        guard let localRouteRanges, !client.asksLeadersForRoutes else { return nil }
        return routes.respond(
            tenant: UInt32(bitPattern: message.tenant.index),
            tenantName: tenantNames[Int(message.tenant.index)], topic: message.topicName,
            from: localRouteRanges)
    }

    /// Routes a packet of a run, and remembers the plan for those that follow.
    func routeRun(_ message: inout Message, _ origin: PublishOrigin) {
        if readTime >= routesHoldUntil { return route(&message, origin) }
        let tenant = UInt32(bitPattern: message.tenant.index)
        let known = routes.lookup(tenant: tenant, topic: message.topicName)
        if case .hit(let plan) = known { run.remember(plan, at: routes.changes) }
        route(&message, origin, by: known)
    }

    private func park(
        _ message: inout Message, _ origin: PublishOrigin, behind id: QueryID
    ) {
        let record = message.record()
        guard parkedBytes + record.count <= WorkerLimits.parkedBytesMax else {
            refuseUnrouted(message, origin, .resourceExhausted)
            return
        }
        record.retain()
        parkedBytes += record.count
        metrics.parked &+= 1
        var parked = ParkedPublish(record: record, origin: origin, tenant: message.tenant)
        parked.publisherHash = message.publisherHash
        packetOrder.park(message.publisherHash)
        if client.asksLeadersForRoutes {
            parked.publisher = message.publisherHash
            waitingPublishers[message.publisherHash, default: WaitingPublisher()].messages += 1
        }
        matches[id].parked.append(parked)
        if reading >= 0, isAheadOfRoutes { yieldToRoutes(sessions[pointer: reading], reading) }
    }

    /// Half of what may wait for routes does: whoever publishes more of it is not read until it is
    /// less. The other half is for what cannot be held back.
    var isAheadOfRoutes: Bool {
        routes.isAskingMuch || parkedBytes > WorkerLimits.parkedBytesMax / 2
    }

    /// Nothing was done with the message: its publisher is told, or it is counted.
    func refuseUnrouted(
        _ message: borrowing Message, _ origin: PublishOrigin, _ reason: DropReason
    ) {
        let tenant = message.tenant
        let topic = message.topicText
        let publisher = message.publisher
        events.drop(reason, kind: .distError, tenant, client: message.publisherHash) {
            record(tenant, [UInt8](publisher)) {
                .dist(.distError(topic: topic, messages: 1, code: reason.name))
            }
        }
        finish(origin, .refused(.implementationSpecificError))
    }

    /// No answer came in time: what waited has had no effect, and its publishers are told so.
    func giveUp(_ id: QueryID) {
        routes.failQuery(id)
        guard let state = matches.close(id) else { return }
        for parked in state.parked {
            parkedBytes -= parked.record.count
            let message = Message(
                record: parked.record.bytes, tenant: parked.tenant, block: parked.record)
            refuseUnrouted(message, parked.origin, .storeError)
            endWait(of: parked)
        }
    }

    func unpark(_ id: QueryID) {
        guard var state = matches.close(id), let first = state.parked.first else {
            return
        }
        let sample = Message(record: first.record.bytes, tenant: first.tenant)
        let tenant = UInt32(bitPattern: first.tenant.index)
        guard case .hit(let plan) = routes.lookup(tenant: tenant, topic: sample.topicName) else {
            invariantFailed("a completed route query has no cached plan")
        }
        plan.retain()
        if client.asksLeadersForRoutes {
            routes.forget(tenant: tenant, topic: sample.topicName)
            askAgain(about: sample, forLatecomersOf: &state)
        }
        for parked in state.parked {
            parkedBytes -= parked.record.count
            var message = Message(
                record: parked.record.bytes, tenant: parked.tenant, block: parked.record)
            fanOut(&message, plan, parked.origin)
            endWait(of: parked)
        }
        plan.release()
    }

    /// No patch keeps the answer of another node true: it holds only for what was published before
    /// the question left. Whatever came later may have come after a SUBACK that it does not show.
    private func askAgain(about sample: borrowing Message, forLatecomersOf state: inout MatchState)
    {
        guard state.askedCount < state.parked.count else { return }
        guard let next = openQuery(sample) else {
            invariantFailed("no room for a route query to replace a completed one")
        }
        matches[next].parked = Array(state.parked[state.askedCount...])
        state.parked.removeSubrange(state.askedCount...)
    }
}
