import Raft

/// Runs the quorum commands of a script, `committed` and `vote`, for one voter set (`cfg`) or a
/// joint quorum of two (`cfgj`). Indexes and votes are listed in the order in which the voters are
/// named. `_` means no response.
struct QuorumScript {
    private var incoming: [ReplicaID] = []
    private var outgoing: [ReplicaID] = []
    private var isJoint = false
    private var responses: [String] = []

    static func play(_ command: ScriptCommand) -> String {
        var script = QuorumScript()
        for argument in command.arguments {
            let ids = argument.values.compactMap { UInt64($0) }.map(ReplicaID.init)
            switch argument.key {
            case "cfg": script.incoming = ids
            case "cfgj":
                script.outgoing = ids
                script.isJoint = !argument.values.isEmpty
            case "idx", "votes": script.responses = argument.values
            default: return "unknown arg \(argument.key)"
            }
        }
        return script.run(command.name)
    }

    private func run(_ name: String) -> String {
        let quorum = JointQuorum(
            incoming: ReplicaSet(incoming), outgoing: ReplicaSet(outgoing))
        let voters = quorum.all
        if voters.count != responses.count {
            return "error: mismatched input (explicit or _) for voters "
                + "map[\(voters.ids.map { "\($0.rawValue):{}" }.joined(separator: " "))]: "
                + "[\(responses.map { Self.number($0) }.joined(separator: " "))]"
        }
        var named: [ReplicaID] = []
        for id in incoming + outgoing where !named.contains(id) { named.append(id) }
        let response: (ReplicaID) -> String? = { id in
            named.firstIndex(of: id).map { responses[$0] }.flatMap { $0 == "_" ? nil : $0 }
        }
        return name == "vote" ? vote(quorum, response) : committed(quorum, response)
    }

    private static func number(_ response: String) -> String {
        switch response {
        case "_": "0"
        case "n": "1"
        case "y": "2"
        default: response
        }
    }

    private func vote(_ quorum: JointQuorum, _ response: (ReplicaID) -> String?) -> String {
        let votes: (ReplicaID) -> Bool? = { response($0).map { $0 == "y" } }
        let result = quorum.result(votes)
        let mirrored = JointQuorum(incoming: quorum.outgoing, outgoing: quorum.incoming)
        var text = ""
        if mirrored.result(votes) != result { text += "\(mirrored.result(votes)) <-- mirrored\n" }
        switch result {
        case .won: text += "VoteWon"
        case .lost: text += "VoteLost"
        case .pending: text += "VotePending"
        }
        return text
    }

    private func committed(_ quorum: JointQuorum, _ response: (ReplicaID) -> String?) -> String {
        let reached: (ReplicaID) -> UInt64? = { response($0).flatMap { UInt64($0) } }
        let index = quorum.quorumIndex(reached)
        var text = chart(quorum.all, reached)
        let others = [
            JointQuorum(incoming: quorum.outgoing, outgoing: quorum.incoming),
            isJoint ? quorum : JointQuorum(incoming: quorum.incoming, outgoing: quorum.incoming),
        ]
        for other in others where other.quorumIndex(reached) != index {
            text += "\(other.quorumIndex(reached)) <-- via \(other)\n"
        }
        return text + (index == .max ? "∞" : "\(index)")
    }

    /// Draws one bar per voter. A longer bar means a higher index.
    private func chart(_ voters: ReplicaSet, _ reached: (ReplicaID) -> UInt64?) -> String {
        if voters.isEmpty { return "<empty majority quorum>" }
        let count = voters.count
        let sorted = voters.ids.map { reached($0) ?? 0 }.sorted()
        var text = String(repeating: " ", count: count) + "    idx\n"
        for id in voters.ids {
            let index = reached(id) ?? 0
            let length = sorted.firstIndex(of: index) ?? 0
            let bar = String(repeating: "x", count: length) + ">"
            let shown = reached(id) == nil ? "?" : bar
            let number = String(index)
            text += shown + String(repeating: " ", count: count + 1 - shown.count) + " "
            text += String(repeating: " ", count: max(0, 5 - number.count)) + number
            text += "    (id=\(id.rawValue))\n"
        }
        return text
    }
}
