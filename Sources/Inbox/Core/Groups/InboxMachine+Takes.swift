import Base
import RangeAPI

/// Assigns a group's entries to members durably, so that no message with QoS 2 goes to two of them.
///
/// A persistent member gets a taken message by a transfer into its own queue. If it leaves, only
/// that queue knows whether the transfer has happened. From `ClusterVersion.settlesTransfers` on,
/// the group therefore keeps the entry, and leases it to another member with the former one's name.
/// That member's worker repeats the transfer:
///
/// | the former member's session | outcome | the worker |
/// |---|---|---|
/// | has had the message | `duplicate` | acknowledges the entry |
/// | still exists, and has not had it | `stored` | acknowledges the entry |
/// | has ended without it | `noSession` | takes the entry for its own member |
///
/// No outcome can change later, so the steps may be repeated and may run on two workers at once.
/// An ended session keeps the marks of its transfers (`InboxMachine+Marks`), and returns the
/// messages that it has not sent (`InboxMachine+HandOver`).
extension InboxMachine {
    func groupTake(_ command: GroupTakeCommand, _ output: MachineOutput) {
        guard version.settlesTransfers || !command.concernsTransfer else {
            return output.result.append(status: .malformed)
        }
        guard let index = group(command.group, output) else { return }
        guard extras(index).group.hasMember(command.member) else {
            return output.result.append(status: .notAuthorised)
        }
        var result = BatchResult(statuses: [])
        for sequence in command.sequences {
            result.statuses.append(take(index, sequence, command, output))
        }
        // Members that held entries which no longer exist have free credit again.
        if result.statuses.contains(.noSession) { dispatchGroup(index, output) }
        output.result.append(status: .ok)
        result.encode(into: &output.result)
    }

    private func take(
        _ index: Int32, _ sequence: UInt64, _ command: GroupTakeCommand, _ output: MachineOutput
    ) -> InboxStatus {
        let extras = extras(index)
        guard let queue = sessions[index].pointee.queue, let at = queue.index(of: sequence) else {
            endLease(index, sequence)
            return .noSession
        }
        if let earlier = extras.group.take(of: sequence) {
            if earlier.member == command.member {
                // Once the message may have bypassed the member's queue, the take says so for good.
                guard earlier.isTransfer, !command.isTransfer else { return .ok }
            } else {
                guard earlier.isTransfer, earlier.member == command.formerTaker else {
                    return .duplicate
                }
            }
        } else {
            queue.take(at: at)
        }
        extras.group.addTaken(
            .init(sequence: sequence, member: command.member, isTransfer: command.isTransfer))
        beginKey(index, .inFlight, sequence)
        beginValue()
        let transferFlag = command.isTransfer ? GroupRecord.Taken.transferFlag : 0
        value.append(queue.entries[at].flags | transferFlag)
        value.append(command.member)
        put(output)
        return .ok
    }

    /// Handles the entries that a member has taken, when it leaves. Those without a transfer are
    /// dropped: the member may have sent them, so no other member may get them [MQTT-4.8.2-5].
    func endTakes(_ index: Int32, of member: [UInt8], _ output: MachineOutput) {
        var dropped = 0
        for one in extras(index).group.taken.filter({ $0.member == member }) {
            if one.isTransfer {
                sessions[index].pointee.leases?.cancelLease(one.sequence)
                continue
            }
            dropped += 1
            if let at = sessions[index].pointee.queue?.index(of: one.sequence) {
                removeEntry(index, at, output)
            }
        }
        reportDropped(index, .groupEnded, dropped, output)
    }

    /// The member whose transfer of this entry `holder` must settle before it may deliver it.
    func formerTaker(of entry: SessionQueue.Entry, for holder: [UInt8], in index: Int32) -> [UInt8]?
    {
        guard entry.isReleased, let take = extras(index).group.take(of: entry.sequence),
            take.isTransfer, take.member != holder
        else { return nil }
        return take.member
    }

    /// Removes the record of which member has taken an entry.
    func clearTaker(_ index: Int32, _ sequence: UInt64, _ output: MachineOutput) {
        extras(index).group.removeTaken(sequence)
        beginKey(index, .inFlight, sequence)
        delete(output)
    }
}
