import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Finds the clean sessions with the longest queues.
extension ConnectionBacklogs {
    init(
        _ query: Query, of worker: WorkerIndex, _ part: SessionTablePart,
        _ tenants: borrowing TenantRegistry
    ) {
        self.init(worker: worker, cell: query.cell)
        nextCell = part.nextCell
        var found: [(messages: Int, handle: SessionHandle)] = []
        for handle in part.sessions where !handle.pointee.windows.isStored {
            let messages =
                handle.pointee.windows.queue.count + handle.pointee.windows.outbound.inFlight
            guard messages > 0,
                query.clientID.isEmpty
                    || query.clientID.elementsEqual(handle.pointee.names.clientID)
            else { continue }
            found.append((messages, handle))
        }
        isTruncated = found.count > query.limit
        found.sort { $0.messages > $1.messages }
        for (messages, handle) in found.prefix(query.limit) {
            var session = ConnectionBacklogs.Session(
                tenant: tenants[handle.pointee.tenant].pointee.name,
                clientID: String(shortening: handle.pointee.names.clientID))
            session.messages = messages
            session.bytes = Int(handle.pointee.windows.queue.byteCount)
            session.oldestAt = Self.oldestTime(in: handle)
            session.sent = handle.pointee.traffic.messagesOut
            sessions.append(session)
        }
    }

    private static func oldestTime(in handle: SessionHandle) -> UInt64 {
        guard handle.pointee.windows.queue.count > 0 else { return 0 }
        let oldest = handle.pointee.windows.queue[0]
        let preview = MessagePreview(
            record: RawSpan(_unsafeBytes: oldest.record.bytes), qos: oldest.qos.rawValue,
            retain: oldest.retain)
        return preview?.publishedAt ?? 0
    }
}
