import Base
import KV

/// Serves admin API queries from memory.
extension InboxMachine {
    func summary(_ index: Int32) -> SessionSummary {
        let session = sessions[index]
        var summary = SessionSummary()
        summary.clientID = [UInt8](session.pointee.bytes.clientID)
        summary.principal = [UInt8](session.pointee.bytes.principal)
        summary.incarnation = session.pointee.incarnation
        summary.isStored = session.pointee.kind == .stored
        summary.isAttached = session.pointee.connection >= 0
        summary.ownerEpoch = OwnerEpoch(session.pointee.ownerEpoch)
        if session.pointee.connection >= 0 {
            summary.owner = connections[pointer: session.pointee.connection].pointee.address
        }
        summary.expirySeconds = session.pointee.expirySeconds
        summary.expiresAt = WallTime(milliseconds: session.pointee.expiresAt)
        summary.subscriptionCount = session.pointee.subscriptionCount
        summary.limits = session.pointee.limits
        if let queue = session.pointee.queue {
            summary.queuedMessages = queue.messages
            summary.queuedBytes = queue.bytes
            summary.pubrelsOwed = queue.releasedCount
        }
        if let extras = session.pointee.extras {
            summary.hasWill = extras.will != nil
            summary.willDueAt = WallTime(milliseconds: extras.will?.dueAt ?? 0)
            summary.outboxEntries = UInt32(extras.outbox.count)
            summary.inboundPacketIDs = UInt32(extras.openPacketIDs.count)
            summary.openIntents = UInt32(extras.intents.count)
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
            subscriptionPage(index, skip: skip, bytesMax: 160 << 10).encode(into: &writer)
        }
    }

    /// Lists sessions ordered by bucket, and by client ID within a bucket. The cursor is the bucket
    /// at which to continue, followed by the last client ID returned if that bucket is unfinished.
    /// The cursor therefore starts with a routing key for the right range, even if ranges split
    /// between two pages.
    func list(_ list: ListQuery, _ ticket: QueryTicket, _ output: MachineOutput) {
        var response = ListResponse(
            sessions: [], cursor: endBucket.map(InboxKeys.bucketStart) ?? [])
        let end = endBucket.map(Int.init) ?? 65_536
        let limit = max(1, min(Int(list.limit), InboxLimits.listPageMax))
        var bucket =
            list.cursor.count >= 2 ? Int(list.cursor[0]) << 8 | Int(list.cursor[1]) : 0
        var behind = Array(list.cursor.dropFirst(2))
        let tenant = tenants.find(list.tenant)
        var scanned = 0
        while let tenant, bucket < end {
            let found = sessionsOfBucket(bucket, tenant, behind: behind, &scanned)
            response.sessions += found.prefix(limit - response.sessions.count).map {
                summary($0.index)
            }
            if response.sessions.count == limit, let last = response.sessions.last {
                response.cursor = InboxKeys.bucketStart(UInt16(bucket)) + last.clientID
                break
            }
            behind = []
            bucket += 1
            if scanned >= InboxLimits.listScanMax, bucket < end {
                response.cursor = InboxKeys.bucketStart(UInt16(bucket))
                break
            }
        }
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            response.encode(into: &writer)
        }
    }

    /// Returns a tenant's sessions in one bucket whose client IDs sort after `behind`, in order.
    private func sessionsOfBucket(
        _ bucket: Int, _ tenant: UInt32, behind: [UInt8], _ scanned: inout Int
    ) -> [(clientID: [UInt8], index: Int32)] {
        var found: [(clientID: [UInt8], index: Int32)] = []
        sessions.forEach(inBucket: bucket) { index in
            scanned += 1
            let session = sessions[index]
            let kind = session.pointee.kind
            guard session.pointee.tenant == tenant, kind == .stored || kind == .willOnly else {
                return
            }
            let clientID = [UInt8](session.pointee.bytes.clientID)
            if behind.isEmpty || behind.lexicographicallyPrecedes(clientID) {
                found.append((clientID, index))
            }
        }
        return found.sorted { $0.clientID.lexicographicallyPrecedes($1.clientID) }
    }
}
