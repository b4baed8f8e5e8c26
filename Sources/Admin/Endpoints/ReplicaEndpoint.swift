import Base
import KV
import NodeAPI

/// Endpoints that show and change the number of voters of each store.
enum ReplicaEndpoint {
    static let routes = [
        Route("GET", "/api/v1/cluster/replicas", role: .viewer, scope: .cluster, list),
        Route("PUT", "/api/v1/cluster/replicas/{store}", role: .admin, scope: .cluster, setVoters),
    ]

    private struct Body: Decodable {
        let voters: Int?
    }

    static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        return .json(ReplicaCounts(try await counts(request.client)))
    }

    /// Commits the new number. The leaders then add or remove voters in the background.
    static func setVoters(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        guard let store = RangeNotation.store(named: request.parameters[0]) else {
            throw .notFound("store '\(request.parameters[0])'")
        }
        let body = try request.decode(Body.self)
        guard let voters = try body.voters.checked("voters", ClusterSettings.voterCounts) else {
            throw .member("voters", "the desired number of voters")
        }
        request.audit.describe("\(voters) voters")
        guard voters % 2 == 1 else {
            throw Problem(
                .unprocessableContent, "votersEven",
                "\(voters) voters tolerate no more failures than \(voters - 1); use an odd number")
        }
        let response = await request.client.ask(.setVoters(store, voters), .any(0))
        if response == .refused(.nodeLast) {
            let available = try await counts(request.client).availableNodes
            throw Problem(
                .conflict, "tooFewNodes",
                "\(voters) voters need \(voters) nodes that are up and not leaving, but the "
                    + "cluster has \(available); add nodes first")
        }
        if case .refused(let refusal) = response { throw Problem(refusal) }
        return APIResponse(status: .accepted, contentType: nil)
    }

    private static func counts(_ client: AdminClient) async throws(Problem) -> AdminReplicaCounts {
        guard case .replicaCounts(let counts) = try await client.queryOrThrow(.replicaCounts) else {
            throw Problem(.unavailable)
        }
        return counts
    }
}

private struct ReplicaCounts: Encodable {
    struct Store: Encodable {
        let store: String
        let voters, ranges, rangesComplete: Int
    }

    let stores: [Store]
    let availableNodes: Int

    init(_ counts: AdminReplicaCounts) {
        stores = counts.stores.map {
            Store(
                store: "\($0.kind)", voters: $0.voters, ranges: $0.ranges,
                rangesComplete: $0.rangesComplete)
        }
        availableNodes = counts.availableNodes
    }
}
