/// Why a part of the stable log cannot be read now.
package enum LogReadError: Error, Equatable {
    /// The entry was compacted into a snapshot. A follower that needs it is sent the snapshot.
    case compacted
    /// The entry is temporarily unavailable. The read is retried on the next heartbeat response.
    case unavailable
}

/// Read access to the stable part of a group's log. The shell writes the log, in the order of the
/// `Ready` batches.
///
/// Entries after the applied index are always available. Older entries may be `unavailable` while
/// the shell fetches them.
package protocol RaftLogReader: AnyObject {
    /// The most recently persisted state, which a replica reads at startup.
    var hardState: HardState { get }
    var configuration: GroupConfiguration { get }

    /// The first index that can be read. All earlier entries are covered by the snapshot.
    var firstIndex: UInt64 { get }
    /// The last index, or `firstIndex - 1` if the log is empty.
    var lastIndex: UInt64 { get }

    /// The term of an entry from `firstIndex - 1` to `lastIndex`.
    func term(at index: UInt64) throws(LogReadError) -> UInt64

    /// Returns entries from the start of `range` with a total weight of at most `weightMax`. The
    /// first entry is always included.
    func entries(
        _ range: Range<UInt64>, weightMax: UInt64
    ) throws(LogReadError) -> [RaftEntry]

    /// Returns a snapshot for a follower that needs compacted entries. Throws `unavailable` while
    /// the snapshot is being created. The snapshot must be newer than the configuration change that
    /// added the follower, or the follower rejects it. It is therefore best created on demand.
    func snapshot() throws(LogReadError) -> RaftSnapshot
}
