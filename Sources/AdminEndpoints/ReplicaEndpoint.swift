import APIModel
import Admin
import Base
import KV
import NodeAPI

/// Endpoints that show and change the number of voters of each store.
enum ReplicaEndpoint {
    static let routes = [
        Route("GET /api/v1/cluster/replicas", .viewer, .cluster, list),
        Route("PUT /api/v1/cluster/replicas/{store}", .admin, .cluster, setVoters),
    ]

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<ReplicaCountsBody> {
        .json(ReplicaCountsBody(try await request.client.status()))
    }

    /// Commits the new number. The leaders then add or remove voters in the background.
    static func setVoters(_ request: AdminRequest, _ input: Input<VotersRequestBody>)
        async throws(Problem) -> Output<Never>
    {
        guard let store = RangeNotation.store(named: request.parameters[0]) else {
            throw .notFound("store '\(request.parameters[0])'")
        }
        let body = try input.decode()
        guard let voters = try body.voters.checked("voters", ClusterSettings.voterCounts) else {
            throw .member("voters", "the desired number of voters")
        }
        request.audit.describe("\(voters) voters")
        guard voters % 2 == 1 else {
            throw Problem(
                .unprocessableContent, "votersEven",
                "\(voters) voters tolerate no more failures than \(voters - 1); use an odd number")
        }
        let result = await request.client.result { $0.setVoters(of: store, to: voters, $1) }
        if result.failure == .nodeLast {
            let available = try await request.client.status().availableNodes
            throw Problem(
                .conflict, "tooFewNodes",
                "\(voters) voters need \(voters) nodes that are up and not leaving, but the "
                    + "cluster has \(available); add nodes first")
        }
        if let refusal = result.failure { throw Problem(refusal) }
        return .accepted
    }
}
