import Admin
import Base

extension AdminRequest {
    /// Refuses what a node of the previous release would misread. `subject` is in the plural.
    func requireVersion(_ isReached: (ClusterVersion) -> Bool, for subject: String)
        async throws(Problem)
    {
        guard !isReached(try await client.activeVersion()) else { return }
        throw Problem(.conflict, "upgradeIncomplete", ClusterVersion.purges.refusal(of: subject))
    }
}
