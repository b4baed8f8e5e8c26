import Base

/// The processes whose links a loop rejects, and the identities that it passes on to front nodes.
///
/// Owned by a `LinkMachine`. Bounded by the nodes that the machine's owner knows. Invariant: an
/// epoch that is banned stays banned.
struct LinkAccess {
    private var banned: [NodeID: LivenessEpoch] = [:]
    /// By the ticket of the request.
    var admissions: [UInt64: FrontAdmission] = [:]

    func isBanned(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool {
        banned[node].map { epoch <= $0 } ?? false
    }

    /// Returns false if these epochs were already banned.
    mutating func ban(_ node: NodeID, through epoch: LivenessEpoch) -> Bool {
        guard !isBanned(node, epoch) else { return false }
        banned[node] = epoch
        return true
    }
}
