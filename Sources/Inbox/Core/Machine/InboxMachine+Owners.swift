import Base
import RangeAPI

/// Manages the ownership of client IDs. This state is volatile: only the owner epochs are written
/// to the log.
extension InboxMachine {
    func claim(_ claim: ClaimQuery, _ ticket: QueryTicket, _ output: MachineOutput) {
        guard leaderTerm != nil else { return respond(ticket, .notLeader, output) }
        let record = find(claim.session)
        if record >= 0, claim.bindsPrincipal, !sessions[record].pointee.admits(claim.principal) {
            return respond(ticket, .notAuthorised, output)
        }
        var owner = findOwner(claim.session)
        if owner < 0, record >= 0 { owner = adoptLoggedOwner(record, claim.session) }
        if owner < 0 {
            own(claim, ticket, output)
        } else if owners[owner].pointee.token == claim.connectionToken,
            owners.address(of: owner) == claim.address
        {
            grant(owner, ticket, output)
        } else if claim.bindsPrincipal, !claim.principal.elementsEqual(owners.principal(owner)) {
            respond(ticket, .notAuthorised, output)
        } else if claim.sparesOwner {
            respond(ticket, .repeated, output)
        } else {
            wait(for: owner, claim, ticket, output)
        }
    }

    private func respond(_ ticket: QueryTicket, _ status: InboxStatus, _ output: MachineOutput) {
        output.respond(ticket) { ClaimResponse(status: status).encode(into: &$0) }
    }

    private func findOwner(_ session: SessionName) -> Int32 {
        guard let tenant = tenants.find(session.tenant) else { return -1 }
        let owner = session.clientID.withUnsafeBytes { owners.find(tenant, $0) }
        guard owner >= 0, owners.isLost(owner) else { return owner }
        remove(owner: owner)
        return -1
    }

    /// Restores the owner of an attached session from the replicated state, which a new leader
    /// needs. If that worker no longer has the connection, it releases the client ID immediately.
    private func adoptLoggedOwner(_ record: Int32, _ name: SessionName) -> Int32 {
        let session = sessions[record]
        guard session.pointee.isConnected else { return -1 }
        let connection = connections[pointer: session.pointee.connection].pointee
        if isFenced(connection) { return -1 }
        return addOwner(
            name, principal: [UInt8](session.pointee.bytes.principal), connection.address,
            token: connection.token, epoch: session.pointee.ownerEpoch)
    }

    private func addOwner(
        _ name: SessionName, principal: [UInt8], _ address: WorkerAddress, token: UInt64,
        epoch: UInt64
    ) -> Int32 {
        let tenant = retainTenant(name.tenant)
        return name.clientID.withUnsafeBytes {
            owners.insert(
                tenant: tenant, clientID: $0, principal: principal, address: address, token: token,
                epoch: epoch)
        }
    }

    /// Adds an owner that moves to this range in a split.
    func inherit(
        _ name: SessionName, principal: [UInt8], _ address: WorkerAddress, token: UInt64,
        epoch: UInt64
    ) {
        _ = addOwner(name, principal: principal, address, token: token, epoch: epoch)
    }

    private func remove(owner: Int32) {
        let tenant = owners[owner].pointee.tenant
        owners.remove(owner)
        tenants.release(tenant)
    }

    private func own(_ claim: ClaimQuery, _ ticket: QueryTicket, _ output: MachineOutput) {
        let owner = addOwner(
            claim.session, principal: claim.principal, claim.address, token: claim.connectionToken,
            epoch: nextEpoch())
        grant(owner, ticket, output)
    }

    /// Returns an owner epoch above every epoch of this range and of the ranges that it was split
    /// from, and above the base value of the current term.
    private func nextEpoch() -> UInt64 {
        epochMax = max(epochMax &+ 1, (leaderTerm ?? 0) << 32 &+ 1)
        return epochMax
    }

    /// Responds to a claim with the owner's epoch and the state of any existing record.
    private func grant(_ owner: Int32, _ ticket: QueryTicket, _ output: MachineOutput) {
        var result = ClaimResponse(status: .ok)
        result.ownerEpoch = OwnerEpoch(owners[owner].pointee.epoch)
        let record = sessions.find(
            owners[owner].pointee.tenant, owners.clientID(owner))
        if record >= 0 {
            let session = sessions[record]
            result.hasStoredSession = session.pointee.kind == .stored
            result.hasRecord = result.hasStoredSession || session.pointee.bytes.will != nil
            // The attach then tells the connection to wait for the will.
            if session.pointee.extras?.hasWillInOutbox == true { result.hasRecord = true }
            if isLeavingGroups(record) { result.hasRecord = true }
            result.incarnation = session.pointee.incarnation
            result.expirySeconds = session.pointee.expirySeconds
            result.sentThrough = pushedThrough(record)
            // Until a session can move, its next attach must repeat the prefix of its filters.
            if !version.movesMountPoints, result.hasStoredSession,
                session.pointee.bytes.principal.elementsEqual(owners.principal(owner))
            {
                result.mountPoint = mountPoint(of: record)
            }
        }
        output.respond(ticket) { result.encode(into: &$0) }
    }

    private func wait(
        for owner: Int32, _ claim: ClaimQuery, _ ticket: QueryTicket, _ output: MachineOutput
    ) {
        let displaced = owners.wait(
            for: owner,
            OwnerTable.Waiter(
                ticket: ticket.rawValue, address: claim.address, token: claim.connectionToken,
                principal: claim.principal))
        if let repeated = displaced.repeated { respond(QueryTicket(repeated), .repeated, output) }
        if let pushed = displaced.pushed { respond(QueryTicket(pushed), .superseded, output) }
        evict(owner, .takenOver, output)
    }

    private func evict(
        _ owner: Int32, _ reason: OwnerEvictMessage.Reason, _ output: MachineOutput
    ) {
        let message = OwnerEvictMessage(
            session: SessionName(
                tenant: tenants.name(owners[owner].pointee.tenant),
                clientID: [UInt8](owners.clientID(owner))),
            ownerEpoch: OwnerEpoch(owners[owner].pointee.epoch),
            connectionToken: owners[owner].pointee.token, reason: reason)
        output.sendBuffer.send(.ownerEvict, to: owners.address(of: owner)) {
            message.encode(into: &$0)
        }
    }

    /// Tells the owner of a session to close its connection at an administrator's request, if the
    /// leader knows of an owner.
    func evictOwner(
        of session: SessionName, _ reason: OwnerEvictMessage.Reason, _ output: MachineOutput
    ) {
        guard leaderTerm != nil else { return }
        let owner = knownOwner(session)
        if owner >= 0 { evict(owner, reason, output) }
    }

    /// Evicts a connection that sends credit for a persistent session that was terminated while no
    /// leader could notify it.
    func evictOrphanedOwner(_ credit: CreditMessage, _ output: MachineOutput) {
        let owner = findOwner(credit.session)
        guard owner >= 0, owners[owner].pointee.epoch == credit.ownerEpoch.rawValue else { return }
        evict(owner, .terminated, output)
    }

    /// Returns the owner of a client ID, or -1 if there is none. A new leader restores the owner of
    /// an attached session from the replicated state.
    private func knownOwner(_ session: SessionName) -> Int32 {
        let owner = findOwner(session)
        if owner >= 0 { return owner }
        let record = find(session)
        return record < 0 ? -1 : adoptLoggedOwner(record, session)
    }

    /// Tells the connection that has attached behind a will that it may publish.
    func reportWillsPublished(_ record: Int32, _ output: MachineOutput) {
        guard leaderTerm != nil else { return }
        let owner = findOwner(name(record))
        guard owner >= 0, owners[owner].pointee.epoch == sessions[record].pointee.ownerEpoch
        else { return }
        output.sendBuffer.send(.outboxOutcome, to: owners.address(of: owner)) { writer in
            writer.append(bigEndian: owners[owner].pointee.token)
            OutboxOutcome.willsPublished.encode(into: &writer)
        }
    }

    /// The connection of a record according to the replicated state, if it has one.
    func pushTarget(_ record: Int32) -> EarlyPushes.Target? {
        let session = sessions[record]
        guard session.pointee.isConnected else { return nil }
        let connection = connections[pointer: session.pointee.connection]
        return EarlyPushes.Target(
            address: connection.pointee.address, token: connection.pointee.token,
            ownerEpoch: session.pointee.ownerEpoch)
    }

    /// Responds to a query for the owner of a client ID.
    func showOwner(_ session: SessionName, _ ticket: QueryTicket, _ output: MachineOutput) {
        guard leaderTerm != nil else {
            return output.respond(ticket) { $0.append(status: .notLeader) }
        }
        let owner = knownOwner(session)
        guard owner >= 0 else {
            return output.respond(ticket) { $0.append(status: .noSession) }
        }
        let response = OwnerResponse(
            ownerEpoch: OwnerEpoch(owners[owner].pointee.epoch), address: owners.address(of: owner),
            connectionToken: owners[owner].pointee.token,
            principal: [UInt8](owners.principal(owner)))
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            response.encode(into: &writer)
        }
    }

    func ownerReleased(_ message: OwnerReleasedMessage, _ output: MachineOutput) {
        let owner = findOwner(message.session)
        guard owner >= 0, owners[owner].pointee.epoch == message.ownerEpoch.rawValue else {
            return
        }
        release(owner, output)
    }

    /// Releases a client ID and grants it to the next waiting claimant, if any.
    private func release(_ owner: Int32, _ output: MachineOutput) {
        guard let (waiter, hasMore) = owners.nextWaiter(owner) else {
            return remove(owner: owner)
        }
        owners.replace(
            owner, principal: waiter.principal, address: waiter.address, token: waiter.token,
            epoch: nextEpoch())
        grant(owner, QueryTicket(waiter.ticket), output)
        if hasMore {
            owners[owner].pointee.isEvicted = true
            evict(owner, .takenOver, output)
        }
    }

    /// Registers a connection that an earlier leader made the owner. If several announce the same
    /// client ID, the highest owner epoch wins.
    func ownerAnnounced(_ message: OwnerAnnounceMessage, _ address: WorkerAddress) {
        CoverageMark.ownerAnnounced.reach()
        epochMax = max(epochMax, message.ownerEpoch.rawValue)
        let known = findOwner(message.session)
        if known >= 0 {
            guard message.ownerEpoch.rawValue > owners[known].pointee.epoch else { return }
            return owners.replace(
                known, principal: message.principal, address: address,
                token: message.connectionToken,
                epoch: message.ownerEpoch.rawValue)
        }
        _ = addOwner(
            message.session, principal: message.principal, address, token: message.connectionToken,
            epoch: message.ownerEpoch.rawValue)
    }

    /// Releases all client IDs owned by connections on a node, and cancels that node's waiting
    /// claims.
    func releaseOwners(of node: NodeID, _ output: MachineOutput) {
        for ticket in owners.removeWaiters(where: { $0.address.node == node }) {
            respond(QueryTicket(ticket), .superseded, output)
        }
        for owner in owners.lose(node) { release(owner, output) }
        owners.removeLost(&tenants)
    }
}

extension Session {
    /// Whether the record is not bound to another principal.
    fileprivate func admits(_ principal: [UInt8]) -> Bool {
        kind != .stored && kind != .willOnly || principal.elementsEqual(bytes.principal)
    }
}
