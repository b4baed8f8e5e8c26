/// A list in which paused connections wait, for `Worker.checkInvariants`.
struct PauseOwner {
    let reason: PauseReasons
    /// What the connections wait for, in the words of a finding.
    let resource: String
    let waiting: [SessionRef]

    init(_ reason: PauseReasons, _ resource: String, _ waiting: [SessionRef]) {
        self.reason = reason
        self.resource = resource
        self.waiting = waiting
    }
}
