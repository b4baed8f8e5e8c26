/// The state that few sessions need for their mount point. Owned by a `SessionExtras`, which frees
/// it when it is empty, and equal on all replicas.
final class SessionMount {
    /// The session's prefix if its login is too long for `SessionBytes`; otherwise empty.
    var longPrefix: [UInt8] = []
    var setAside = SetAsideEntries()

    var isEmpty: Bool { longPrefix.isEmpty && setAside.all.isEmpty }
}
