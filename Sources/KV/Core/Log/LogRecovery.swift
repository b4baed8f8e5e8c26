import Base
import Raft

/// The contents of a log as found when it is opened, possibly after a crash or power failure.
package struct LogRecovery: Sendable {
    /// An entry of a range. Its index follows from its position in `entries`.
    package struct Entry: Equatable, Sendable {
        package var term: UInt64
        package var kind: UInt8
        package var bytes: [UInt8]
        /// Set if `bytes` is an `EntryStub`.
        package var place: LogPlace?

        package init(term: UInt64, kind: UInt8, bytes: [UInt8]) {
            self.term = term
            self.kind = kind
            self.bytes = bytes
        }
    }

    /// The log's record of one range.
    package struct Range: Equatable, Sendable {
        package var id: RangeID
        package var vote: StoredVote
        /// The state store holds everything up to here; if it does not, it has lost a checkpoint.
        package var compacted: LogPosition
        /// The index of the first of `entries`. It directly follows `compacted` unless entries are
        /// missing.
        package var firstIndex: UInt64
        package var entries: [Entry]
        /// Whether entries or a vote may have been lost. The replica must then not participate
        /// under its ID again. Stays true across restarts until the replica is removed.
        package var isDamaged: Bool

        /// Whether the replica has voted but never held an entry. Every real log starts at a
        /// non-zero position.
        var hasVotedOnly: Bool { compacted.index == 0 && entries.isEmpty && !isDamaged }

        /// Whether the log can continue from the last entry that the state store contains.
        func reaches(_ covered: CoveredEntries) -> Bool {
            if covered.index < firstIndex { return covered.index == compacted.index }
            let position = covered.index - firstIndex
            return position < UInt64(entries.count) && entries[Int(position)].term == covered.term
        }
    }

    /// Corruption that a crash cannot explain.
    package struct Damage: Equatable, Sendable, CustomStringConvertible {
        package var path: String
        package var offset: Int
        package var problem: String

        package var description: String { "\(path), byte \(offset): \(problem)" }
    }

    /// A torn write from a crash. It was incomplete and never acknowledged, and has been truncated.
    package struct Cut: Equatable, Sendable {
        package var path: String
        package var offset: Int
        package var byteCount: Int
    }

    static let unreadableMark = "may have lost writes, because the file `synced` is unreadable"

    /// Sorted by range ID.
    package var ranges: [Range] = []
    /// The highest removed replica ID of each range. No ID up to it may be used again.
    package var removed: [RangeID: UInt64] = [:]
    /// The last entry that a removed replica knew to be committed.
    package var ends: [RangeID: LogPosition] = [:]
    /// Empty if the log is intact. Otherwise, quarantine the ranges that have `isDamaged` set.
    package var damage: [Damage] = []
    package var cut: Cut?
    /// The end of the last whole group.
    package var end = LogMark.zero
    /// Set if the log ends before this length, to which it had been synced, or if that length is
    /// unknown. That is also `damage`.
    package var lostMark: LogMark?

    /// Marks every replica that has held entries as damaged, because the state that its log
    /// continues from is gone.
    package mutating func abandonReplicas() {
        for index in ranges.indices where !ranges[index].hasVotedOnly {
            ranges[index].isDamaged = true
        }
    }

    /// The span of the ranges' last times, or nil if no range has had an entry.
    func lastTimes(after states: [AppliedState]) -> ClosedRange<WallTime>? {
        let times: [WallTime] = states.map { state -> WallTime in
            let entries = ranges.first { $0.id == state.descriptor.id }?.entries ?? []
            let last = entries.last {
                $0.kind == Raft.EntryKind.command.rawValue && !$0.bytes.isEmpty
            }
            let bytes = last?.bytes ?? []
            var reader = ByteReader(bytes.span.bytes)
            return max(
                state.time, (try? LogEntry.readHead(bytes.span.bytes, &reader).time) ?? .zero)
        }.filter { $0 != .zero }
        guard let first = times.min(), let last = times.max() else { return nil }
        return first...last
    }

    /// Whether data is permanently lost: a damaged range has no other replica. Damaged replicas of
    /// larger groups are removed instead, and the node rejoins those groups (`ConsensusMachine`).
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
    /// Creates the record of a replica that has voted but has no state yet.
    init(votedOnly vote: StoredVote, in range: RangeID) {
        self.init(
            id: range, vote: vote, compacted: .zero, firstIndex: 1, entries: [],
            isDamaged: false)
    }
}
