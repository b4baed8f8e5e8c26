import Base
import Raft

/// The appends of one leader that a follower keeps from Raft while it fetches a large entry. Raft
/// would reject them, and the leader would send them again.
///
/// Owned by a `RangeGroup`. An append that exceeds the bounds is dropped, as if it had been lost.
/// Invariant: the first append begins with the stub whose body is being fetched.
struct HeldAppends {
    private static var countMax: Int { 512 }
    private static var bytesMax: UInt64 { 4 << 20 }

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
