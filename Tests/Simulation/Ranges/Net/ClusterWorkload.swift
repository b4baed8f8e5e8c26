import Base
import KV

/// The workload and its black-box checker. It records the requests and responses of clients on all
/// nodes, and knows nothing about ranges, logs or leaders.
///
/// The value of a key is an append-only list, so its length orders all operations. An acknowledged
/// element must stay at its acknowledged position, and a later query must return a list that is at
/// least as long.
final class ClusterWorkload {
    /// A worker in one epoch of its node.
    private struct Proposer: Hashable {
        var address: WorkerAddress
        var epoch: UInt64
    }

    private struct Proposal {
        var key: Int
        /// The commands of one proposer for one key must be applied in order.
        var proposer: Proposer
        /// Whether a timer appends the element later.
        var isTimed: Bool
    }

    private struct OpenQuery {
        var key: Int
        /// The greatest list length that any client had observed before the query was sent.
        var least: Int
        var process: ObjectIdentifier
        var isByRows: Bool
    }

    private var random: SeededRandom
    private var lastToken: UInt64 = 0
    private var proposals: [UInt64: Proposal] = [:]
    private var queries: [UInt64: OpenQuery] = [:]
    /// The commands in flight, each with the process that proposed it.
    private(set) var open: [UInt64: ObjectIdentifier] = [:]
    /// The acknowledged commands, each with its position in the list.
    private(set) var done: [UInt64: Int] = [:]
    private var unavailable: Set<UInt64> = []
    private(set) var unknownCount = 0
    private(set) var answeredCount = 0
    /// For each key, the minimum length of the list, and the longest list that a query returned.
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

    /// Proposes an append. Returns its token, or nil if the proposal was rejected.
    @discardableResult
    func propose(_ node: SimulatedNode, _ worker: NodeProcess.Worker, key: Int? = nil) -> UInt64? {
        guard let process = node.process else { return nil }
        let number = key ?? random.below(keyCount)
        lastToken += 1
        let token = lastToken
        let isTimed = key == nil && random.chance(percent: 5)
        let due = node.wallTime.milliseconds + UInt64(random.below(300))
        let bytes = ClusterNet.key(number)
        func write(into writer: inout ByteWriter) {
            JournalMachine.append(bytes, token, at: isTimed ? due : nil, into: &writer)
        }
        let refusal =
            if node.hasLargeEntries, random.chance(percent: 4) {
                worker.client.propose(
                    ClusterNet.store, key: bytes.span.bytes, token: token, now: node.now,
                    record: padding(), head: write, tail: { $0.append(bigEndian: token) })
            } else {
                worker.client.propose(
                    ClusterNet.store, key: bytes, token: token, now: node.now, write)
            }
        if refusal != nil { return nil }
        proposals[token] = Proposal(
            key: number, proposer: Proposer(address: worker.address, epoch: node.epoch),
            isTimed: isTimed)
        open[token] = ObjectIdentifier(process)
        return token
    }

    /// Bytes that make a command large. The machine ignores them.
    private func padding() -> LargeRecord {
        let count = SimulatedNode.largeBytesMin + random.below(1_000)
        let bytes = (0..<count).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        return bytes.withUnsafeBytes { LargeRecord(copying: $0) }
    }

    /// Queries a list, either from the state machine's memory or from its stored row.
    func ask(_ node: SimulatedNode, _ worker: NodeProcess.Worker) {
        guard let process = node.process else { return }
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
            key: number, least: lengths[number], process: ObjectIdentifier(process),
            isByRows: kind == 2)
    }

    // MARK: Responses

    func take(from worker: NodeProcess.Worker) {
        worker.completions.forEach { completion, bytes in
            if let query = queries.removeValue(forKey: completion.token) {
                if completion.status == .done { check(bytes, query) }
            } else {
                end(completion, bytes)
            }
        }
        worker.completions.removeAll()
    }

    /// Forgets the pending requests of a process that has exited. Its clients never learn the
    /// results.
    func forget(_ process: NodeProcess) {
        let id = ObjectIdentifier(process)
        open = open.filter { $0.value != id }
        queries = queries.filter { $0.value.process != id }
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

    /// Describes the outcome of a command, for a failure message.
    func outcome(of token: UInt64) -> String {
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

    // MARK: Final checks

    /// Checks the final state of the cluster against the responses that clients received.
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
