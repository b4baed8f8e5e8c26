import Raft

/// Handles the `Ready` batches, storage threads and messages of a scripted group.
extension ScriptGroup {
    /// Runs `body` for each replica that a command names. The output is indented if there are
    /// several.
    func each(
        _ command: ScriptCommand, _ what: String,
        _ body: (ScriptReplica) throws(ScriptError) -> Void
    ) throws(ScriptError) {
        for number in command.numbers {
            let replica = try replica(number)
            if command.numbers.count == 1 {
                try body(replica)
            } else {
                write("> \(number) \(what)\n")
                try indented { () throws(ScriptError) in try body(replica) }
            }
        }
    }

    func processReady(_ replica: ScriptReplica) throws(ScriptError) {
        let ready = replica.node.ready()
        write(ScriptText.text(ready))
        let isAsynchronous = replica.node.options.hasAsynchronousStorage
        if !isAsynchronous {
            replica.persist(ready.hardState, ready.entries, ready.snapshot)
            replica.apply(ready.committedEntries)
        }
        for message in ready.messages {
            switch message.to {
            case .appendThread: replica.appendWork.append(message)
            case .applyThread: replica.applyWork.append(message)
            default: messages.append(message)
            }
        }
        if !isAsynchronous { replica.node.advance() }
    }

    func processAppend(_ replica: ScriptReplica) throws(ScriptError) {
        guard !replica.appendWork.isEmpty else { return write("no append work to perform") }
        let message = replica.appendWork.removeFirst()
        try process(message) { () throws(ScriptError) in
            replica.persist(message.work?.hardState, message.entries, message.work?.snapshot)
        }
    }

    func processApply(_ replica: ScriptReplica) throws(ScriptError) {
        guard !replica.applyWork.isEmpty else { return write("no apply work to perform") }
        let message = replica.applyWork.removeFirst()
        try process(message) { () throws(ScriptError) in replica.apply(message.entries) }
    }

    private func process(
        _ message: RaftMessage, _ body: () throws(ScriptError) -> Void
    ) throws(ScriptError) {
        var shown = message
        shown.work?.responses = []
        write("Processing:\n\(ScriptText.text(shown))\n")
        try body()
        write("Responses:\n")
        let responses = message.work?.responses ?? []
        for response in responses { write(ScriptText.text(response) + "\n") }
        messages += responses
    }
}

// MARK: - Delivery

extension ScriptGroup {
    func deliver(_ command: ScriptCommand) throws(ScriptError) {
        var recipients: [(id: ReplicaID, isDropped: Bool)] = []
        var kind: String?
        for argument in command.arguments {
            if argument.values.isEmpty {
                recipients.append((ReplicaID(UInt64(argument.key) ?? 0), false))
            }
            for value in argument.values {
                switch argument.key {
                case "drop": recipients.append((ReplicaID(UInt64(value) ?? 0), true))
                case "type": kind = value
                default: throw ScriptError("unknown argument \(argument.key)")
                }
            }
        }
        var count = 0
        for recipient in recipients {
            count += try deliver(to: recipient.id, isDropped: recipient.isDropped, kind: kind)
        }
        if count == 0 { write("no messages\n") }
    }

    /// Messages within a replica are never lost.
    private func isLocal(_ message: RaftMessage) -> Bool {
        message.from == message.to || message.from.isLocalThread || message.to.isLocalThread
    }

    private func deliver(
        to id: ReplicaID, isDropped: Bool, kind: String?
    ) throws(ScriptError) -> Int {
        let isMeant: (RaftMessage) -> Bool = { [self] message in
            message.to == id && !(isDropped && isLocal(message))
                && (kind == nil || kind == message.kind.description)
        }
        let delivered = messages.filter(isMeant)
        messages.removeAll(where: isMeant)
        for message in delivered {
            write((isDropped ? "dropped: " : "") + ScriptText.text(message) + "\n")
            if isDropped { continue }
            let replica = try replica(Int(id.rawValue))
            let result =
                isLocal(message) ? replica.node.complete(message) : replica.node.receive(message)
            switch result {
            case .taken: break
            case .proposalDropped: write("raft proposal dropped\n")
            case .unknownReplica: write("raft: cannot step as peer not found\n")
            case .refused: write("refused\n")
            }
        }
        return delivered.count
    }

    /// Handles batches, messages and storage work until the group is idle.
    func stabilize(_ command: ScriptCommand) throws(ScriptError) {
        let level = level
        defer { self.level = level }
        if let name = command.value("log-level") { try setLevel(name) }
        let numbers = command.numbers.isEmpty ? Array(1...max(replicas.count, 1)) : command.numbers
        var isDone = false
        while !isDone {
            isDone = true
            for number in numbers where try replica(number).node.hasReady {
                isDone = false
                try section(number, "handling Ready", processReady)
            }
            for number in numbers {
                let id = ReplicaID(UInt64(number))
                guard messages.contains(where: { $0.to == id }) else { continue }
                isDone = false
                try section(number, "receiving messages") { (_) throws(ScriptError) in
                    _ = try self.deliver(to: id, isDropped: false, kind: nil)
                }
            }
            for number in numbers where try !replica(number).appendWork.isEmpty {
                isDone = false
                try storage(number, "processing append thread", processAppend) { $0.appendWork }
            }
            for number in numbers where try !replica(number).applyWork.isEmpty {
                isDone = false
                try storage(number, "processing apply thread", processApply) { $0.applyWork }
            }
        }
    }

    private func section(
        _ number: Int, _ what: String, _ body: (ScriptReplica) throws(ScriptError) -> Void
    ) throws(ScriptError) {
        let replica = try replica(number)
        write("> \(number) \(what)\n")
        try indented { () throws(ScriptError) in try body(replica) }
    }

    private func storage(
        _ number: Int, _ what: String, _ body: (ScriptReplica) throws(ScriptError) -> Void,
        _ work: (ScriptReplica) -> [RaftMessage]
    ) throws(ScriptError) {
        let replica = try replica(number)
        write("> \(number) \(what)\n")
        while !work(replica).isEmpty {
            try indented { () throws(ScriptError) in try body(replica) }
        }
    }
}
