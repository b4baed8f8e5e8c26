import Base
import RangeAPI

/// The leader's part in direct delivery. It names the connections of a queue that has pushed every
/// entry, and leases the stored copy of a direct message to the member that got the original.
extension InboxMachine {
    func shortcut(_ query: ShortcutQuery, _ ticket: QueryTicket, _ output: MachineOutput) {
        var response = ShortcutResponse()
        // A client of a dead node may be back while its inserts are still in the log. Its next
        // message must be stored behind them.
        guard !output.awaitsFence else { return output.respond(ticket, response.respond) }
        let index = find(query.queue)
        if index >= 0, sessions[index].pointee.kind == .group {
            sessions[index].pointee.leases?.directRates[query.asker] =
                query.rate > 0 ? query.rate : nil
            response.connections = members(ofPushed: index)
        } else if index >= 0, sessions[index].pointee.incarnation == query.incarnation {
            response.connections = connection(ofPushed: index).map { [$0] } ?? []
        }
        output.respond(ticket, response.respond)
    }

    private func connection(ofPushed index: Int32) -> ShortcutResponse.Connection? {
        guard let pusher = pusher(of: index), pusher.pointee.push == .ready else { return nil }
        unpackQueue(index)
        let queue = sessions[index].pointee.queue
        let newest = queue?.entries.dropFirst(queue?.head ?? 0).last { !$0.isRemoved }?.sequence
        guard queue?.paged == nil, newest ?? 0 < pusher.pointee.nextSequence else { return nil }
        return ShortcutResponse.Connection(
            address: pusher.pointee.address, token: pusher.pointee.token,
            ownerEpoch: OwnerEpoch(sessions[index].pointee.ownerEpoch), after: newest ?? 0)
    }

    private func members(ofPushed index: Int32) -> [ShortcutResponse.Connection] {
        let queue = sessions[index].pointee.queue
        guard let leases = sessions[index].pointee.leases, !leases.isReading, queue?.paged == nil,
            sessions[index].pointee.declaration == nil,
            leases.members.count <= ShortcutResponse.connectionsMax
        else { return [] }
        // A backlog shows in the newest entry.
        let entries = queue?.entries.dropFirst(queue?.head ?? 0).reversed()
        guard entries?.allSatisfy({ $0.isRemoved || leases.isLeased($0.sequence) }) != false else {
            return []
        }
        return leases.members.map {
            ShortcutResponse.Connection(
                address: $0.address, token: $0.token, ownerEpoch: $0.ownerEpoch,
                after: $0.held.max() ?? 0)
        }
    }

    /// Any other member would get the message a second time.
    @inline(never)
    func claimIfMarked(_ sequence: UInt64, _ identifiers: UnsafeRawBufferPointer, in index: Int32) {
        guard let leases = sessions[index].pointee.leases,
            let mark = DirectMark(identifierBytes: identifiers),
            let member = leases.members.first(where: {
                DirectMark.connection($0.address, token: $0.token, $0.ownerEpoch) == mark.connection
            })
        else { return }
        leases.claim([sequence], for: member.name)
    }
}
