import Raft

/// One replica of a scripted group, with its disk, its state machine and its storage threads.
final class ScriptReplica {
    let log: MemoryLog
    var node: RaftNode
    /// Work queued for the storage threads.
    var appendWork: [RaftMessage] = []
    var applyWork: [RaftMessage] = []
    /// The state machine's state after each entry. The state is the concatenation of all payloads.
    var history: [RaftSnapshot]

    init(_ options: RaftOptions, from snapshot: RaftSnapshot, lines: LineSink) {
        log = MemoryLog()
        if snapshot.last.index > 0 { log.install(snapshot) }
        history = [snapshot]
        node = RaftNode(options, reading: log, lines: lines)
    }

    func persist(_ state: HardState?, _ entries: [RaftEntry], _ snapshot: RaftSnapshot?) {
        if let state { log.save(state) }
        if let snapshot {
            log.install(snapshot)
            // A request for a snapshot returns the state machine's latest one.
            if let last = history.last, last.last.index > 0 { log.note(last) }
        }
        log.append(entries)
    }

    /// An invalid configuration change has no effect.
    func apply(_ entries: [RaftEntry]) {
        for entry in entries {
            guard var snapshot = history.last else { return }
            var update = entry.payload
            if entry.kind != .command {
                let change = ConfigurationChange(payload: entry.payload)
                update = change?.context ?? []
                if let change, let changed = try? node.apply(change) {
                    snapshot.configuration = changed
                }
            }
            snapshot.last = entry.id
            snapshot.content += update
            history.append(snapshot)
            if entry.index <= log.lastIndex { log.note(snapshot) }
        }
    }
}

/// A Raft group driven by a script: its replicas, its in-flight messages and its transcript output.
///
/// The commands and their effects are those of the common format that `ScriptFile` parses. `wake`,
/// `read` and `quiescence` are this project's additions.
final class ScriptGroup {
    var replicas: [ScriptReplica] = []
    var messages: [RaftMessage] = []
    private(set) var output = ""
    /// The log level: 0 to 3 as in `LineLevel`, 4 for fatal only, 5 for no output.
    var level = 0
    static let levels = ["DEBUG", "INFO", "WARN", "ERROR", "FATAL", "NONE"]

    func write(_ text: String) { if level < 5 { output += text } }

    func write(_ level: LineLevel, _ line: String) {
        if self.level <= level.rawValue { write("\(Self.levels[level.rawValue]) \(line)\n") }
    }

    /// Indents the output of `body` by two spaces.
    func indented(_ body: () throws(ScriptError) -> Void) throws(ScriptError) {
        let before = output
        output = ""
        defer {
            var lines = output.split(separator: "\n", omittingEmptySubsequences: false)
            if lines.last == "" { lines.removeLast() }
            output = before + lines.map { "  \($0)\n" }.joined()
        }
        try body()
    }

    func play(_ command: ScriptCommand) -> String {
        output = ""
        do throws(ScriptError) {
            try run(command)
        } catch {
            write(error.text)
        }
        return output.isEmpty ? "ok" : output
    }

    private func run(_ command: ScriptCommand) throws(ScriptError) {
        switch command.name {
        case "_breakpoint": break
        case "add-nodes": try addReplicas(command)
        case "log-level": try setLevel(command.words.first ?? "")
        case "raft-state": writeRoles()
        case "stabilize": try stabilize(command)
        case "deliver-msgs": try deliver(command)
        case "transfer-leadership":
            guard let from = command.value("from").flatMap(Int.init),
                let to = command.value("to").flatMap(UInt64.init)
            else { throw ScriptError("from and to are missing") }
            try replica(from).node.transferLeader(to: ReplicaID(to))
        case "process-ready":
            try each(command, "handling Ready", processReady)
        case "process-append-thread":
            try each(command, "processing append thread", processAppend)
        case "process-apply-thread":
            try each(command, "processing apply thread", processApply)
        default:
            guard let number = command.numbers.first else { throw ScriptError("unknown command") }
            try run(command, on: try replica(number))
        }
    }

    func replica(_ number: Int) throws(ScriptError) -> ScriptReplica {
        guard replicas.indices.contains(number - 1) else {
            throw ScriptError("node index \(number - 1) out of range [0, \(replicas.count))")
        }
        return replicas[number - 1]
    }

    /// Commands that concern one replica.
    private func run(
        _ command: ScriptCommand, on replica: ScriptReplica
    ) throws(ScriptError) {
        switch command.name {
        case "campaign": replica.node.campaign()
        case "compact": try compact(command, replica)
        case "forget-leader": replica.node.forgetLeader()
        case "propose": try checkTaken(replica.node.propose(Array((command.words.last ?? "").utf8)))
        case "propose-conf-change": try proposeChange(command, replica)
        case "raft-log": writeLog(replica)
        case "read": replica.node.read(UInt64(command.numbers.last ?? 0))
        case "report-unreachable":
            guard command.numbers.count == 2 else {
                throw ScriptError(
                    "must specify exactly two node indexes: node on which to report, and reported "
                        + "node")
            }
            replica.node.reportUnreachable(ReplicaID(UInt64(command.numbers[1])))
        case "send-snapshot": sendSnapshot(command, replica)
        case "set-randomized-election-timeout":
            replica.node.electionTimeoutTicks = command.value("timeout").flatMap(Int.init) ?? 0
        case "status": writeStatus(replica)
        case "tick": tick(replica, command.numbers.last ?? 0)
        case "tick-election": tick(replica, replica.node.options.electionTicks)
        case "tick-heartbeat": tick(replica, replica.node.options.heartbeatTicks)
        case "wake": replica.node.wake()
        default: throw ScriptError("unknown command")
        }
    }

    private func tick(_ replica: ScriptReplica, _ count: Int) {
        for _ in 0..<count { replica.node.tick() }
    }

    func setLevel(_ name: String) throws(ScriptError) {
        guard let level = Self.levels.firstIndex(of: name.uppercased()) else {
            throw ScriptError("log levels must be either of \(Self.levels)")
        }
        self.level = level
    }

    private func compact(
        _ command: ScriptCommand, _ replica: ScriptReplica
    ) throws(ScriptError) {
        do throws(LogReadError) {
            try replica.log.compact(upTo: UInt64(command.numbers.last ?? 0))
        } catch {
            throw ScriptError("requested index is unavailable due to compaction")
        }
        writeLog(replica)
    }

    private func sendSnapshot(_ command: ScriptCommand, _ replica: ScriptReplica) {
        let to = ReplicaID(UInt64(command.numbers.last ?? 0))
        var message = RaftMessage(.snapshot, to: to, from: replica.node.id, term: replica.node.term)
        message.snapshot = replica.history.last
        messages.append(message)
        write(ScriptText.text(message))
    }
}

// MARK: - Proposals

extension ScriptGroup {
    func checkTaken(_ result: ProposalResult) throws(ScriptError) {
        if result == .dropped { throw ScriptError("raft proposal dropped") }
    }

    func proposeChange(
        _ command: ScriptCommand, _ replica: ScriptReplica
    ) throws(ScriptError) {
        let transition: ConfigurationChange.Transition
        switch command.value("transition") {
        case nil, "auto": transition = .automatic
        case "implicit": transition = .jointImplicit
        case "explicit": transition = .jointExplicit
        case let other?: throw ScriptError("unknown transition \(other)")
        }
        let isSingle = command.value("v1") == "true"
        let changes = try ScriptText.changes(command.input)
        if isSingle, changes.count > 1 || transition != .automatic {
            throw ScriptError("v1 conf change can only have one operation and no transition")
        }
        let change = ConfigurationChange(changes, transition: transition)
        let entry = RaftEntry(
            kind: isSingle ? .singleChange : .configurationChange, payload: change.payload)
        try checkTaken(replica.node.propose(entry))
    }
}

// MARK: - New replicas

extension ScriptGroup {
    private func addReplicas(_ command: ScriptCommand) throws(ScriptError) {
        var snapshot = RaftSnapshot()
        var options = RaftOptions(id: ReplicaID(1))
        options.electionTicks = 3
        options.inflightCountMax = Int(Int32.max)
        var voters: [ReplicaID] = []
        var learners: [ReplicaID] = []
        for argument in command.arguments {
            for value in argument.values {
                let number = UInt64(value) ?? 0
                switch argument.key {
                case "voters": voters.append(ReplicaID(number))
                case "learners": learners.append(ReplicaID(number))
                case "index": snapshot.last.index = number
                case "content": snapshot.content = Array(value.utf8)
                default: try set(&options, argument.key, value)
                }
            }
        }
        snapshot.configuration = GroupConfiguration(voters: voters, learners: learners)
        options.applied = snapshot.last.index
        if snapshot != RaftSnapshot() {
            guard snapshot.last.index > 1 else {
                throw ScriptError("index must be specified as > 1 due to bootstrap")
            }
            snapshot.last.term = 1
        }
        for _ in 0..<(command.numbers.first ?? 0) {
            options.id = ReplicaID(UInt64(replicas.count + 1))
            options.seed = options.id.rawValue
            let lines = LineSink { [unowned self] level, line in write(level, line) }
            replicas.append(ScriptReplica(options, from: snapshot, lines: lines))
        }
    }

    private func set(
        _ options: inout RaftOptions, _ key: String, _ value: String
    ) throws(ScriptError) {
        let isTrue = value == "true"
        switch key {
        case "inflight": options.inflightCountMax = Int(value) ?? 0
        case "async-storage-writes": options.hasAsynchronousStorage = isTrue
        case "prevote": options.hasPreVote = isTrue
        case "checkquorum": options.checksQuorum = isTrue
        case "max-committed-size-per-ready": options.applyingWeightMax = UInt64(value)
        case "disable-conf-change-validation": options.acceptsAnyChange = isTrue
        case "step-down-on-removal": options.stepsDownOnRemoval = isTrue
        case "quiescence": options.isQuiescenceAllowed = isTrue
        case "read-only":
            guard ["safe", "lease-based"].contains(value) else {
                throw ScriptError("invalid read-only option \"\(value)\"")
            }
            options.readMode = value == "safe" ? .safe : .lease
        default: break
        }
    }
}

// MARK: - Reports

extension ScriptGroup {
    func writeRoles() {
        for replica in replicas {
            let id = replica.node.id
            let isVoter = replica.node.configuration.voters.contains(id)
            write(
                "\(id.rawValue): \(replica.node.role) \(isVoter ? "(Voter)" : "(Non-Voter)") "
                    + "Term:\(replica.node.term) Lead:\(replica.node.leader.rawValue)"
                    + "\(replica.node.isQuiescent ? " quiescent" : "")\n")
        }
    }

    func writeStatus(_ replica: ScriptReplica) {
        guard replica.node.role == .leader else { return }
        for member in replica.node.table.members { write("\(member.id.rawValue): \(member)\n") }
    }

    func writeLog(_ replica: ScriptReplica) {
        let log = replica.log
        if log.lastIndex < log.firstIndex {
            write("log is empty: first index=\(log.firstIndex), last index=\(log.lastIndex)")
            return
        }
        let range = log.firstIndex..<log.lastIndex + 1
        write(ScriptText.lines((try? log.entries(range, weightMax: .max)) ?? []))
    }
}
