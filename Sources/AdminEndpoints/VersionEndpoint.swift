import APIModel
import Admin
import Base
import NodeAPI

/// Endpoints that show the cluster version and finalize an upgrade.
enum VersionEndpoint {
    static let routes = [
        Route("GET /api/v1/cluster/version", .viewer, .cluster, show),
        Route("POST /api/v1/cluster/finalize", .admin, .cluster, finalize),
    ]

    static func show(_ request: AdminRequest) async throws(Problem) -> Output<ClusterVersionBody> {
        return .json(ClusterVersionBody(try await versions(request.client)))
    }

    static func finalize(_ request: AdminRequest) async throws(Problem) -> Output<
        FinalizedUpgradeBody
    > {
        let before = try await versions(request.client)
        request.audit.describe("cluster version \(before.active) to \(before.target)")
        guard before.obstacles.isEmpty else { throw incomplete(before) }
        let response = await request.client.ask(.finalize(before.target), .any(0))
        if response == .refused(.nodeNeeded) {
            throw incomplete(try await versions(request.client))
        }
        if case .refused(let refusal) = response { throw Problem(refusal) }
        return .json(
            FinalizedUpgradeBody(
                previousVersion: before.active.rawValue, activeVersion: before.target.rawValue))
    }

    private static func incomplete(_ versions: AdminVersions) -> Problem {
        let reasons = versions.obstacles.map { node in
            guard node.isCurrent, let range = node.versions else {
                return "node \(node.node.rawValue) is down or still starting"
            }
            return "node \(node.node.rawValue) works only with \(range)"
        }
        let reason = reasons.isEmpty ? "a node has just restarted" : reasons.joined(separator: ", ")
        return Problem(
            .conflict, "upgradeIncomplete",
            "cannot activate cluster version \(versions.target): \(reason); upgrade and start "
                + "every node, or evict those that are lost")
    }

    private static func versions(_ client: AdminClient) async throws(Problem) -> AdminVersions {
        guard case .versions(let versions) = try await client.queryOrThrow(.versions) else {
            throw Problem(.unavailable)
        }
        return versions
    }
}
