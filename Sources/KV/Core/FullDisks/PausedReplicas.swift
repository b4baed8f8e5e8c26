import Base
import Raft

/// The local replicas that take no entries, because this node's disk is full.
///
/// Owned by a `ConsensusMachine`, whose ticks give all times. Bounded by the ranges whose leaders
/// were heard in the last seconds. Invariant: no replica is paused while the disk has room.
struct PausedReplicas {
    private(set) var isDiskFull = false
    /// Whether the disk is full and has less than `FullDiskLimits.floorBytes` left.
    private(set) var isAtFloor = false
    /// Until when each range's last pause notice holds.
    private var sparedUntil: [RangeID: Int] = [:]
    /// Until when each range's appends are ignored. A rejection would make the leader resend the
    /// backlog at once.
    private var refusingUntil: [RangeID: Int] = [:]

    var isEmpty: Bool { sparedUntil.isEmpty && refusingUntil.isEmpty }

    func contains(_ range: RangeID) -> Bool { isSpared(range) || refusingUntil[range] != nil }

    /// Whether the range's leader has a quorum without this node.
    func isSpared(_ range: RangeID) -> Bool { sparedUntil[range] != nil }

    /// Call it once per tick.
    mutating func recordDiskSpace(isFull: Bool, freeBytes: UInt64, tick: Int) {
        isDiskFull = isFull
        isAtFloor = isFull && freeBytes < FullDiskLimits.floorBytes
        guard !isEmpty else { return }
        sparedUntil = sparedUntil.filter { isFull && $0.value > tick }
        refusingUntil = refusingUntil.filter { isFull && $0.value > tick }
    }

    /// Returns whether to handle a message that arrives while the disk is full.
    mutating func admit(
        _ message: RaftMessage, of range: RangeID, tick: Int, _ options: ConsensusOptions
    ) -> Bool {
        guard message.kind == .append, range.store.holdsMessages else { return true }
        if message.index == 0, message.entries.isEmpty {
            sparedUntil[range] = tick + options.electionTicks
            return true
        }
        sparedUntil[range] = nil
        // Of two consecutive appends of a backlog, one is at least half full. New entries and a
        // short backlog pass, so that deleting works when all disks are full.
        if isAtFloor, message.index < message.commit,
            message.entries.storedByteCount >= options.messageBytesMax / 2
        {
            refusingUntil[range] = tick + FullDiskLimits.refusalTimeouts * options.electionTicks
        }
        return refusingUntil[range] == nil
    }
}
