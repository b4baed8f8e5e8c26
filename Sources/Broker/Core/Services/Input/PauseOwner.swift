/// A list in which paused connections wait. Add one to `pauseOwners` for a new reason with a list.
/// `Worker.checkInvariants` then checks that each connection with that reason is in the list, and
/// `Worker.leftovers` that the list empties.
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
