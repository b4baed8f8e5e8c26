import Base

/// The life cycle of a connection.
///
/// ```
///  awaitsConnect -> authenticating -> claiming -> [attaching] -> [subscribing] -> live
///        |                |              |             |               |           |
///        +----------------+--------------+-------------+---------------+-----------+--> closing
/// ```
package enum SessionPhase: UInt8, CaseIterable, Sendable {
    case awaitsConnect
    case authenticating
    /// The worker has asked the inbox leader for ownership of the client ID.
    case claiming
    /// The worker has proposed to open the session record in the inbox. A clean session needs
    /// this phase only if it has a will or replaces a persistent session.
    case attaching
    /// The session gets its tenant's `AutoSubscribe` list. Its messages wait for CONNACK.
    case subscribing
    case live
    /// The session has been torn down. Its cell is freed when the port reports the close.
    case closing

    /// Something that moves a connection to another phase.
    package enum Event: CaseIterable, Sendable {
        case connectReceived
        case claimSent
        case attachProposed
        case sessionOpened
        case connectAccepted
        case closed
    }

    /// Returns the next phase, or nil if `event` cannot occur in this phase.
    package func next(on event: Event) -> SessionPhase? {
        switch event {
        // A second CONNECT is refused as a protocol error before it gets here.
        case .connectReceived: self == .awaitsConnect ? .authenticating : nil
        // A claim is retried while another connection still owns the client ID.
        case .claimSent: self == .authenticating || self == .claiming ? .claiming : nil
        case .attachProposed: self == .claiming ? .attaching : nil
        case .sessionOpened: self == .claiming || self == .attaching ? .subscribing : nil
        case .connectAccepted:
            self == .claiming || self == .attaching || self == .subscribing ? .live : nil
        // Teardown returns quotas and the client ID, so it must run only once.
        case .closed: self == .closing ? nil : .closing
        }
    }
}
