import Base
import RangeAPI

/// Keeps a session's `UnfinishedReplay`s, in one row.
extension InboxMachine {
    func keep(
        _ replays: [UnfinishedReplay], of name: SessionName, _ epoch: OwnerEpoch,
        _ output: MachineOutput
    ) {
        guard version.keepsUnfinishedReplays else {
            return output.result.append(status: .malformed)
        }
        guard let index = owned(name, epoch, output) else { return }
        setUnfinished(replays, of: index, output)
        trim(index)
        output.result.append(status: .ok)
    }

    func setUnfinished(_ replays: [UnfinishedReplay], of index: Int32, _ output: MachineOutput) {
        guard replays != sessions[index].pointee.extras?.unfinishedReplays ?? [] else { return }
        extras(index).unfinishedReplays = replays
        beginKey(index, .unfinishedReplays)
        guard !replays.isEmpty else { return delete(output) }
        beginValue()
        replays.encode(into: &value)
        put(output)
    }

    /// Removes those whose subscriptions have ended, and returns the others.
    func resumeUnfinishedReplays(of index: Int32, _ output: MachineOutput) -> [UnfinishedReplay] {
        guard let all = sessions[index].pointee.extras?.unfinishedReplays else { return [] }
        let wanted = all.filter { sessions[index].pointee.bytes.subscription($0.filter) != nil }
        setUnfinished(wanted, of: index, output)
        return wanted
    }
}
