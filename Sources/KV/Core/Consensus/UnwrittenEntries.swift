import Base
import Raft

/// The transient entries at the end of a group's log that count as committed but are not on disk.
///
/// ```
///   log:   | on disk ............ | unwritten: transient entries only |
///   they end with   any other entry:  they are written before it
///                   a checkpoint:     they are dropped, and the log continues after them
/// ```
/// A crash therefore loses only the end of the log, and only commands that a restart would have
/// undone anyway; see `TransientCommands`. Used only while no other node has a replica.
///
/// Owned by a `RangeGroup`. Bounded by twice the group's share of `bytesMax`.
struct UnwrittenEntries {
    /// The memory for the unwritten entries of all groups, above which checkpoints are requested.
    static var bytesMax: Int { 16 << 20 }
    /// Entries that fill their share in fewer ticks are written instead. One large write costs less
    /// than frequent checkpoints.
    static var checkpointTicksMin: Int { 200 }

    private var entries: [RaftEntry] = []
    private var byteCount = 0
    private var share = 0
    /// The latest series of transient entries.
    private var transient: Range<UInt64> = 0..<0
    private var firstTick = 0
    private var hasRequestedCheckpoint = false

    var isEmpty: Bool { entries.isEmpty }

    /// Records that the entry at `index` is transient. Returns true if a checkpoint should be
    /// requested now.
    mutating func noteTransient(_ index: UInt64, groupCount: Int, tick: Int) -> Bool {
        transient = (transient.upperBound == index ? transient.lowerBound : index)..<index + 1
        share = Self.bytesMax / groupCount
        if entries.isEmpty { (firstTick, hasRequestedCheckpoint) = (tick, false) }
        guard byteCount >= share, !hasRequestedCheckpoint,
            tick - firstTick >= Self.checkpointTicksMin
        else { return false }
        (firstTick, hasRequestedCheckpoint) = (tick, true)
        return true
    }

    /// Keeps new entries instead of writing them. Returns false if they must be written.
    mutating func keep(_ new: [RaftEntry]) -> Bool {
        guard byteCount < 2 * share, new.allSatisfy({ transient.contains($0.index) }) else {
            return false
        }
        entries += new
        byteCount += Self.byteCount(new)
        return true
    }

    mutating func takeAll() -> [RaftEntry] {
        byteCount = 0
        return exchange(&entries, with: [])
    }

    /// Drops the entries that a checkpoint covers. Returns whether there were any.
    mutating func drop(through index: UInt64) -> Bool {
        guard let first = entries.first, first.index <= index else { return false }
        entries = entries.filter { $0.index > index }
        byteCount = Self.byteCount(entries)
        hasRequestedCheckpoint = false
        return true
    }

    private static func byteCount(_ entries: [RaftEntry]) -> Int {
        entries.reduce(0) { $0 + $1.payload.count + 2 * MemoryLayout<RaftEntry>.stride }
    }
}
