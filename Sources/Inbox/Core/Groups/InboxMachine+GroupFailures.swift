import Base
import RangeAPI

/// Reports the messages that hold a group up, and removes those that have become dead letters.
extension InboxMachine {
    func groupState(_ name: SessionName, _ ticket: QueryTicket, _ output: MachineOutput) {
        let index = find(name)
        let exists = index >= 0 && sessions[index].pointee.kind == .group
        let state = exists ? state(ofGroup: index) : GroupState()
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            state.encode(into: &writer)
        }
    }

    private func state(ofGroup index: Int32) -> GroupState {
        let session = sessions[index]
        let queue = session.pointee.queue
        var state = GroupState()
        state.incarnation = session.pointee.incarnation
        (state.messages, state.bytes) = backlog(index)
        // The queue does not count the entries that members have taken.
        state.messages += queue?.releasedCount ?? 0
        state.consumed = session.pointee.nextSequence - 1 - UInt64(state.messages)
        state.members = UInt32(session.pointee.extras?.group.members.count ?? 0)
        guard let leases = session.pointee.leases else { return state }
        func isQueued(_ sequence: UInt64) -> Bool { queue?.index(of: sequence) != nil }
        state.directRate = leases.directRates.values.reduce(0, &+)
        state.onlineMembers = UInt32(leases.members.count)
        state.leased = UInt32(leases.leasedCount)
        state.failed = Array(
            leases.failures.failed.filter { isQueued($0.sequence) }.prefix(GroupState.failedMax))
        state.blocker = state.failed.first ?? leases.blocker(isQueued: isQueued)
        if let blocker = state.blocker, blocker.trouble == .unacknowledged {
            state.hungMember = leases.holder(of: blocker.sequence)?.clientID ?? []
        }
        return state
    }

    func groupRemove(_ command: GroupRemoveCommand, _ output: MachineOutput) {
        guard version.hasGroupFailures else { return output.result.append(status: .malformed) }
        let index = find(command.group)
        guard index >= 0, sessions[index].pointee.kind == .group,
            sessions[index].pointee.incarnation == command.incarnation
        else { return output.result.append(status: .noSession) }
        var result = BatchResult(statuses: [])
        for sequence in command.sequences {
            guard let at = sessions[index].pointee.queue?.index(of: sequence) else {
                extras(index).group.declared?.missedSequence = sequence
                result.statuses.append(.noSession)
                continue
            }
            endLease(index, sequence)
            sessions[index].pointee.leases?.forgetFailures(of: sequence, isAccepted: false)
            removeEntry(index, at, output)
            result.statuses.append(.ok)
        }
        dispatchGroup(index, output)
        output.result.append(status: .ok)
        result.encode(into: &output.result)
    }
}
