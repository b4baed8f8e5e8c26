/// The persistent sessions that have acknowledgements to propose at the end of the turn, and those
/// whose acknowledgements wait for a later write.
///
/// Owned by one worker. The caller adds a session at most once per turn.
struct AcknowledgingSessions {
    /// Which of the lists contain a session, and whether it may be held.
    struct Marks: OptionSet {
        let rawValue: UInt8

        static var due: Marks { Marks(rawValue: 1) }
        static var held: Marks { Marks(rawValue: 2) }
        /// The session has an acknowledgement that must be proposed in this turn.
        static var urgent: Marks { Marks(rawValue: 4) }
        /// A QoS 2 entry was refused while no lease of a group waited for an entry to finish.
        static var refusedEarly: Marks { Marks(rawValue: 8) }
    }

    private(set) var due: [SessionRef] = []
    /// Sessions whose proposal was refused in this turn.
    private var refused: [SessionRef] = []
    var held = HeldAcknowledgements()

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
