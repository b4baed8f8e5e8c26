import Base

/// Finds the messages of a shared group that make its members fail.
///
/// A connection that ends returns all its unacknowledged messages, so one return proves nothing.
/// In a group that limits deliveries, an entry passes these stages until it is acknowledged:
///
/// ```
///   returned twice --> delivered alone --> returned alone, with one delivery left
///     --> waiting for a new connection --> last delivery, alone --> failed
/// ```
/// The last delivery goes to the newest member. A deployment ends only old connections, while a
/// message that crashes its consumer ends new ones too. Only that member's worker can fail the
/// entry: it alone knows that the entry was sent, and that the connection had nothing from others.
///
/// Owned by `GroupLeases`, so a new leader counts from zero. Bounded by the queue's entries in
/// memory. Invariant: a key has at most one entry with a stage, and its later entries follow that
/// one. No result depends on the order of the dictionaries.
struct DeliveryFailures {
    /// What happens next to an entry that has one delivery left, or none.
    enum Stage: Equatable {
        case waiting(rounds: Int)
        case lastDelivery
        /// It waits to become a dead letter.
        case failed
    }

    /// Any deployment returns messages once. A second return of the same message is unusual.
    private static var suspectReturns: Int { 2 }
    /// If no member connects, the last delivery begins after this many rounds of credit. The first
    /// round may be almost over.
    private static var waitRounds: Int { 3 }

    /// From the group's declaration, or 0 for no limit.
    private(set) var deliveriesMax = 0
    private var returns: [UInt64: Int] = [:]
    private var stages: [UInt64: (stage: Stage, key: MemberTag)] = [:]
    private var stagedKeys: [MemberTag: UInt64] = [:]
    /// The entries that a member has acknowledged with a failure code. They hold up no key.
    private var rejected: Set<UInt64> = []

    var isEmpty: Bool { returns.isEmpty }
    /// Whether any entry may need another member than the usual one, or none.
    var affectsLeases: Bool { deliveriesMax > 0 && !returns.isEmpty }
    var hasStages: Bool { !stages.isEmpty }

    /// Entries that await their dead letter are delivered again.
    mutating func setDeliveriesMax(_ count: Int) {
        deliveriesMax = count
        stages = [:]
        stagedKeys = [:]
        rejected = []
    }

    /// Whether the entry may go only to a member that holds no other.
    func needsIsolation(_ sequence: UInt64) -> Bool {
        affectsLeases && (returns[sequence] ?? 0 >= Self.suspectReturns || stages[sequence] != nil)
    }

    /// The stage of the entry, or that of the earlier entry of its key.
    func stage(of entry: SessionQueue.Entry) -> Stage? {
        guard affectsLeases else { return nil }
        if rejected.contains(entry.sequence) { return .failed }
        let first = stagedKeys[entry.member] ?? entry.sequence
        return first <= entry.sequence ? stages[first]?.stage : nil
    }

    // MARK: Events

    /// Records that a connection has ended without acknowledging the entry.
    mutating func recordReturn(_ sequence: UInt64, key: MemberTag, wasAlone: Bool) {
        returns[sequence, default: 0] += 1
        guard deliveriesMax > 0, wasAlone, returns[sequence] ?? 0 >= deliveriesMax - 1,
            stages[sequence] == nil, stagedKeys[key] == nil
        else { return }
        stages[sequence] = (.waiting(rounds: Self.waitRounds), key)
        if key.isKey { stagedKeys[key] = sequence }
    }

    /// See `AcknowledgementKind.failedAlone`.
    mutating func confirmFailure(of sequence: UInt64) {
        if stages[sequence]?.stage == .lastDelivery { stages[sequence]?.stage = .failed }
    }

    mutating func recordRejection(_ sequence: UInt64) {
        returns[sequence, default: 0] += 1
        if deliveriesMax > 0 { rejected.insert(sequence) }
    }

    /// Members that keep crashing end no round, so this also bounds the table.
    mutating func memberConnected(isQueued: (UInt64) -> Bool) {
        shortenWaits(by: Self.waitRounds)
        if returns.count > 2 * InboxLimits.residentEntriesConnected { forgetRemoved(isQueued) }
    }

    /// Called about once in `InboxLimits.groupCreditSeconds`.
    mutating func roundEnded(isQueued: (UInt64) -> Bool) {
        shortenWaits(by: 1)
        forgetRemoved(isQueued)
    }

    /// Expiry removes entries unannounced.
    private mutating func forgetRemoved(_ isQueued: (UInt64) -> Bool) {
        for sequence in returns.keys.filter({ !isQueued($0) }) { _ = forget(sequence) }
    }

    private mutating func shortenWaits(by passed: Int) {
        for index in stages.values.indices {
            guard case .waiting(let rounds) = stages.values[index].stage else { continue }
            stages.values[index].stage =
                rounds > passed ? .waiting(rounds: rounds - passed) : .lastDelivery
        }
    }

    /// Forgets an entry that has left the queue. Returns whether others may have waited for it.
    mutating func forget(_ sequence: UInt64) -> Bool {
        returns[sequence] = nil
        rejected.remove(sequence)
        guard let known = stages.removeValue(forKey: sequence) else { return false }
        stagedKeys[known.key] = nil
        return true
    }

    // MARK: Reports

    /// The entries that await their dead letter, oldest first.
    var failed: [GroupState.Message] {
        let crashed = stages.filter { $0.value.stage == .failed }.keys
        return rejected.union(crashed).sorted().map {
            GroupState.Message(
                $0, rejected.contains($0) ? .rejected : .returned, deliveries: returns[$0] ?? 0)
        }
    }

    /// The oldest of the entries that have returned most often, if that is unusual.
    func mostReturned(isQueued: (UInt64) -> Bool) -> GroupState.Message? {
        returns.filter { $0.value >= Self.suspectReturns && isQueued($0.key) }
            .max { ($0.value, $1.key) < ($1.value, $0.key) }
            .map { GroupState.Message($0.key, .returned, deliveries: $0.value) }
    }

    func returnCount(of sequence: UInt64) -> Int { returns[sequence] ?? 0 }
}
