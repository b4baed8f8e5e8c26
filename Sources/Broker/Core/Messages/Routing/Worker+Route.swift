import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Finds the route plan for a message's topic. The plan comes from the cache, from direct calls to
/// the state machines if all route ranges have their home on this worker, or from one query to each
/// range that may hold matching routes.
extension Worker {
    func route(_ message: inout Message, _ origin: PublishOrigin) {
        if clock.readTime >= routeLease.checkAt, waitsForLease(&message, origin) { return }
        route(&message, origin, by: routing.lookup(message))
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
            if let plan = routing.resolveLocally(message, tenants, host, client) {
                fanOut(&message, plan, origin)
                plan.release()
                return
            }
            guard let id = routing.openQuery(message, tenants, client) else {
                refuseUnrouted(message, origin, .resourceExhausted)
                return
            }
            park(&message, origin, behind: id)
        }
    }

    /// Routes a packet and caches its plan in `run` for the matching packets that follow.
    func routeRun(_ message: inout Message, _ origin: PublishOrigin) {
        if clock.readTime >= routeLease.checkAt { return route(&message, origin) }
        let known = routing.lookup(message)
        if case .hit(let plan) = known { run.remember(plan, at: routing.changes) }
        route(&message, origin, by: known)
    }

    private func park(
        _ message: inout Message, _ origin: PublishOrigin, behind id: QueryID
    ) {
        let record = message.record()
        guard parking.admit(record) else {
            refuseUnrouted(message, origin, .resourceExhausted)
            return
        }
        metrics.parked &+= 1
        var parked = ParkedPublish(record: record, origin: origin, tenant: message.tenant)
        parked.publisherHash = message.publisherHash
        packetOrder.park(message.publisherHash)
        routing.park(parked, behind: id)
        if let reading = input.reading, isRouteBacklogHigh {
            yieldToRoutes(sessions[reading])
        }
    }

    /// Whether half of the capacity for publishes that wait for routes is in use. A publisher that
    /// adds more is paused until the backlog falls. The other half is for publishes that cannot be
    /// paused.
    var isRouteBacklogHigh: Bool {
        routing.hasManyQueries || parking.isHalfFull
    }

    /// Rejects a message that could not be routed and has had no effect. Counts the drop and
    /// notifies the publisher if it is waiting.
    func refuseUnrouted(
        _ message: borrowing Message, _ origin: PublishOrigin, _ reason: DropReason
    ) {
        let tenant = message.tenant
        let topic = message.topicText
        let publisher = message.publisher
        countDrop(reason, kind: .distError, tenant, client: message.publisherHash) {
            record(tenant, [UInt8](publisher)) {
                .dist(.distError(topic: topic, messages: 1, code: reason.name))
            }
        }
        finish(origin, .refused(.implementationSpecificError))
    }

    /// Fails a route query that got no response in time. The parked publishes have had no effect
    /// and are rejected.
    func giveUp(_ id: QueryID) {
        for parked in routing.fail(id) {
            parking.remove(parked)
            let message = Message(
                record: parked.record.bytes, tenant: parked.tenant, block: parked.record)
            refuseUnrouted(message, parked.origin, .storeError)
            endWait(of: parked)
        }
    }

    func unpark(_ id: QueryID) {
        guard let (plan, released) = routing.finish(id, tenants, client, readTime: clock.readTime)
        else { return }
        for parked in released {
            parking.remove(parked)
            var message = Message(
                record: parked.record.bytes, tenant: parked.tenant, block: parked.record)
            if !cancel(message, parked.origin) { fanOut(&message, plan, parked.origin) }
            endWait(of: parked)
        }
        plan.release()
    }

    /// Cleans up after a parked publish has been routed or rejected.
    func endWait(of parked: ParkedPublish) {
        parked.record.release()
        packetOrder.unpark(parked.publisherHash)
        guard departures.hasWaitingForRoutes else { return }
        for task in departures.takeRouted(parked.publisherHash) { depart(task) }
    }

    /// Ends a publish that has waited, if it would now arrive out of order. Returns whether it did.
    func cancel(_ message: borrowing Message, _ origin: PublishOrigin) -> Bool {
        if case .outbox(let task) = origin, origin.isWill, !isOutboxHome(task.publisher) {
            // The next leader may have published the will, and admitted the next connection.
            finish(origin, .refused(.implementationSpecificError))
            return true
        }
        guard departures.isCancelled(origin) || failedBatches.contains(origin) else {
            return false
        }
        refuseUnrouted(message, origin, .storeError)
        return true
    }
}
