extension RaftNode {
    /// Makes a leader step down and campaign for the next term at once. As in a transfer, voters
    /// may grant their votes although they have just heard from a leader. Has no effect on a
    /// replica that is not the leader.
    package mutating func campaignAgain() {
        guard role == .leader else { return }
        wake()
        becomeFollower(term: term, leader: .none)
        campaignIfAllowed(.transfer)
    }
}
