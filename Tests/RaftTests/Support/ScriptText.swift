import Raft

/// Formats states, entries and messages for the transcripts of scripts.
enum ScriptText {
    static func text(_ ready: Ready) -> String {
        var text = ""
        if let soft = ready.softState {
            text += "Lead:\(soft.leader.rawValue) State:\(soft.role)\n"
        }
        if let hard = ready.hardState { text += "HardState \(self.text(hard))\n" }
        if !ready.readStates.isEmpty {
            let states = ready.readStates.map { "{\($0.index) \($0.context)}" }
            text += "ReadStates [\(states.joined(separator: " "))]\n"
        }
        if !ready.entries.isEmpty { text += "Entries:\n" + lines(ready.entries) }
        if let snapshot = ready.snapshot { text += "Snapshot \(self.text(snapshot))\n" }
        if !ready.committedEntries.isEmpty {
            text += "CommittedEntries:\n" + lines(ready.committedEntries)
        }
        if !ready.messages.isEmpty {
            text += "Messages:\n" + ready.messages.map { self.text($0) + "\n" }.joined()
        }
        return text.isEmpty ? "<empty Ready>" : "Ready MustSync=\(ready.mustSync):\n" + text
    }

    private static func text(_ state: HardState) -> String {
        let vote = state.vote == .none ? "" : " Vote:\(state.vote.rawValue)"
        return "Term:\(state.term)\(vote) Commit:\(state.commit)"
    }

    static func text(_ snapshot: RaftSnapshot) -> String {
        func list(_ set: ReplicaSet) -> String {
            "[" + set.ids.map { String($0.rawValue) }.joined(separator: " ") + "]"
        }
        let configuration = snapshot.configuration
        return "Index:\(snapshot.last.index) Term:\(snapshot.last.term) ConfState:"
            + "Voters:\(list(configuration.voters.incoming)) "
            + "VotersOutgoing:\(list(configuration.voters.outgoing)) "
            + "Learners:\(list(configuration.learners)) "
            + "LearnersNext:\(list(configuration.learnersNext)) "
            + "AutoLeave:\(configuration.leavesAutomatically)"
    }

    static func lines(_ entries: [RaftEntry]) -> String {
        entries.map { text($0) + "\n" }.joined()
    }

    static func text(_ entry: RaftEntry) -> String {
        let content: String
        switch entry.kind {
        case .command:
            content = quoted(entry.payload)
        case .singleChange, .configurationChange:
            content = ConfigurationChange(payload: entry.payload).map { changes($0.changes) } ?? "?"
        }
        let id = "\(entry.term)/\(entry.index) \(entry.kind)"
        return content.isEmpty ? id : "\(id) \(content)"
    }

    static func quoted(_ bytes: [UInt8]) -> String {
        "\""
            + bytes.map { byte in
                switch byte {
                case UInt8(ascii: "\""): "\\\""
                case UInt8(ascii: "\\"): "\\\\"
                case 32..<127: String(UnicodeScalar(byte))
                default: "\\x" + (byte < 16 ? "0" : "") + String(byte, radix: 16)
                }
            }.joined() + "\""
    }

    static func text(_ message: RaftMessage, indent: String = "") -> String {
        let work = message.work
        let hard = work?.hardState
        var text = "\(indent)\(position(message.from))->\(position(message.to)) \(message.kind) "
        text += "Term:\(hard?.term ?? message.term) Log:\(message.logTerm)/\(message.index)"
        if message.isRejected { text += " Rejected (Hint: \(message.hint))" }
        let commit = hard?.commit ?? message.commit
        if commit != 0 { text += " Commit:\(commit)" }
        if let vote = hard?.vote, vote != .none { text += " Vote:\(vote.rawValue)" }
        if message.entries.count == 1 {
            text += " Entries:[\(self.text(message.entries[0]))]"
        } else if !message.entries.isEmpty {
            let entries = message.entries.map { "\n\(indent)  \(self.text($0))" }
            text += " Entries:[\(entries.joined())\n\(indent)]"
        }
        if let snapshot = message.snapshot {
            text += "\n\(indent)  Snapshot: \(self.text(snapshot))"
        }
        if let work, !work.responses.isEmpty {
            let responses = work.responses.map { "\n" + self.text($0, indent: indent + "  ") }
            text += " Responses:[\(responses.joined())\n\(indent)]"
        }
        return text
    }

    private static func position(_ id: ReplicaID) -> String {
        switch id {
        case .none: "None"
        case .appendThread: "AppendThread"
        case .applyThread: "ApplyThread"
        default: "\(id)"
        }
    }
}

/// Replica changes in script notation: `v1 l2 r3 u4`.
extension ScriptText {
    static func changes(_ text: String) throws(ScriptError) -> [ReplicaChange] {
        var changes: [ReplicaChange] = []
        for word in text.split(whereSeparator: { $0 == " " || $0 == "\n" }) {
            guard word.count >= 2, let number = UInt64(word.dropFirst()) else {
                throw ScriptError("unknown token \(word)")
            }
            let kind: ReplicaChange.Kind
            switch word.first {
            case "v": kind = .addVoter
            case "l": kind = .addLearner
            case "r": kind = .remove
            case "u": kind = .update
            default: throw ScriptError("unknown input: \(word)")
            }
            changes.append(ReplicaChange(kind, ReplicaID(number)))
        }
        return changes
    }

    static func changes(_ changes: [ReplicaChange]) -> String {
        changes.map { change in
            let letter =
                switch change.kind {
                case .addVoter: "v"
                case .addLearner: "l"
                case .remove: "r"
                case .update: "u"
                }
            return letter + String(change.replica.rawValue)
        }.joined(separator: " ")
    }
}

/// An error that is written to the transcript.
struct ScriptError: Error {
    let text: String
    init(_ text: String) { self.text = text }
}
