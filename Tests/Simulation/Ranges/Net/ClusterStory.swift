import Base
import KV

/// What clients all over the cluster have asked for and were told: the checker, which stands
/// outside and knows nothing of ranges, logs and leaders.
///
/// A key's value is a list that only grows, so its length orders everything: what a client was told
/// is there, and at that place, for ever; whoever asks later sees at least as much.
final class ClusterStory {
    /// A worker in one life of its node.
    private struct Proposer: Hashable {
        var address: WorkerAddress
        var epoch: UInt64
    }

    private struct Proposal {
        var key: Int
        /// Their commands to a key stay in order.
        var proposer: Proposer
        /// It is appended later, by a timer.
        var isTimed: Bool
    }

    private struct OpenQuery {
        var key: Int
        /// Length that somebody had been told of before it was asked.
        var least: Int
        var life: ObjectIdentifier
        var isByRows: Bool
    }

    private var random: SeededRandom
    private var lastToken: UInt64 = 0
    private var proposals: [UInt64: Proposal] = [:]
    private var queries: [UInt64: OpenQuery] = [:]
    /// Commands without an end, by the process that proposed them.
    private(set) var open: [UInt64: ObjectIdentifier] = [:]
    /// Acknowledged: the place in the list.
    private(set) var done: [UInt64: Int] = [:]
    private var unavailable: Set<UInt64> = []
    private(set) var unknownCount = 0
    private(set) var answeredCount = 0
    /// By key: how long the list is at least, and the longest one that was seen.
    private var lengths: [Int]
    private var seen: [[UInt64]]
    private(set) var faults: [String] = []
    let keyCount: Int

    init(keys: Int, seed: UInt64) {
        keyCount = keys
        random = SeededRandom(seed: seed)
        lengths = Array(repeating: 0, count: keys)
        seen = Array(repeating: [], count: keys)
    }

    var openQueryCount: Int { queries.count }

    // MARK: Workload

    /// Proposes an append; returns its token if it was taken.
    @discardableResult
    func propose(_ node: SimulatedNode, _ worker: NodeLife.Worker, key: Int? = nil) -> UInt64? {
        guard let life = node.life else { return nil }
        let number = key ?? random.below(keyCount)
        lastToken += 1
        let token = lastToken
        let isTimed = key == nil && random.chance(percent: 5)
        let due = node.wallTime.milliseconds + UInt64(random.below(300))
        let bytes = ClusterNet.key(number)
        let refusal = worker.client.propose(
            ClusterNet.store, key: bytes, token: token, now: node.now
        ) {
            JournalMachine.append(bytes, token, at: isTimed ? due : nil, into: &$0)
        }
        if refusal != nil { return nil }
        proposals[token] = Proposal(
            key: number, proposer: Proposer(address: worker.address, epoch: node.epoch),
            isTimed: isTimed)
        open[token] = ObjectIdentifier(life)
        return token
    }

    /// Asks for a list: from the machine, or by way of its stored rows.
    func ask(_ node: SimulatedNode, _ worker: NodeLife.Worker) {
        guard let life = node.life else { return }
        let number = random.below(keyCount)
        lastToken += 1
        let bytes = ClusterNet.key(number)
        let kind: UInt8 = random.chance(percent: 30) ? 2 : 0
        let refusal = worker.client.query(
            ClusterNet.store, key: bytes, token: lastToken, now: node.now
        ) { writer in
            writer.append(kind)
            writer.append(lengthPrefixed16: bytes)
        }
        guard refusal == nil else { return }
        queries[lastToken] = OpenQuery(
            key: number, least: lengths[number], life: ObjectIdentifier(life),
            isByRows: kind == 2)
    }

    // MARK: What clients are told

    func take(from worker: NodeLife.Worker) {
        worker.completions.forEach { completion, bytes in
            if let query = queries.removeValue(forKey: completion.token) {
                if completion.status == .done { check(bytes, query) }
            } else {
                end(completion, bytes)
            }
        }
        worker.completions.removeAll()
    }

    /// A process has ended: its clients never hear what became of their commands.
    func forget(_ life: NodeLife) {
        let id = ObjectIdentifier(life)
        open = open.filter { $0.value != id }
        queries = queries.filter { $0.value.life != id }
    }

    private func end(_ completion: Completion, _ bytes: RawSpan) {
        let token = completion.token
        guard open.removeValue(forKey: token) != nil, let proposal = proposals[token] else {
            return faults.append("command \(token) completed twice")
        }
        switch completion.status {
        case .done:
            var reader = ByteReader(bytes)
            let position = proposal.isTimed ? -1 : Int((try? reader.readUInt32(bytes)) ?? .max)
            done[token] = position
            lengths[proposal.key] = max(lengths[proposal.key], position + 1)
        case .unavailable: unavailable.insert(token)
        case .unknown: unknownCount += 1
        }
    }

    /// What became of a command, for a report.
    func fate(of token: UInt64) -> String {
        guard let proposal = proposals[token] else { return "never proposed" }
        let end = open[token] != nil ? "open" : unavailable.contains(token) ? "refused" : "unknown"
        return "\(end), key \(proposal.key), proposed by \(proposal.proposer.address) "
            + "in epoch \(proposal.proposer.epoch)"
    }

    private func check(_ bytes: RawSpan, _ query: OpenQuery) {
        var reader = ByteReader(bytes)
        var list: [UInt64] = []
        while let number = try? reader.readUInt64(bytes) { list.append(number) }
        answeredCount += 1
        if list.count < query.least {
            faults.append(
                "key \(query.key) was read with \(list.count) of \(query.least) entries"
                    + (query.isByRows ? " in its row" : ""))
        }
        note(list, query.key, "a response")
        lengths[query.key] = max(lengths[query.key], list.count)
    }

    private func note(_ list: [UInt64], _ key: Int, _ what: String) {
        let common = min(list.count, seen[key].count)
        if list[..<common] != seen[key][..<common] {
            faults.append("\(what) on key \(key) contradicts an earlier one")
        }
        if list.count > seen[key].count { seen[key] = list }
    }

    // MARK: The end

    /// What the cluster holds in the end against what was promised.
    func check(_ lists: [[UInt8]: [UInt64]]) {
        var found: Set<UInt64> = []
        for key in 0..<keyCount {
            let list = lists[ClusterNet.key(key)] ?? []
            if list.count < seen[key].count { faults.append("the tail of key \(key) is lost") }
            note(list, key, "the final state")
            check(list, of: key, &found)
        }
        for token in done.keys.sorted() where !found.contains(token) {
            faults.append("command \(token) was acknowledged but is missing")
        }
    }

    private func check(_ list: [UInt64], of key: Int, _ found: inout Set<UInt64>) {
        var last: [Proposer: UInt64] = [:]
        for (position, token) in list.enumerated() {
            guard let proposal = proposals[token], proposal.key == key else {
                faults.append("\(token) is stored under the wrong key \(key)")
                continue
            }
            if !found.insert(token).inserted { faults.append("command \(token) was applied twice") }
            if unavailable.contains(token) {
                faults.append("command \(token) was applied but reported as not applied")
            }
            if proposal.isTimed { continue }
            if let told = done[token], told != position {
                faults.append("command \(token) is at \(position), but was acknowledged at \(told)")
            }
            if last[proposal.proposer] ?? 0 > token {
                faults.append("command \(token) was applied after a later one of its proposer")
            }
            last[proposal.proposer] = token
        }
    }
}
