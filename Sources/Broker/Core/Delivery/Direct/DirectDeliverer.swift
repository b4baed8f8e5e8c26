import Base
import Inbox
import KV
import MQTT
import Policy

/// The subscriber's side of direct delivery; `DirectRouter` draws the whole path.
///
/// It sends a message at once or not at all, and never drops one. It responds to each frame once,
/// in the order of arrival on that connection. When it hands a message back, it hands back all open
/// ones and withdraws the invitation, so that the frames behind them follow.
///
/// Owned by a `Deliverer`. Bounded by the sessions' `DirectFlights`.
final class DirectDeliverer {
    let services: WorkerServices
    private let sendBuffer: SendBuffer
    let limits: DirectLimits
    unowned(unsafe) var owner: Deliverer!

    /// The connections that have flights, or had them in this turn.
    private var busy: [DirectFlights] = []
    private var deferred = DeferredSubscribers()
    /// The responses for this worker's own publishers.
    private var ownResponses: [DirectResponse] = []
    /// Numbers invitations and marks. It starts at random, so that those of an earlier process
    /// match nothing.
    private var lastNumber: UInt64
    /// The time of the last turn that has read sockets. The current poll began after it.
    private(set) var polledAt = Instant.zero
    private(set) var nextDeadline = Instant.distantFuture

    init(_ services: WorkerServices) {
        self.services = services
        sendBuffer = services.sendBuffer
        limits = services.options.direct
        lastNumber = services.hash.hash(services.epoch.rawValue) >> 9
    }

    private func nextNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }

    // MARK: Invitations

    /// Returns 0 unless the connection takes direct messages for its own queue or for this group.
    func invite(_ ref: SessionRef, _ epoch: OwnerEpoch, group: [UInt8]) -> UInt64 {
        guard limits.isEnabled, let session = services.find(ref), session.pointee.phase == .live,
            session.pointee.ownerEpoch == epoch, let stored = session.pointee.stored,
            stored.direct?.copies.isEmpty != false
        else { return 0 }
        let name = SessionName(tenant: [], clientID: group)
        let membership = session.pointee.cold?.share?.membership(group: name)
        guard group.isEmpty || membership?.takesDirectMessages == true else { return 0 }
        let flights = flights(of: stored, session)
        if !flights.isInviting { setTimer(of: flights) }
        return flights.invite(to: membership, number: nextNumber())
    }

    func flights(of stored: StoredState, _ session: SessionHandle) -> DirectFlights {
        if let known = stored.direct { return known }
        let created = DirectFlights(session.ref)
        stored.direct = created
        return created
    }

    private func setTimer(of flights: DirectFlights) {
        flights.hasSentSinceTimer = false
        flights.timer = services.timers.schedule(
            at: services.now + limits.invitationTime, token: flights.session.token,
            kind: TimerKind.invitation.rawValue)
    }

    func invitationTimerFired(_ session: SessionHandle) {
        guard let flights = session.pointee.stored?.direct else { return }
        flights.timer = .none
        flights.hasSentSinceTimer ? setTimer(of: flights) : withdrawInvitation(session, .slow)
    }

    /// Hands back every message of the connection that is not done, oldest first.
    func withdrawInvitation(_ session: SessionHandle, _ cause: HandBackCause) {
        guard let stored = session.pointee.stored, let flights = stored.direct else { return }
        // A client that leaves just after its PUBACK must not get the message again.
        finishFlights(flights, session)
        let connection = markedConnection(session)
        while let first = flights.oldest {
            var response = DirectResponse(
                ticket: first.ticket, cause: cause, doneCount: first.position)
            while let flight = flights.oldest, flight.ticket == first.ticket,
                flight.sender == first.sender
            {
                response.marks.append(handBack(flight, of: flights, connection: connection))
            }
            respond(response, first.sender)
            CoverageMark.directHandedBack.reach()
        }
        flights.withdrawInvitation()
        services.timers.cancel(exchange(&flights.timer, with: .none))
        removeIfUnused(flights, stored)
    }

    /// Removes the oldest flight, and returns the mark for its stored copy.
    private func handBack(
        _ flight: DirectFlights.Flight, of flights: DirectFlights, connection: UInt64
    ) -> DirectMark {
        let mark = DirectMark(
            connection: connection, serial: UInt32(truncatingIfNeeded: nextNumber()),
            packetID: flight.packetID)
        if !flight.isAcknowledged {
            let membership = flights.queues[Int(flight.queue)].membership
            membership?.handedBackCount += 1
            flights.copies[flight.packetID] = .init(serial: mark.serial, membership: membership)
        }
        flights.removeOldest()
        return mark
    }

    func markedConnection(_ session: SessionHandle) -> UInt64 {
        DirectMark.connection(services.address, token: session.token, session.pointee.ownerEpoch)
    }

    func removeIfUnused(_ flights: DirectFlights, _ stored: StoredState) {
        guard flights.isUnused else { return }
        stored.direct = nil
        stored.compact()
    }

    // MARK: Sending

    func receive(_ body: RawSpan, from sender: WorkerAddress) {
        var reader = ByteReader(body)
        guard let frame = try? DirectFrame(body, &reader) else {
            return services.metrics[.damagedFrames] &+= 1
        }
        let bytes = UnsafeRawBufferPointer(rebasing: body.borrowedBytes[reader.offset...])
        let isOwn = sender.node == services.address.node
        if !frame.isBatch, isOwn || Message.isRecord(RawSpan(_unsafeBytes: bytes)) {
            var message = Message(record: bytes, tenant: TenantSlot(0))
            deliver(&message, frame, from: sender)
        } else if frame.isBatch,
            let batch = isOwn ? EncodedPublishBatch(bytes) : EncodedPublishBatch(foreign: bytes),
            batch.qos == .atLeastOnce
        {
            deliver(batch, frame, from: sender)
        } else {
            services.metrics[.damagedFrames] &+= 1
        }
    }

    func deliver(_ message: inout Message, _ frame: DirectFrame, from sender: WorkerAddress) {
        guard var arrival = admit(frame, count: 1, from: sender) else { return }
        message.tenant = arrival.session.pointee.tenant
        send(&message, &arrival)
        finish(arrival)
    }

    func deliver(_ batch: EncodedPublishBatch, _ frame: DirectFrame, from sender: WorkerAddress) {
        guard var arrival = admit(frame, count: batch.count, from: sender) else { return }
        batch.forEach(arrival.session.pointee.tenant) { message in
            if arrival.refusal == nil { send(&message, &arrival) }
        }
        finish(arrival)
    }

    /// A frame with a current invitation, while its messages are being sent.
    private struct Arrival {
        let frame: DirectFrame
        let sender: WorkerAddress
        let count: Int
        let session: SessionHandle
        let stored: StoredState
        let flights: DirectFlights
        let queue: UInt8
        let membership: GroupMembership?
        var sentCount = 0
        /// Why the next message cannot be sent.
        var refusal: HandBackCause?
    }

    /// Hands the frame back unless its invitation is current.
    @inline(__always)
    private func admit(_ frame: DirectFrame, count: Int, from sender: WorkerAddress) -> Arrival? {
        guard let session = services.find(frame.connection), session.pointee.phase == .live,
            let stored = session.pointee.stored
        else {
            respond(DirectResponse(ticket: frame.ticket, cause: .closed), sender)
            return nil
        }
        guard let flights = stored.direct, let queue = flights.queue(invitedBy: frame.invitation)
        else {
            respond(DirectResponse(ticket: frame.ticket, cause: .uninvited), sender)
            return nil
        }
        return Arrival(
            frame: frame, sender: sender, count: count, session: session, stored: stored,
            flights: flights, queue: UInt8(queue), membership: flights.queues[queue].membership)
    }

    @inline(__always)
    private func send(_ message: inout Message, _ arrival: inout Arrival) {
        let session = arrival.session
        guard arrival.sentCount > 0 || !hasOlderMessages(arrival) else {
            return arrival.refusal = .busy
        }
        guard arrival.membership?.takesDirectMessages != false else {
            return arrival.refusal = .refused
        }
        let (identifiers, group) = subscriptions(of: arrival)
        defer { identifiers.free() }
        let delivery = Delivery(qos: .atLeastOnce, retain: false, subscriptionIDs: identifiers)
        let owner: Deliverer = owner
        switch owner.verdict(
            onDirect: &message, delivery, for: session, through: arrival.membership,
            orOrderedGroup: group)
        {
        case .send(let permit):
            let packetID = session.pointee.openLeased(arrival.stored)
            owner.beginMessage()
            owner.write(&message, permit, packetID: packetID)
            recordFlight(packetID, &arrival)
        case .wait: arrival.refusal = .busy
        // Its queue then drops the message, or gives it to another member.
        case .refuse: arrival.refusal = .refused
        }
    }

    /// The identifiers that the client gets, and the `OrderedGroupMark` if the frame has one.
    @inline(__always)
    private func subscriptions(of arrival: Arrival) -> (SubscriptionIDs, group: UInt32?) {
        if let membership = arrival.membership {
            return (SubscriptionIDs(one: membership.subscriptionID), nil)
        }
        return arrival.frame.subscriptionIDs.withUnsafeBufferPointer {
            var identifiers = $0
            let group = OrderedGroupMark.remove(from: &identifiers)
            return (SubscriptionIDs(identifiers), group)
        }
    }

    @inline(__always)
    private func recordFlight(_ packetID: UInt16, _ arrival: inout Arrival) {
        arrival.flights.append(
            DirectFlights.Flight(
                ticket: arrival.frame.ticket, after: arrival.frame.after, sentAt: services.now,
                sender: arrival.sender, packetID: packetID, queue: arrival.queue,
                position: UInt16(arrival.sentCount), isLast: arrival.sentCount + 1 == arrival.count)
        )
        arrival.sentCount += 1
    }

    @inline(__always)
    private func finish(_ arrival: Arrival) {
        let (session, flights) = (arrival.session, arrival.flights)
        if let cause = arrival.refusal {
            // That responds to this frame too if a part of it has been sent.
            withdrawInvitation(session, cause)
            guard arrival.sentCount == 0 else { return }
            return respond(
                DirectResponse(ticket: arrival.frame.ticket, cause: cause), arrival.sender)
        }
        flights.hasSentSinceTimer = true
        let isWindowTight =
            session.pointee.windows.openCount * 4 > Int(session.pointee.windows.receiveMaximum)
        deferred.record(session, isUrgent: !arrival.frame.isPatient || isWindowTight, services)
        guard !flights.isListed else { return }
        flights.isListed = true
        busy.append(flights)
        nextDeadline = min(nextDeadline, services.now + limits.deadline)
    }

    /// Whether the connection must get other messages first.
    @inline(__always)
    private func hasOlderMessages(_ arrival: Arrival) -> Bool {
        let stored = arrival.stored
        return arrival.membership?.newestPushed ?? stored.cursor < arrival.frame.after
            || !arrival.session.pointee.windows.queue.isEmpty || stored.hasWaiting
            || stored.isDownloading || !arrival.flights.copies.isEmpty
    }

    /// Called for each leg that this worker's publishers send to another worker.
    func recordRemoteLeg() { deferred.recordRemoteLeg() }

    // MARK: Responding

    private func respond(_ response: DirectResponse, _ sender: WorkerAddress) {
        if sender == services.address {
            ownResponses.append(response)
        } else if !services.cluster.isLost(sender.node) {
            sendBuffer.send(.directResponse, to: sender) { response.encode(into: &$0) }
        }
    }

    var hasOwnResponses: Bool { !ownResponses.isEmpty }

    /// `handle` may cause further responses.
    func takeOwnResponses(_ handle: (DirectResponse) -> Void) {
        var position = 0
        while position < ownResponses.count {
            handle(ownResponses[position])
            position += 1
        }
        ownResponses.removeAll(keepingCapacity: true)
    }

    /// Whether `endTurn` has work.
    var isActive: Bool { nextDeadline != .distantFuture }

    /// Responds to the messages that are done or overdue. Called at the end of a turn.
    @inline(never)
    func endTurn(hasRead: Bool) {
        deferred.review(services)
        nextDeadline = deferred.deadline
        busy.removeAll { flights in
            services.withSession(flights.session) { review(flights, hasRead: hasRead, $0) }
            flights.isListed = flights.oldest != nil
            return !flights.isListed
        }
        if hasRead { polledAt = services.now }
    }

    /// Removes the oldest flights that are acknowledged, while no older entry can come again.
    private func finishFlights(_ flights: DirectFlights, _ session: SessionHandle) {
        while let flight = flights.oldest, flight.isAcknowledged,
            hasRemovedEntries(before: flight, flights, session)
        {
            flights.removeOldest()
            if flight.isLast { respond(DirectResponse(ticket: flight.ticket), flight.sender) }
        }
    }

    private func review(_ flights: DirectFlights, hasRead: Bool, _ session: SessionHandle) {
        finishFlights(flights, session)
        guard let oldest = flights.oldest else { return }
        let deadline = oldest.sentAt + limits.deadline
        if hasRead, deadline <= polledAt { return withdrawInvitation(session, .slow) }
        nextDeadline = min(nextDeadline, deadline)
        guard let open = flights.oldestUnacknowledged else { return }
        releaseHeldPackets(flights, session)
        guard flights.pace.isSuspect else { return }
        let lateAt = open.sentAt + limits.quickTime
        if services.now < lateAt { nextDeadline = min(nextDeadline, lateAt) }
    }

    /// By default, a client's kernel holds a PUBACK back until TCP has acknowledged the packet
    /// before it. Without output to carry that acknowledgement, it would take 40 ms.
    private func releaseHeldPackets(_ flights: DirectFlights, _ session: SessionHandle) {
        let count = session.pointee.traffic.bytesIn
        guard exchange(&flights.acknowledgedBytes, with: count) != count,
            flights.newest?.sentAt != services.now
        else { return }
        services.port.acknowledgeSegments(session.pointee.connection)
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(busy.count, "connections with direct messages")
        findings.expectNone(ownResponses.count, "responses to direct messages")
    }
}

extension GroupMembership {
    fileprivate var takesDirectMessages: Bool {
        isGranted && options.maximumQoS != .atMostOnce && restriction.level != .revoked
    }
}
