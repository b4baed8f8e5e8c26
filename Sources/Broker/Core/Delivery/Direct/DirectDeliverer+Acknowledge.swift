import Base
import Inbox
import MQTT
import Policy

/// Takes the PUBACKs of direct messages, and the stored copies of those that were handed back.
extension DirectDeliverer {
    /// Handles a PUBACK with a leased packet ID. Returns false if it is not for a direct message.
    /// The caller must then send what has waited for room.
    func acknowledge(_ packetID: UInt16, _ stored: StoredState, _ session: SessionHandle) -> Bool {
        guard let flights = stored.direct else { return false }
        if let flight = flights.acknowledge(packetID) {
            finish(packetID, flights.queues[Int(flight.queue)].membership, stored, session)
            let isSlow = flights.pace.record(
                sentAt: flight.sentAt, polledAt: polledAt, now: services.now, limits)
            if isSlow { withdrawInvitation(session, .slow) }
            return true
        }
        guard let copy = flights.copies.removeValue(forKey: packetID) else { return false }
        finish(packetID, copy.membership, stored, session)
        removeIfUnused(flights, stored)
        guard let membership = copy.membership else {
            if let sequence = copy.sequence { owner.acknowledgeStored(sequence, .puback, session) }
            return true
        }
        membership.handedBackCount -= 1
        if let sequence = copy.sequence {
            services.groupAcknowledgements.add(membership, sequence, .acknowledged)
        } else if membership.isLeaving {
            services.callUp { $0.leaveWhenSettled(membership) }
        }
        return true
    }

    private func finish(
        _ packetID: UInt16, _ membership: GroupMembership?, _ stored: StoredState,
        _ session: SessionHandle
    ) {
        session.pointee.finishLeased(packetID, stored)
        session.pointee.windows.recordFinished(1, now: services.now)
        // The member's credit follows its rate, in case its messages have to be stored again.
        membership?.finishedCount += 1
        guard session.pointee.flags.contains(.sharesFull) else { return }
        session.pointee.cold?.share?.refreshIsFull(
            session, services.tenants.queuePolicy(session.pointee.tenant))
    }

    // MARK: Older entries

    /// Whether the removal of the connection's entries that precede a message is committed.
    /// Otherwise a crash could deliver one of them again, behind the message. If only held
    /// acknowledgements are missing, they are proposed now.
    func hasRemovedEntries(
        before flight: DirectFlights.Flight, _ flights: DirectFlights, _ session: SessionHandle
    ) -> Bool {
        let (index, after) = (Int(flight.queue), flight.after)
        if after <= flights.queues[index].removedThrough { return true }
        if let membership = flights.queues[index].membership {
            if membership.acknowledgements.contains(where: { $0.sequence <= after }) {
                services.callUp { $0.flushAcknowledgements(of: membership) }
            }
            if membership.held.contains(where: { $0 <= after }) { return false }
            flights.queues[index].removedThrough = after
        } else if let stored = session.pointee.stored {
            reviewRemoval(through: after, &flights.queues[index], stored, session)
        }
        return after <= flights.queues[index].removedThrough
    }

    /// A lane keeps its order, so the first commands are committed once as many have completed.
    private func reviewRemoval(
        through sequence: UInt64, _ queue: inout DirectFlights.Queue, _ stored: StoredState,
        _ session: SessionHandle
    ) {
        if queue.removal == nil {
            guard
                session.pointee.windows.outbound.inFlight == 0
                    || session.pointee.windows.outbound.base > sequence
            else { return }
            if stored.acknowledgements.contains(where: { $0.sequence <= sequence }) {
                stored.marks.insert(.urgent)
                return owner.markAcknowledging(session)
            }
            queue.removal = (sequence, stored.commands.proposed)
        }
        guard let (through, commands) = queue.removal,
            Int32(bitPattern: stored.commands.committed &- commands) >= 0
        else { return }
        queue.removal = nil
        queue.removedThrough = max(queue.removedThrough, through)
        if through < sequence { reviewRemoval(through: sequence, &queue, stored, session) }
    }

    // MARK: Stored copies

    /// Takes a pushed entry of the session's own queue if this connection has got its message
    /// already. Returns whether it did.
    @inline(never)
    func takeCopy(
        _ mark: DirectMark, _ entry: PushedEntry, _ stored: StoredState, _ session: SessionHandle
    ) -> Bool {
        guard mark.connection == markedConnection(session) else { return false }
        if mark.isLost { return closeLost(session) }
        stored.depthEstimate.add(entry.record.count)
        if bind(mark, to: entry.sequence, session) {
            stored.openSizes.insert(entry.sequence, size: entry.record.count)
        } else {
            owner.finishStored(entry.sequence, size: entry.record.count, mayWait: true, session)
        }
        return true
    }

    /// The same for the lease of a group.
    @inline(never)
    func takeCopy(
        _ mark: DirectMark, lease sequence: UInt64, _ membership: GroupMembership,
        _ session: SessionHandle
    ) -> Bool {
        guard mark.connection == markedConnection(session) else { return false }
        if mark.isLost { return closeLost(session) }
        if membership.held.insert(sequence).inserted, !bind(mark, to: sequence, session) {
            services.groupAcknowledgements.add(membership, sequence, .acknowledged)
        }
        return true
    }

    /// This node has been declared dead, and has not learnt it yet. The connection may have got the
    /// message or not, so only a later one can be sent the entry. Returns true.
    private func closeLost(_ session: SessionHandle) -> Bool {
        services.disconnect(
            session, .serverShuttingDown, .disconnect(.byServer),
            because: EventCause("the cluster has declared this node dead"))
        return true
    }

    /// Lets the PUBACK of a message remove its entry. Returns false if that PUBACK has come.
    private func bind(_ mark: DirectMark, to sequence: UInt64, _ session: SessionHandle) -> Bool {
        guard let flights = session.pointee.stored?.direct,
            flights.copies[mark.packetID]?.serial == mark.serial
        else { return false }
        flights.copies[mark.packetID]?.sequence = sequence
        CoverageMark.directCopyBound.reach()
        return true
    }

    /// Takes the packet ID with which an earlier connection got a message [MQTT-4.4.0-1], if it is
    /// free. The PUBACK for that ID then removes the entry with this sequence.
    @inline(never)
    func reuseID(
        of mark: DirectMark, for sequence: UInt64, _ stored: StoredState, _ session: SessionHandle
    ) -> UInt16? {
        CoverageMark.directCopyResent.reach()
        guard !mark.isLost, stored.direct?.oldest == nil, session.pointee.freeLeasedIDs > 1,
            session.pointee.openLeased(mark.packetID, stored)
        else { return nil }
        // No mark has this serial.
        flights(of: stored, session).copies[mark.packetID] = .init(
            serial: .max, membership: nil, sequence: sequence)
        return mark.packetID
    }
}
