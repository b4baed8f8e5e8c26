import Raft

/// A Raft group for testing the rules of the Raft paper. Tests drive it with script commands and
/// inspect its state.
///
/// Initially all replicas have applied entry 2 of term 1, and there is no leader.
final class PaperGroup {
    let script = ScriptGroup()

    init(_ count: Int = 3, _ options: String = "") {
        let voters = (1...count).map(String.init).joined(separator: ",")
        play("log-level error", "add-nodes \(count) voters=(\(voters)) index=2 \(options)")
    }

    /// Returns a group in which replica 1 is leader and all replicas have its first entry.
    static func led(_ count: Int = 3, _ options: String = "") -> PaperGroup {
        let group = PaperGroup(count, options)
        group.play("campaign 1", "stabilize")
        return group
    }

    /// Runs commands and returns the output of the last one. A command's input follows a `|`.
    @discardableResult
    func play(_ commands: String...) -> String {
        var output = ""
        for command in commands {
            let text = command.split(separator: "|").joined(separator: "\n") + "\n----\n"
            for command in ScriptFile.commands(text) { output = script.play(command) }
        }
        return output
    }

    subscript(_ number: Int) -> RaftNode {
        _read { yield script.replicas[number - 1].node }
        _modify { yield &script.replicas[number - 1].node }
    }

    /// Handles one `Ready` batch and returns it. Its messages are not delivered.
    @discardableResult
    func handle(_ number: Int) -> Ready {
        script.replicas[number - 1].node.handle(script.replicas[number - 1].log)
    }

    func log(_ number: Int) -> [RaftEntry] {
        let log = script.replicas[number - 1].log
        return (try? log.entries(log.firstIndex..<log.lastIndex + 1, weightMax: .max)) ?? []
    }

    /// The terms of the entries after the first two.
    func terms(_ number: Int) -> [UInt64] { log(number).map(\.term) }

    /// The in-flight messages of one kind.
    func sent(_ kind: RaftMessageKind) -> [RaftMessage] {
        script.messages.filter { $0.kind == kind }
    }
}

/// A message between two replicas.
func message(
    _ kind: RaftMessageKind, _ from: UInt64, _ to: UInt64, term: UInt64,
    at last: (term: UInt64, index: UInt64) = (0, 0), entries: [RaftEntry] = [], commit: UInt64 = 0
) -> RaftMessage {
    var message = RaftMessage(
        kind, to: ReplicaID(to), from: ReplicaID(from), term: term, index: last.index,
        logTerm: last.term, entries: entries)
    message.commit = commit
    return message
}

/// Entries with the given terms, starting at `index`.
func entries(_ terms: [UInt64], from index: UInt64) -> [RaftEntry] {
    terms.enumerated().map { RaftEntry(term: $1, index: index + UInt64($0)) }
}

/// A single replica and its persistent log.
final class PaperReplica {
    var node: RaftNode
    let log: MemoryLog

    /// Creates replica 1 of a group. After entry 2 of term 1, its log has entries with the given
    /// terms.
    init(
        _ terms: [UInt64] = [], of count: UInt64 = 3, term: UInt64 = 1, commit: UInt64 = 2,
        _ change: (inout RaftOptions) -> Void = { _ in }
    ) {
        log = MemoryLog()
        log.install(
            RaftSnapshot(
                last: EntryID(term: 1, index: 2),
                configuration: GroupConfiguration(voters: (1...count).map(ReplicaID.init))))
        log.append(entries(terms, from: 3))
        log.save(HardState(term: max(term, terms.last ?? 0), commit: commit))
        var options = RaftOptions(id: ReplicaID(1))
        options.applied = commit
        change(&options)
        node = RaftNode(options, reading: log)
    }

    @discardableResult
    func handle() -> Ready { node.handle(log) }
}

extension RaftNode {
    /// Handles one `Ready` batch: persists it and calls `advance`. Its messages are not delivered.
    mutating func handle(_ log: MemoryLog) -> Ready {
        let ready = ready()
        if let state = ready.hardState { log.save(state) }
        log.append(ready.entries)
        advance()
        return ready
    }
}
