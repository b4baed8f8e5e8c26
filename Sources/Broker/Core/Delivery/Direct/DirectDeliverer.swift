import Base
import Inbox
import KV
import MQTT
import Policy

/// The subscriber's side of direct delivery; `DirectRouter` draws the whole path.
///
/// It sends a message at once or not at all, and never drops one. It responds to each message once,
/// in the order of arrival on that connection. When it hands one back, it hands back all open ones
/// and withdraws the invitation, so that the frames behind them follow.
///
/// Owned by a `Deliverer`. Bounded by the sessions' `DirectFlights`.
final class DirectDeliverer {
    /// The most that a PUBLISH adds to a record: its header, an alias and subscription identifiers.
    private static var packetOverheadMax: Int { 64 }

    let services: WorkerServices
    private let accessChecker: AccessChecker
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

    init(_ services: WorkerServices, _ accessChecker: AccessChecker) {
        self.services = services
        self.accessChecker = accessChecker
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

    /// Hands back every open message of the connection, oldest first.
    func withdrawInvitation(_ session: SessionHandle, _ cause: HandBackCause) {
        guard let stored = session.pointee.stored, let flights = stored.direct else { return }
        let connection = markedConnection(session)
        while let flight = flights.oldest {
            let mark = DirectMark(
                connection: connection, serial: UInt32(truncatingIfNeeded: nextNumber()),
                packetID: flight.packetID)
            if !flight.isAcknowledged {
                let membership = flights.queues[Int(flight.queue)].membership
                membership?.handedBackCount += 1
                flights.copies[flight.packetID] = .init(serial: mark.serial, membership: membership)
            }
            flights.removeOldest()
            respond(DirectResponse(ticket: flight.ticket, cause: cause, mark: mark), flight.sender)
            CoverageMark.directHandedBack.reach()
        }
        flights.withdrawInvitation()
        services.timers.cancel(exchange(&flights.timer, with: .none))
        removeIfUnused(flights, stored)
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
        guard let frame = try? DirectFrame(body, &reader),
            sender.node == services.address.node
                || Message.isRecord(body.extracting(reader.offset..<reader.end))
        else { return services.metrics[.damagedFrames] &+= 1 }
        body.withUnsafeBytes {
            let record = UnsafeRawBufferPointer(rebasing: $0[reader.offset...])
            var message = Message(record: record, tenant: TenantSlot(0))
            deliver(&message, frame, from: sender)
        }
    }

    func deliver(_ message: inout Message, _ frame: DirectFrame, from sender: WorkerAddress) {
        guard let session = services.find(frame.connection), session.pointee.phase == .live,
            let stored = session.pointee.stored
        else { return respond(DirectResponse(ticket: frame.ticket, cause: .closed), sender) }
        guard let flights = stored.direct, let queue = flights.queue(invitedBy: frame.invitation)
        else { return respond(DirectResponse(ticket: frame.ticket, cause: .uninvited), sender) }
        message.tenant = session.pointee.tenant
        let membership = flights.queues[queue].membership
        let isBusy =
            !hasRoom(stored, session) || membership?.newestPushed ?? stored.cursor < frame.after
        guard !isBusy, accepts(&message, frame, membership, session) else {
            let cause: HandBackCause = isBusy ? .busy : .refused
            withdrawInvitation(session, cause)
            return respond(DirectResponse(ticket: frame.ticket, cause: cause), sender)
        }
        let packetID = session.pointee.openLeased(stored)
        write(&message, packetID, frame, membership, session)
        flights.append(
            DirectFlights.Flight(
                ticket: frame.ticket, after: frame.after, sentAt: services.now, sender: sender,
                packetID: packetID, queue: UInt8(queue)))
        flights.hasSentSinceTimer = true
        let isWindowTight =
            session.pointee.windows.openCount * 4 > Int(session.pointee.windows.receiveMaximum)
        deferred.record(session, isUrgent: !frame.isPatient || isWindowTight, services)
        guard !flights.isListed else { return }
        flights.isListed = true
        busy.append(flights)
        nextDeadline = min(nextDeadline, services.now + limits.deadline)
    }

    /// The last leased packet ID is left to the groups, which pause when they have taken it.
    private func hasRoom(_ stored: StoredState, _ session: SessionHandle) -> Bool {
        session.pointee.windows.hasSendQuota && session.pointee.windows.queue.isEmpty
            && !stored.hasWaiting && !stored.isDownloading && !stored.awaitsReview
            && !session.pointee.isOutputFull && session.pointee.freeLeasedIDs > 1
            && stored.direct?.copies.isEmpty == true
    }

    /// False for a message that its queue would drop, or give to another member.
    private func accepts(
        _ message: inout Message, _ frame: DirectFrame, _ membership: GroupMembership?,
        _ session: SessionHandle
    ) -> Bool {
        guard message.remainingSeconds(services.messageTime) != 0,
            message.appendedSize + Self.packetOverheadMax <= Int(session.pointee.packetSizeMax),
            membership?.takesDirectMessages != false, !accessChecker.isAccessRevoked(session)
        else { return false }
        guard session.pointee.mayNotReadAll else { return true }
        let mark = frame.subscriptionIDs.withUnsafeBufferPointer {
            var identifiers = $0
            return OrderedGroupMark.remove(from: &identifiers)
        }
        guard
            let group = membership
                ?? mark.flatMap({ session.pointee.cold?.share?.membership(mark: $0) })
        else {
            return accessChecker.authorizeDelivery(of: message.topicName, .atLeastOnce, session)
        }
        return services.callUp { $0.mayRead(&message, through: group, session) }
    }

    private func write(
        _ message: inout Message, _ packetID: UInt16, _ frame: DirectFrame,
        _ membership: GroupMembership?, _ session: SessionHandle
    ) {
        let identifiers =
            membership.map { SubscriptionIDs(one: $0.subscriptionID) }
            ?? frame.subscriptionIDs.withUnsafeBufferPointer {
                var identifiers = $0
                _ = OrderedGroupMark.remove(from: &identifiers)
                return SubscriptionIDs(identifiers)
            }
        defer { identifiers.free() }
        owner.beginMessage()
        let delivery = Delivery(
            qos: .atLeastOnce, retain: false, subscriptionIDs: identifiers, packetID: packetID)
        let isWritten = owner.write(&message, delivery, to: session)
        invariant(isWritten, "a direct message was dropped")
    }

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

    private func review(_ flights: DirectFlights, hasRead: Bool, _ session: SessionHandle) {
        while let flight = flights.oldest, flight.isAcknowledged,
            hasRemovedEntries(before: flight, flights, session)
        {
            flights.removeOldest()
            respond(DirectResponse(ticket: flight.ticket), flight.sender)
        }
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
