import Base
import Inbox
import KV

/// A range of sessions is cut while messages for several of them are on their way: each part gets
/// its receivers, and the publisher waits for all parts.
extension Worker: CommandSplitter {
    package func cut(
        _ command: RawSpan, token: UInt64?, into parts: [KeyBounds]
    ) -> [SplitCommand]? {
        guard let shares = InsertCommand.shares(of: command, in: parts) else { return nil }
        let index = token.map { Int32(truncatingIfNeeded: $0) }
        var whole: InsertTask?
        if let index, case .insert(let task) = operations[pointer: index].pointee { whole = task }
        var commands: [SplitCommand] = []
        for share in shares {
            var cut = SplitCommand(
                part: share.part, key: share.key, command: share.command, token: 0)
            if let whole, let index {
                let task = InsertTask(
                    tracker: whole.tracker, tenant: whole.tenant,
                    receivers: whole.receivers.chosen(share.receivers))
                cut.token = UInt64(
                    commands.isEmpty ? replace(index, task) : add(task))
            }
            commands.append(cut)
        }
        return commands
    }

    private func replace(_ index: Int32, _ task: InsertTask) -> Int32 {
        operations[pointer: index].pointee = .insert(task)
        return index
    }

    private func add(_ task: InsertTask) -> Int32 {
        if let tracker = task.tracker { trackers[pointer: tracker.index].pointee.remaining += 1 }
        return operations.insert(.insert(task))
    }
}
