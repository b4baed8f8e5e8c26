import Base

/// The leaders from which a persistent session's connection accepts QoS 0 messages.
///
/// These messages have no sequence, and those of a former leader can arrive at any time. They are
/// in order only until a later leader has pushed. The connection learns of each new leader from its
/// owner resync, which can come before the attach has completed.
///
/// Leaders are kept as fingerprints, because two addresses would enlarge every `StoredState`.
struct PushSenders {
    /// Stands for the leader that granted the client ID, and matches every sender.
    private static var first: UInt32 { 0 }

    private var newest = first
    /// The leader before `newest`, or `newest` itself once that has pushed.
    private var previous = first

    mutating func leaderChanged(to leader: WorkerAddress) {
        let leader = Self.fingerprint(leader)
        if leader != newest {
            previous = newest
            newest = leader
        }
    }

    /// Records a push. Returns false if messages of a later leader may have overtaken it.
    @inline(__always)
    mutating func recordPush(from sender: WorkerAddress) -> Bool {
        if newest == Self.first { return true }
        let sender = Self.fingerprint(sender)
        if sender == newest { previous = newest }
        return sender == previous || previous == Self.first
    }

    /// Never `first`, and different for the workers of one node.
    private static func fingerprint(_ address: WorkerAddress) -> UInt32 {
        let node = UInt32((address.node.rawValue &* 0x9E37_79B9_7F4A_7C15) >> 32)
        return (node ^ UInt32(address.worker.rawValue)) | 1 << 31
    }
}
