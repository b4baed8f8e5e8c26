import Base

/// What a log holds when it is opened after whatever happened to its process and machine.
package struct LogRecovery: Sendable {
    /// An entry of a range; its index follows from its place.
    package struct Entry: Equatable, Sendable {
        package var term: UInt64
        package var kind: UInt8
        package var bytes: [UInt8]

        package init(term: UInt64, kind: UInt8, bytes: [UInt8]) {
            self.term = term
            self.kind = kind
            self.bytes = bytes
        }
    }

    /// One range as the log has it.
    package struct Range: Equatable, Sendable {
        package var id: RangeID
        package var vote: StoredVote
        /// The state store holds everything up to here; if it does not, it has lost a checkpoint.
        package var compacted: LogPosition
        /// Index of the first of `entries`: the one behind `compacted`, unless some are missing.
        package var firstIndex: UInt64
        package var entries: [Entry]
        /// Entries or a vote may be lost: the replica must not take part any more under its id.
        /// Stays true through restarts until the replica is removed.
        package var isDamaged: Bool

        /// Of a replica that has voted, and never held an entry. Every log begins with a position.
        var hasVotedOnly: Bool { compacted.index == 0 && entries.isEmpty && !isDamaged }

        /// Whether the log goes on from an entry that the state store contains.
        func reaches(_ covered: CoveredEntries) -> Bool {
            if covered.index < firstIndex { return covered.index == compacted.index }
            let position = covered.index - firstIndex
            return position < UInt64(entries.count) && entries[Int(position)].term == covered.term
        }
    }

    /// A fault that no crash explains.
    package struct Damage: Equatable, Sendable, CustomStringConvertible {
        package var path: String
        package var offset: Int
        package var problem: String

        package var description: String { "\(path), byte \(offset): \(problem)" }
    }

    /// The last write of a process that crashed: never acknowledged, not whole, taken away.
    package struct Cut: Equatable, Sendable {
        package var path: String
        package var offset: Int
        package var byteCount: Int
    }

    /// In the order of their ids.
    package var ranges: [Range] = []
    /// The highest replica id that was removed, by range: none up to it may be used again.
    package var removed: [RangeID: UInt64] = [:]
    /// The last entry that a removed replica knew to be committed.
    package var ends: [RangeID: LogPosition] = [:]
    /// Empty if all is well. Otherwise see `isDamaged` of the ranges, and quarantine those.
    package var damage: [Damage] = []
    package var cut: Cut?

    /// Whether something is lost for good: a damaged range that nobody else has. Replicas of other
    /// groups are given up, and the node joins them again (`ConsensusMachine`).
    package func isFinal(for states: [AppliedState], on node: NodeID) -> Bool {
        if damage.isEmpty { return false }
        let sound = Set(ranges.lazy.filter { !$0.isDamaged }.map(\.id))
        return states.contains { state in
            state.members.isAlone && state.members.replica(on: node) != nil
                && !sound.contains(state.descriptor.id)
        }
    }
}

extension LogRecovery.Range {
    /// Of a replica that has no state yet.
    init(votedOnly vote: StoredVote, in range: RangeID) {
        self.init(
            id: range, vote: vote, compacted: .zero, firstIndex: 1, entries: [],
            isDamaged: false)
    }
}
