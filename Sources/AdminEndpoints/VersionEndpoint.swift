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
        return .json(ClusterVersionBody(try await request.client.status().versions))
    }

    static func finalize(_ request: AdminRequest) async throws(Problem) -> Output<
        FinalizedUpgradeBody
    > {
        let before = try await request.client.status().versions
        request.audit.describe("cluster version \(before.active) to \(before.target)")
        guard before.obstacles.isEmpty else { throw incomplete(before) }
        let result = await request.client.result { $0.finalize(before.target, $1) }
        if result.failure == .nodeNeeded {
            throw incomplete(try await request.client.status().versions)
        }
        if let refusal = result.failure { throw Problem(refusal) }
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
}
