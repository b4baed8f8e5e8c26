/// The persistent sessions that have acknowledgements to propose at the end of the turn.
///
/// Owned by one worker. The caller adds a session at most once per turn.
struct AcknowledgingSessions {
    private(set) var due: [SessionRef] = []
    /// Sessions whose proposal was refused in this turn.
    private var refused: [SessionRef] = []

    mutating func add(_ session: SessionRef) { due.append(session) }
    mutating func retryNextTurn(_ session: SessionRef) { refused.append(session) }
    mutating func removeDue() { due.removeAll(keepingCapacity: true) }

    @inline(__always)
    mutating func endTurn() {
        guard !refused.isEmpty else { return }
        due += refused
        refused.removeAll()
    }
}
