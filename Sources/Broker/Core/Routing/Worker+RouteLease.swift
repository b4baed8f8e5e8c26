import Base
import KV
import MQTT
import Policy

/// The publishes that wait for the route lease; see `RouteLease`.
extension Worker {

    /// News of one range's lease.
    func receiveRouteLease(_ body: RawSpan) {
        guard let update = try? LeaseUpdate(body) else { return }
        if update.range == .system, update.until != .zero {
            clock.synchronize(with: update)
        }
        guard update.range.store == .dist else { return }
        if update.until == .zero { routing.clearCache() }
        routeLease.record(update)
        reviewRouteLeases()
    }

    /// A node that lacks a range of routes needs no lease: it asks the leaders for every publish,
    /// until it has all of them again, each with its lease.
    func reviewRouteLeases() {
        let queriesLeaders = routeLease.review(client, node: address.node, readTime: clock.readTime)
        routing.setQueriesLeaders(queriesLeaders, client)
        for parked in routeLease.takeReleased(at: clock.readTime) {
            parking.remove(parked)
            var message = Message(
                record: parked.record.bytes, tenant: parked.tenant, block: parked.record)
            route(&message, parked.origin)
            parked.record.release()
        }
    }

    /// True if the message was kept or refused. QoS 0 goes to those who are known.
    func waitsForLease(_ message: inout Message, _ origin: PublishOrigin) -> Bool {
        if message.qos == .atMostOnce {
            metrics.publishesStale &+= 1
            return false
        }
        let record = message.record()
        guard parking.admit(record) else {
            refuseUnrouted(message, origin, .resourceExhausted)
            return true
        }
        metrics.parked &+= 1
        let parked = ParkedPublish(record: record, origin: origin, tenant: message.tenant)
        routeLease.hold(parked, &timers, now: now)
        return true
    }

    /// Those that have waited long enough are told that nothing was done with their messages.
    func refuseUnleased() {
        for parked in routeLease.takeTimedOut(now: now) {
            parking.remove(parked)
            let message = Message(
                record: parked.record.bytes, tenant: parked.tenant, block: parked.record)
            refuseUnrouted(message, parked.origin, .storeError)
            parked.record.release()
        }
        routeLease.armTimer(&timers)
    }
}
