import Base
import RangeAPI
import MQTT

/// Finds the longest queues. One query examines about `InboxLimits.listScanMax` records, reads
/// nothing from storage, and leaves packed queues packed.
extension InboxMachine {
    func backlogs(_ query: BacklogQuery, _ ticket: QueryTicket, _ output: MachineOutput) {
        var found: [(index: Int32, messages: UInt32)] = []
        var page = BacklogPage(nextBucket: endBucket)
        let tenant = tenants.find(query.tenant)
        if tenant != nil || query.tenant.isEmpty {
            page.nextBucket = scanRecords(query) { index in
                let session = sessions[index]
                let kind = session.pointee.kind
                guard query.tenant.isEmpty || session.pointee.tenant == tenant,
                    (kind == .group) == query.isOfGroups
                else { return }
                let left = session.pointee.extras?.handOver?.backlog.messages ?? 0
                // No subscriber is behind with what is set aside.
                let setAside = session.pointee.extras == nil ? 0 : setAsideBacklog(index).messages
                let queued = backlog(index).messages - setAside
                let messages = UInt32(clamping: UInt64(queued) + UInt64(left))
                if query.isOfGroups || messages > 0 && session.pointee.role.isClient {
                    found.append((index, messages))
                }
            }
        }
        found.sort { isListed($0, before: $1) }
        var bytes = 0
        for (index, messages) in found.prefix(min(Int(query.limit), InboxLimits.listPageMax)) {
            guard bytes < InboxLimits.listPageBytes else { break }
            let name = SessionName(
                tenant: tenants.name(sessions[index].pointee.tenant),
                clientID: [UInt8](sessions[index].pointee.bytes.clientID))
            page.entries.append(BacklogPage.Entry(name: name, messages: messages))
            bytes += name.clientID.count
        }
        page.isTruncated = page.entries.count < found.count
        output.respond(ticket, page.respond)
    }

    /// Ties go by client ID, so that repeated queries list the same queues.
    private func isListed(
        _ left: (index: Int32, messages: UInt32), before right: (index: Int32, messages: UInt32)
    ) -> Bool {
        guard left.messages == right.messages else { return left.messages > right.messages }
        return sessions[left.index].pointee.bytes.clientID.lexicographicallyPrecedes(
            sessions[right.index].pointee.bytes.clientID)
    }

    /// Visits the records of whole buckets, and returns the bucket at which to continue.
    private func scanRecords(_ query: BacklogQuery, _ visit: (Int32) -> Void) -> UInt16? {
        if query.isOfGroups, groupRecords.count <= InboxLimits.listScanMax {
            for index in groupRecords where sessions[index].pointee.bucket >= query.firstBucket {
                visit(index)
            }
            return endBucket
        }
        var next = Int(query.firstBucket)
        var cost = 0
        while let bucket = sessions.firstOccupiedBucket(from: next) {
            if cost >= InboxLimits.listScanMax { return UInt16(bucket) }
            sessions.forEach(inBucket: bucket) { index in
                cost += 1
                visit(index)
            }
            next = bucket + 1
        }
        return endBucket
    }
}
