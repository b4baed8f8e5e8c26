import Base
import RangeAPI
import MQTT

/// Attaches connections to sessions and detaches them.
extension InboxMachine {
    func attach(_ command: AttachCommand, _ position: ApplyPosition, _ output: MachineOutput) {
        let role = QueueRole(command.session.clientID)
        let isConnector = position.version.hasConnectors && role.acceptsConnectorAttach
        guard role.isClient || isConnector,
            command.sendWindow == .max || position.version.boundsSentByWindow
        else { return output.result.append(status: .malformed) }
        var index = find(command.session)
        if index >= 0, command.ownerEpoch.rawValue < sessions[index].pointee.ownerEpoch {
            return output.result.append(status: .staleOwner)
        }
        // A sink makes no claim. It names the next epoch, and only the first to do so attaches.
        if isConnector, index >= 0,
            command.ownerEpoch.rawValue == sessions[index].pointee.ownerEpoch
        {
            return output.result.append(status: .staleOwner)
        }
        let isStored = index >= 0 && sessions[index].pointee.kind == .stored
        if command.expirySeconds > 0, !isStored, isQuotaReached(command) {
            return output.result.append(status: .quotaExceeded)
        }
        var result = AttachResult()
        result.isSessionPresent = isStored && !command.cleanStart
        if result.isSessionPresent, mayMove(index, command),
            !move(index, to: command, &result, output)
        {
            return output.result.append(status: .crowded)
        }
        epochMax = max(epochMax, command.ownerEpoch.rawValue)
        if index >= 0 {
            result.hasCancelledWill =
                settleWillAtTakeover(index, command, position, output)
                && position.version.cancelsWillsByUser
            reportDropped(
                index, .qos0Offline, owners.earlyPushes.drop(sessions[index].pointee.ownerEpoch),
                output)
            if isStored, command.cleanStart {
                result.discardedSubscriptions = sessions[index].pointee.subscriptionCount
                // The claim has waited for the old connection to close, but not for its detach.
                let claimed = position.version.boundsSentByWindow ? command.sentThrough : .max
                endSession(index, position, output, pushedThrough: claimed)
            }
            result.hasEarlierWill =
                position.version.holdsPublishesBehindWills
                && sessions[index].pointee.extras?.hasWillInOutbox == true
            result.isLeavingGroups = isLeavingGroups(index)
        }
        result.isStored = command.expirySeconds > 0 || result.isSessionPresent
        if result.isStored || command.will != nil || command.isTracked {
            if index < 0 { index = create(command.session, .residue) }
            take(index, command, result, position, output)
        } else if index >= 0 {
            demoteToResidue(index, command, output)
            index = -1
        }
        if index >= 0 {
            describe(index, &result)
            result.unfinishedReplays = resumeUnfinishedReplays(of: index, output)
        }
        result.respond(into: &output.result)
    }

    private func isQuotaReached(_ command: AttachCommand) -> Bool {
        if command.isNewRefused { return true }
        guard command.tenantSessionsMax > 0, let tenant = tenants.find(command.session.tenant)
        else { return false }
        return tenantCounts[Int(tenant)].stored >= UInt64(command.tenantSessionsMax)
    }

    /// Handles the attach of a transient connection without a will. The existing record becomes a
    /// residue.
    private func demoteToResidue(
        _ index: Int32, _ command: AttachCommand, _ output: MachineOutput
    ) {
        setKind(index, .residue)
        setAttached(index, nil)
        sessions[index].pointee.ownerEpoch = command.ownerEpoch.rawValue
        if hasHadTransfers(index) { schedule(index) }
        putMetaOrRemove(index, output)
    }

    private func take(
        _ index: Int32, _ command: AttachCommand, _ result: AttachResult,
        _ position: ApplyPosition, _ output: MachineOutput
    ) {
        let session = sessions[index]
        if !result.isSessionPresent {
            setKind(index, result.isStored ? .stored : .willOnly)
            sessions.setIncarnation(index, newIncarnation(index, position))
        }
        setPrincipal(command.principal, of: index)
        session.pointee.bytes.setLogin(command.login)
        if command.login.count > SessionBytes.loginBytesMax {
            keepLongPrefix(of: command, index, output)
        }
        session.pointee.ownerEpoch = command.ownerEpoch.rawValue
        session.pointee.expirySeconds = command.expirySeconds
        session.pointee.expiresAt = 0
        session.pointee.limits = command.limits
        session.pointee.queue?.congestionLevel = 0
        if session.pointee.hasDroppedRetained { forgetDroppedRetained(index) }
        setAttached(
            index,
            SessionConnection(
                address: command.address, token: command.connectionToken, epoch: position.epoch,
                sendWindow: command.sendWindow))
        recordSent(index, through: command.sentThrough)
        if let will = command.will { putWill(index, will, output) }
        putMeta(index, output)
        putCounters(index, output)
        // Deadlines that apply only to an offline session are suspended now. Remove the old timer:
        // otherwise many reconnecting clients would leave as many stale timers, and a single apply
        // would have to process them all.
        sessions.unschedule(index)
        schedule(index)
    }

    func changeLimits(_ command: LimitsCommand, _ output: MachineOutput) {
        guard command.sendWindow == 0 || version.boundsSentByWindow else {
            return output.result.append(status: .malformed)
        }
        guard let index = owned(command.session, command.ownerEpoch, output) else { return }
        sessions[index].pointee.limits = command.limits
        if command.sendWindow > 0, sessions[index].pointee.isConnected {
            let connection = connections[pointer: sessions[index].pointee.connection]
            if connection.pointee.sendWindow == .max {
                // The first window bounds only what is pushed from now on.
                recordSent(index, through: sentThrough(index))
                putCounters(index, output)
            }
            connection.pointee.setWindow(command.sendWindow)
            pump(index, output)
        }
        if !command.login.isEmpty { sessions[index].pointee.bytes.setLogin(command.login) }
        putMeta(index, output)
        output.result.append(status: .ok)
    }

    /// Returns an incarnation greater than that of any earlier session with this client ID. This
    /// relies on range time being monotonic.
    func newIncarnation(_ index: Int32, _ position: ApplyPosition) -> UInt64 {
        max(
            sessions[index].pointee.incarnation + 1,
            BodyID.stamp(time, position))
    }

    private func describe(_ index: Int32, _ result: inout AttachResult) {
        let session = sessions[index]
        result.incarnation = session.pointee.incarnation
        result.nextSequence = session.pointee.nextSequence
        result.sentThrough = session.pointee.sentThrough
        result.queuedMessages = session.pointee.queue?.messages ?? 0
        result.queuedBytes = session.pointee.queue?.bytes ?? 0
        let unreleased = session.pointee.extras?.unreleased ?? []
        result.inboundPacketIDs = unreleased.map(\.packetID)
        if unreleased.contains(where: { $0.fingerprint != .unknown }) {
            result.fingerprints = unreleased.map(\.fingerprint)
        }
        // The size of a result is bounded, and the subscriptions have further pages.
        var taken = result.fingerprints.count * MemoryLayout<MessageFingerprint>.size
        if let move = result.move {
            leaveOutSetAside(of: index, from: &result)
            // A message of a group that does not fit is set aside like any other.
            if taken + move.byteCount > InboxLimits.subscriptionPageBytes {
                result.move = MoveResult(awaitsRoutes: move.awaitsRoutes)
            } else {
                taken += move.byteCount
            }
        }
        let page = subscriptionPage(
            index, skip: 0, bytesMax: InboxLimits.subscriptionPageBytes - taken)
        result.subscriptions = page.subscriptions
        result.hasMoreSubscriptions = page.hasMore
        result.hasReplays = session.pointee.extras?.replays.isEmpty == false
    }

    func detach(_ command: DetachCommand, _ position: ApplyPosition, _ output: MachineOutput) {
        guard command.willCause == .unknown || position.version.storesWillContext else {
            return output.result.append(status: .malformed)
        }
        let index = find(command.session)
        if index >= 0, let extras = sessions[index].pointee.extras, extras.awaitsDetach {
            extras.awaitsDetach = false
            pumpOutbox(index, output)
        }
        guard index >= 0, sessions[index].pointee.kind != .residue else {
            return output.result.append(status: .noSession)
        }
        let session = sessions[index]
        guard command.ownerEpoch.rawValue == session.pointee.ownerEpoch,
            session.pointee.isConnected
        else { return output.result.append(status: .staleOwner) }
        if session.pointee.kind == .stored, let seconds = command.expirySeconds {
            session.pointee.expirySeconds = seconds
        }
        session.pointee.bytes.will?.cause = command.willCause
        if command.postponeWillSeconds != 0 {
            postponeWill(index, seconds: command.postponeWillSeconds)
        }
        let (hasEnded, will) = disconnect(
            index, command.reason, sentThrough: command.sentThrough,
            isClosedByStop: command.isClosedByStop, position, output)
        output.result.append(status: .ok)
        output.result.append(hasEnded ? 1 : 0)
        output.result.append(will.rawValue)
    }

    /// Handles the end of a record's connection: settles the will, starts the expiry interval or
    /// ends the session, and stores or removes the record.
    func disconnect(
        _ index: Int32, _ reason: DetachReason, sentThrough: UInt64, isClosedByStop: Bool = false,
        _ position: ApplyPosition, _ output: MachineOutput
    ) -> (hasEnded: Bool, will: WillOutcome) {
        let session = sessions[index]
        let isStored = session.pointee.kind == .stored
        setAttached(index, nil)
        reportDropped(
            index, .qos0Offline, owners.earlyPushes.drop(sessions[index].pointee.ownerEpoch), output
        )
        if isStored { recordSent(index, through: sentThrough) }
        let will = settleWillAtDetach(index, reason, position, output)
        let hasEnded = !isStored || session.pointee.expirySeconds == 0
        if isStored, hasEnded {
            endSession(index, position, output)
        } else if isStored {
            startExpiryInterval(index, isClosedByStop: isClosedByStop)
            pageOut(index)
            putCounters(index, output)
        } else {
            setKind(index, .residue)
        }
        schedule(index)
        trim(index)
        putMetaOrRemove(index, output)
        return (hasEnded, will)
    }

    /// Ends a persistent session: removes its queue and replaces its subscriptions with intents
    /// that remove their routes.
    ///
    /// The record remains as a residue, because the outbox, intents and idempotency keys outlive
    /// the session. The caller must store or remove the record. The will is published unless it is
    /// postponed. `pushedThrough` is that of a claim, if the session ends for one.
    func endSession(
        _ index: Int32, _ position: ApplyPosition, _ output: MachineOutput,
        _ reason: InboxDropReason = .sessionEnded, pushedThrough: UInt64 = .max
    ) {
        let sent = max(sessions[index].pointee.sentThrough, min(sentThrough(index), pushedThrough))
        if sessions[index].pointee.bytes.will?.isPostponed == false {
            publishWill(index, position, output)
        }
        if sessions[index].pointee.extras?.mount != nil { removeMount(index, output) }
        leaveFormerGroups(index, output)
        let handsOver = beginHandOver(index, sentThrough: sent, output)
        removeAllSubscriptions(index, output)
        removeReplays(index, output)
        setUnfinished([], of: index, output)
        let dropped = removeQueue(index, output)
        reportDropped(index, reason, dropped, output)
        removeInboundAndSources(index, output)
        putCounters(index, output)
        setKind(index, .residue)
        setAttached(index, nil)
        sessions[index].pointee.expiresAt = 0
        if hasHadTransfers(index) { schedule(index) }
        if handsOver { continueHandOver(index, output) }
    }

    private func removeInboundAndSources(_ index: Int32, _ output: MachineOutput) {
        guard let extras = sessions[index].pointee.extras else { return }
        for inbound in extras.inbound {
            beginKey(index, .inbound)
            key.append(bigEndian: inbound.packetID)
            delete(output)
        }
        extras.inbound = []
        endSources(index, output)
    }

    func terminate(
        _ command: TerminateCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        let index = find(command.session)
        let kind = index >= 0 ? sessions[index].pointee.kind : .residue
        guard kind == .stored || kind == .willOnly else {
            evictOwner(of: command.session, .terminated, output)
            return output.result.append(status: .noSession)
        }
        terminate(index, publishesWill: command.publishesWill, position, output)
        output.result.append(status: .ok)
    }

    /// Closes the connection of a record that is `stored` or `willOnly`, and ends its session.
    func terminate(
        _ index: Int32, publishesWill: Bool, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        evictOwner(of: name(index), .terminated, output)
        if sessions[index].pointee.bytes.will != nil {
            if publishesWill {
                if leaderTerm != nil, sessions[index].pointee.isConnected {
                    extras(index).awaitsDetach = true
                    extras(index).emittedAt = time.milliseconds
                }
                publishWill(index, position, output)
            } else {
                discardWill(index, output)
            }
        }
        reportDropped(
            index, .qos0Offline, owners.earlyPushes.drop(sessions[index].pointee.ownerEpoch), output
        )
        if sessions[index].pointee.kind == .stored { endSession(index, position, output) }
        setKind(index, .residue)
        setAttached(index, nil)
        if hasHadTransfers(index) { schedule(index) }
        putMetaOrRemove(index, output)
    }
}
