import Base
import RangeAPI

/// Keeps a session's `UnfinishedReplay`s, in one row.
extension InboxMachine {
    func keep(
        _ replays: [UnfinishedReplay], of name: SessionName, _ epoch: OwnerEpoch,
        _ output: MachineOutput
    ) {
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

    /// A worker completes the intent of a SUBSCRIBE only when its replay has ended or is stored. So
    /// the intents that a lost node leaves open stand for replays that may be missing.
    func keepReplays(of lost: [SessionExtras.Intent], _ index: Int32, _ output: MachineOutput) {
        let session = sessions[index]
        guard version.keepsReplaysOfLostNodes, session.pointee.kind == .stored,
            session.pointee.role.isClient
        else { return }
        var replays = extras(index).unfinishedReplays
        var room = replays.reduce(UnfinishedReplay.bytesMax) { $0 - $1.byteCount }
        for intent in lost
        where intent.isAddition && intent.incarnation == session.pointee.incarnation {
            let replay = UnfinishedReplay(startOf: intent.subscription)
            guard replay.byteCount <= room, !replays.contains(where: { $0.filter == replay.filter })
            else { continue }
            room -= replay.byteCount
            replays.append(replay)
        }
        setUnfinished(replays, of: index, output)
    }

    /// Removes those whose subscriptions have ended, and returns the others.
    func resumeUnfinishedReplays(of index: Int32, _ output: MachineOutput) -> [UnfinishedReplay] {
        // A fence is applied in slices, and may not have reached this record yet.
        for fence in fences where version.keepsReplaysOfLostNodes {
            _ = takeOverIntents(index, of: fence.node, through: fence.epoch, output)
        }
        guard let all = sessions[index].pointee.extras?.unfinishedReplays else { return [] }
        let wanted = all.filter { sessions[index].pointee.bytes.subscription($0.filter) != nil }
        setUnfinished(wanted, of: index, output)
        return wanted
    }
}
