import Base
import Raft

/// The appends of one leader that a follower keeps from Raft while it fetches a large entry. Raft
/// would reject them, and the leader would send them again.
///
/// Owned by a `RangeGroup`. An append that exceeds the bounds is dropped, as if it had been lost.
/// Invariant: the first append begins with the stub whose body is being fetched, and the requested
/// entries follow that one without a gap. No fetched body therefore waits for a later request.
struct HeldAppends {
    private static var countMax: Int { 512 }
    private static var bytesMax: UInt64 { 4 << 20 }

    /// The entries that are fetched together, so that a round trip yields more than one.
    private static var aheadMax: Int { 16 }

    /// The indexes of the entries that are being fetched, or whose bodies wait in `fetched`.
    var requested: Set<UInt64> = []
    var fetched: [UInt64: LargeRecord] = [:]
    private var appends: [RaftMessage] = []
    private var byteCount: UInt64 = 0

    var isEmpty: Bool { appends.isEmpty }
    var first: RaftMessage? { appends.first }

    mutating func append(_ message: RaftMessage) {
        // Every heartbeat causes an empty append, and the newest says all that they say.
        if message.entries.isEmpty, appends.last?.entries.isEmpty == true { appends.removeLast() }
        guard appends.count < Self.countMax, byteCount < Self.bytesMax else { return }
        appends.append(message)
        byteCount += message.entries.payloadByteCount
    }

    /// The first stubs, as far as the entries have no gap.
    var nextStubs: [RaftEntry] {
        var (stubs, next): ([RaftEntry], UInt64?) = ([], appends.first?.entries.first?.index)
        for entry in appends.lazy.flatMap(\.entries) {
            guard let expected = next, entry.index <= expected, stubs.count < Self.aheadMax else {
                break
            }
            guard entry.index == expected else { continue }
            next = expected &+ 1
            if entry.stub != nil { stubs.append(entry) }
        }
        return stubs
    }

    mutating func prepend(_ message: RaftMessage) {
        appends.insert(message, at: 0)
        byteCount += message.entries.payloadByteCount
    }

    mutating func takeFirst() -> RaftMessage? {
        guard !appends.isEmpty else { return nil }
        byteCount -= appends[0].entries.payloadByteCount
        return appends.removeFirst()
    }
}
