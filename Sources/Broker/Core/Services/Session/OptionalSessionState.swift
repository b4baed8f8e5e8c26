/// The state that only some sessions have, behind one pointer.
///
/// A persistent session without aliases or other cold state holds only its `StoredState`.
enum OptionalSessionState {
    case none
    case stored(StoredState)
    /// The `StoredState`, if there is one, is in `SessionColdState.queueState`.
    case cold(SessionColdState)
}

extension Session {
    /// Nil if it has not been allocated; see `LocalSessionTable.coldState`.
    @inline(__always)
    var cold: SessionColdState? {
        if case .cold(let cold) = optionalState { cold } else { nil }
    }

    /// The owner's view of a persistent session's queue. Nil until the attach has completed.
    @inline(__always)
    var stored: StoredState? {
        switch optionalState {
        case .none: nil
        case .stored(let stored): stored
        case .cold(let cold): cold.queueState
        }
    }
}
