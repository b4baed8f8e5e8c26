import Base
import RangeAPI
import MQTT

/// Lists and searches the records of a tenant, one bounded page at a time.
///
/// Records are ordered by bucket, and by client ID within a bucket. The cursor is the bucket at
/// which to continue, followed by the last client ID returned if that bucket is unfinished. The
/// cursor therefore starts with a routing key for the right range, even if ranges split between two
/// pages, and the cost of a page does not depend on its position.
extension InboxMachine {
    func search(
        _ list: ListQuery, _ criteria: SessionCriteria, _ ticket: QueryTicket,
        _ output: MachineOutput
    ) {
        var response = SearchResponse(matches: [], cursor: [])
        if criteria.isExactID {
            let index = find(SessionName(tenant: list.tenant, clientID: criteria.clientID))
            var cost = 0
            if index >= 0, meets(index, criteria, &cost) {
                response.matches = [match(index, criteria)]
            }
        } else {
            let cursor = page(list) { index, cost in
                meets(index, criteria, &cost)
            } take: { index in
                let match = match(index, criteria)
                response.matches.append(match)
                return match.subscriptions.reduce(0) { $0 + InboxLimits.listedBytes($1.filter) }
            }
            response.cursor = cursor
        }
        output.respond(ticket, response.respond)
    }

    /// Whether a record meets the criteria. Adds the subscriptions that it examines to `cost`.
    private func meets(_ index: Int32, _ criteria: SessionCriteria, _ cost: inout Int) -> Bool {
        let session = sessions[index]
        guard session.pointee.kind == .stored, !session.pointee.role.isHiddenFromSessions,
            session.pointee.bytes.clientID.starts(with: criteria.clientID),
            criteria.user?.elementsEqual(session.pointee.bytes.principal) != false,
            criteria.isOnline != !session.pointee.isConnected
        else { return false }
        if let node = criteria.node {
            guard case .connected(let connection) = session.pointee.presence,
                connections[pointer: connection].pointee.address.node == node
            else { return false }
        }
        guard let selector = criteria.selector else { return true }
        cost += Int(session.pointee.subscriptionCount)
        var isSelected = false
        session.pointee.bytes.forEachSubscription {
            isSelected = selector.selects($0.filter)
            return !isSelected
        }
        return isSelected || replaySubscriptions(index).contains { selector.selects($0.filter) }
    }

    private func match(_ index: Int32, _ criteria: SessionCriteria) -> SearchResponse.Match {
        var selected: [StoredSubscription] = []
        if criteria.listsSubscriptions, let selector = criteria.selector {
            sessions[index].pointee.bytes.forEachSubscription {
                if selector.selects($0.filter) { selected.append($0) }
                return selected.count < InboxLimits.listPageMax
            }
            if selected.count < InboxLimits.listPageMax {
                selected += replaySubscriptions(index).filter { selector.selects($0.filter) }
            }
        }
        return SearchResponse.Match(summary: summary(index), subscriptions: selected)
    }

    func groups(_ list: ListQuery, _ ticket: QueryTicket, _ output: MachineOutput) {
        var found: [GroupSummary] = []
        let cursor = page(list) { index, _ in
            sessions[index].pointee.kind == .group
        } take: { index in
            found.append(groupSummary(index))
            return 0
        }
        output.respond(ticket, GroupsResponse(groups: found, cursor: cursor).respond)
    }

    private func groupSummary(_ index: Int32) -> GroupSummary {
        let session = sessions[index]
        let online = session.pointee.leases?.members ?? []
        var group = GroupSummary()
        group.name = [UInt8](session.pointee.bytes.clientID.dropFirst())
        group.members = UInt32(session.pointee.extras?.group.members.count ?? 0)
        group.onlineMembers = UInt32(online.count)
        group.leasedMessages = UInt32(clamping: online.reduce(0) { $0 + $1.held.count })
        if let queue = session.pointee.queue {
            // A QoS 2 message that a member has taken is marked as released.
            group.queuedMessages = queue.messages + queue.releasedCount
            group.queuedBytes = queue.bytes
        }
        return group
    }

    /// Calls `take` for the records of one page that `isWanted` accepts, and returns the cursor.
    ///
    /// `isWanted` adds its own work to the cost of the scan, and `take` returns the bytes that it
    /// has added to the page beyond the record's names.
    func page(
        _ list: ListQuery, isWanted: (Int32, _ cost: inout Int) -> Bool, take: (Int32) -> Int
    ) -> [UInt8] {
        let rangeEnd = endBucket.map(InboxKeys.bucketStart) ?? []
        guard let tenant = tenants.find(list.tenant) else { return rangeEnd }
        let limit = max(1, min(Int(list.limit), InboxLimits.listPageMax))
        let first = list.cursor.count >= 2 ? Int(list.cursor[0]) << 8 | Int(list.cursor[1]) : 0
        let behind = list.cursor.dropFirst(2)
        var (next, cost, count, bytes) = (first, 0, 0, 0)
        var found: [Int32] = []
        while let bucket = sessions.firstOccupiedBucket(from: next) {
            let start = InboxKeys.bucketStart(UInt16(bucket))
            if cost >= InboxLimits.listScanMax { return start }
            found.removeAll(keepingCapacity: true)
            sessions.forEach(inBucket: bucket) { index in
                cost += 1
                guard sessions[index].pointee.tenant == tenant,
                    bucket > first || behind.isEmpty
                        || behind.lexicographicallyPrecedes(clientID(index)),
                    isWanted(index, &cost)
                else { return }
                found.append(index)
            }
            found.sort { clientID($0).lexicographicallyPrecedes(clientID($1)) }
            for index in found {
                count += 1
                bytes += take(index) + clientID(index).count
                bytes += sessions[index].pointee.bytes.principal.count
                // A client ID that does not fit in a cursor cannot end a page.
                if count >= limit || bytes >= InboxLimits.listPageBytes,
                    start.count + clientID(index).count <= UInt16.max
                {
                    return start + clientID(index)
                }
            }
            next = bucket + 1
        }
        return rangeEnd
    }

    private func clientID(_ index: Int32) -> UnsafeRawBufferPointer {
        sessions[index].pointee.bytes.clientID
    }
}
