import Base
import Dist
import MQTT
import Policy

/// Sends a group's messages to a member, and keeps them until the member has acknowledged them.
extension GroupHandler {
    /// Delivers a message that its publisher's worker has assigned to a clean member on this
    /// worker. Returns false if the member has gone, may not read the message, or has no room. With
    /// `mayQueue`, the member queues a message that cannot be sent yet.
    func deliverToMember(
        _ message: inout Message, _ token: FilterToken, mayQueue: Bool
    ) -> Bool {
        guard let subscriber = services.filters.subscribers(token).first else { return false }
        let session = services.sessions[subscriber.session]
        guard session.pointee.phase == .live, let share = session.pointee.cold?.share,
            let membership = share.membership(slot: token.slot)
        else { return false }
        let delivery = membership.delivery(message.qos, retain: message.retain)
        // Without room here, the group's inbox keeps a message that a limit would drop.
        guard
            delivery.qos == .atMostOnce
                || services.hasRoom(for: delivery.qos, by: .assigned, session)
                || mayQueue
                    && services.tenants.queuePolicy(session.pointee.tenant).accepts(
                        session, adding: message.record().count)
        else { return false }
        if message.payload.count >= WorkerLimits.sharedPayloadMin, delivery.qos != .atMostOnce,
            waitsInInbox(size: message.payload.count, for: membership, session)
        {
            return false
        }
        let verdict = verdict(on: &message, delivery, by: .assigned, for: membership, session)
        guard verdict.denial == nil else { return false }
        deliverer.beginMessage()
        deliverer.shareFrames(false)
        if delivery.qos == .atMostOnce {
            deliverer.follow(verdict, &message, delivery, session)
            return true
        }
        let record = message.record()
        record.retain()
        let flight = SharedInFlightMessage(
            membership: membership, sequence: 0, qos: delivery.qos, record: record)
        follow(verdict, &message, delivery, flight, share, session)
        if case .wait = verdict {
            services.meterFanOut(message, session)
            deliverer.delayPublisherIfNearlyFull(message, session)
        }
        return true
    }

    /// Carries out the verdict on a QoS 1 or 2 message that the member may read.
    @inline(__always)
    func follow(
        _ verdict: DeliveryVerdict, _ message: inout Message, _ delivery: Delivery,
        _ flight: SharedInFlightMessage, _ share: ShareState, _ session: SessionHandle
    ) {
        switch verdict {
        case .send(let permit): sendShared(&message, permit, flight, share)
        case .wait:
            flight.record.retain()
            services.output.memory.recordEnqueued(flight.record, session.pointee.tenant)
            session.pointee.windows.enqueue(
                QueuedMessage(
                    record: flight.record, qos: delivery.qos, retain: delivery.retain,
                    subscriptionIDs: delivery.subscriptionIDs, flight: share.addWaiting(flight)))
            services.metrics[.queued] &+= 1
        case .refuse(let refusal):
            deliverer.drop(&message, for: refusal, session)
            services.groupAcknowledgements.finish(flight)
        }
    }

    /// Writes a group's message, and keeps it until the member's acknowledgement.
    func sendShared(
        _ message: inout Message, _ permit: DeliveryPermit, _ flight: SharedInFlightMessage,
        _ share: ShareState
    ) {
        let session = permit.session
        // The packet IDs in a persistent session's send window belong to its own inbox.
        if let stored = session.pointee.stored {
            let packetID = session.pointee.openLeased(stored)
            deliverer.write(&message, permit, packetID: packetID)
            share.leased[packetID] = flight
            return share.markFullIfOutOfIDs(session)
        }
        let sequence = session.pointee.windows.outbound.next
        deliverer.send(&message, permit)
        if flight.sequence != 0 {
            share.flights[sequence] = flight
        } else if flight.qos == .atLeastOnce {
            router.keep(
                SharedInFlightBatch(
                    membership: flight.membership, first: sequence, count: 1,
                    block: flight.record, isRecord: true), share, session)
        } else {
            // An assigned QoS 2 message must not go to another member once it has been sent
            // [MQTT-4.8.2-5].
            services.groupAcknowledgements.finish(flight)
        }
    }

    /// Releases the kept messages that the member has acknowledged. `count` is the number of new
    /// acknowledgements.
    func endRuns(_ count: Int, _ share: ShareState, _ session: SessionHandle) {
        share.endRuns(before: session.pointee.windows.outbound.base, acknowledged: count)
        if share.backlog.isAnnounced, !share.backlog.exists(session, now: services.now) {
            router.announce(.backlogEnded, to: share.backlog.takeNotified())
        }
        if session.pointee.flags.contains(.sharesFull) {
            share.refreshIsFull(session, services.tenants.queuePolicy(session.pointee.tenant))
        }
    }

    /// Handles a persistent session's PUBACK for a message leased from a group. Returns false if
    /// the PUBACK is for no such message.
    func finishLeased(_ packetID: UInt16, isRefused: Bool, _ session: SessionHandle) -> Bool {
        guard let share = session.pointee.cold?.share, let stored = session.pointee.stored,
            let flight = share.leased.removeValue(forKey: packetID)
        else { return false }
        session.pointee.finishLeased(packetID, stored)
        share.finishedLeaseCount &+= 1
        session.pointee.windows.recordFinished(1, now: services.now)
        flight.membership.finishedCount += 1
        if flight.sequence != 0 {
            flight.membership.finished.messages += 1
            flight.membership.finished.bytes += flight.record.count
        }
        if session.pointee.flags.contains(.sharesFull) {
            share.refreshIsFull(session, services.tenants.queuePolicy(session.pointee.tenant))
        }
        if isRefused {
            finishRefused(flight, session)
        } else {
            services.groupAcknowledgements.finish(flight)
        }
        return true
    }

    /// Finishes a shared message that the client has acknowledged. Returns whether it was leased.
    @discardableResult
    func finishFlight(
        _ sequence: UInt64, isRefused: Bool = false, _ share: ShareState, _ session: SessionHandle
    ) -> Bool {
        endRuns(1, share, session)
        guard let flight = share.flights.removeValue(forKey: sequence) else { return false }
        flight.membership.finishedCount += 1
        if isRefused {
            finishRefused(flight, session)
        } else {
            services.groupAcknowledgements.finish(flight)
        }
        return true
    }
}
