import Base
import RangeAPI

/// Serves admin API queries from memory.
extension InboxMachine {
    func summary(_ index: Int32) -> SessionSummary {
        let session = sessions[index]
        var summary = SessionSummary()
        summary.clientID = [UInt8](session.pointee.bytes.clientID)
        summary.principal = [UInt8](session.pointee.bytes.principal)
        summary.mountPoint = mountPoint(of: index) ?? []
        summary.incarnation = session.pointee.incarnation
        summary.isStored = session.pointee.kind == .stored
        summary.isAttached = session.pointee.isConnected
        summary.ownerEpoch = OwnerEpoch(session.pointee.ownerEpoch)
        if session.pointee.isConnected {
            summary.owner = connections[pointer: session.pointee.connection].pointee.address
        }
        summary.expirySeconds = session.pointee.expirySeconds
        summary.expiresAt = WallTime(milliseconds: session.pointee.expiryDeadline ?? 0)
        summary.offlineSince = WallTime(milliseconds: session.pointee.offlineSince ?? 0)
        summary.subscriptionCount =
            session.pointee.subscriptionCount + UInt32(replaySubscriptions(index).count)
        summary.limits = session.pointee.limits
        (summary.queuedMessages, summary.queuedBytes) = backlog(index)
        summary.pubrelsOwed = session.pointee.queue?.releasedCount ?? 0
        if let will = session.pointee.bytes.will {
            summary.hasWill = true
            summary.willDueAt = WallTime(milliseconds: will.dueAt)
        }
        if let extras = session.pointee.extras {
            summary.outboxEntries = UInt32(extras.outbox.count)
            summary.inboundPacketIDs = UInt32(extras.unreleased.count)
            summary.openIntents = UInt32(extras.intents.count)
            summary.handOver = extras.handOver?.backlog ?? HandOverBacklog()
            summary.isLeavingGroups = isLeavingGroups(index)
            summary.isMoving = isMoving(index)
            (summary.setAsideMessages, summary.setAsideBytes) = setAsideBacklog(index)
        }
        return summary
    }

    func show(_ session: SessionName, _ ticket: QueryTicket, _ output: MachineOutput) {
        let index = find(session)
        output.respond(ticket) { writer in
            writer.append(status: index < 0 ? .noSession : .ok)
            if index >= 0 { summary(index).encode(into: &writer) }
        }
    }

    func subscriptions(
        _ session: SessionName, skip: Int, _ ticket: QueryTicket, _ output: MachineOutput
    ) {
        let index = find(session)
        output.respond(ticket) { writer in
            writer.append(status: index < 0 ? .noSession : .ok)
            guard index >= 0 else { return }
            // A filter can have 65,535 bytes. This page size fits two filters of that length.
            let bytesMax = 160 << 10
            var page = subscriptionPage(index, skip: skip, bytesMax: bytesMax)
            addReplays(of: index, to: &page, skip: skip, bytesMax: bytesMax)
            page.encode(into: &writer)
        }
    }
}
