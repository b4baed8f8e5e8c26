import Base
import Dist
import Inbox
import KV

/// Divides a command when its range splits while the command is in flight.
extension PublishRouter: CommandSplitter {
    func cut(
        _ command: RawSpan, of store: StoreKind, token: UInt64?, into parts: [KeyBounds]
    ) -> [SplitCommand]? {
        switch store {
        case .inbox: cutInsert(command, token: token, into: parts)
        case .dist: cutRoutes(command, token: token, into: parts)
        case .retain, .system: nil
        }
    }

    /// Each new range gets a command with its own routes, and the operations that wait for them.
    private func cutRoutes(
        _ command: RawSpan, token: UInt64?, into parts: [KeyBounds]
    ) -> [SplitCommand]? {
        guard let shares = RouteShare.shares(of: command, in: parts), shares.count > 1 else {
            return nil
        }
        CoverageMark.routeCommandSplit.reach()
        let tokens = token.map {
            services.operations.divideRoutes(of: $0, into: shares.map(\.positions))
        }
        return shares.enumerated().map {
            SplitCommand(part: $1.part, key: $1.key, command: $1.command, token: tokens?[$0] ?? 0)
        }
    }

    /// Each new range gets a command with its own receivers, and the publisher waits for all.
    private func cutInsert(
        _ command: RawSpan, token: UInt64?, into parts: [KeyBounds]
    ) -> [SplitCommand]? {
        guard let shares = InsertCommand.shares(of: command, in: parts) else { return nil }
        var whole: InsertTask?
        if let token, case .insert(let task) = services.operations.operation(token) { whole = task }
        var commands: [SplitCommand] = []
        for share in shares {
            var cut = SplitCommand(
                part: share.part, key: share.key, command: share.command, token: 0)
            if let whole, let token {
                let task = InsertTask(
                    tracker: whole.tracker, tenant: whole.tenant,
                    receivers: whole.receivers.chosen(share.receivers))
                task.isShared = whole.isShared
                if commands.isEmpty {
                    task.charge = whole.charge
                    services.operations.replace(token, with: .insert(task))
                    cut.token = token
                } else {
                    if let tracker = task.tracker { trackers.addLegs(1, to: tracker) }
                    cut.token = services.operations.openPart(.insert(task))
                }
            }
            commands.append(cut)
        }
        return commands
    }

    /// A client repeats a failed publish. An outbox would repeat a failed insert behind the inserts
    /// of its later messages.
    func timeout(of token: UInt64) -> CommandTimeout {
        let operation = services.operations.operation(token)
        // A timeout would disconnect a subscriber because others keep its range busy.
        if case .acknowledge = operation { return .never }
        if case .outboxPut = operation { return .shared }
        if case .retain(let task) = operation, task.origin.connection != nil { return .shared }
        if case .delay(_, _, let origin, _) = operation { return origin.commandTimeout }
        guard case .insert(let task) = operation, let tracker = task.tracker else { return .own }
        return trackers[tracker].pointee.origin.commandTimeout
    }
}

extension PublishOrigin {
    fileprivate var commandTimeout: CommandTimeout {
        outboxSource != nil ? .never : connection != nil ? .shared : .own
    }
}
