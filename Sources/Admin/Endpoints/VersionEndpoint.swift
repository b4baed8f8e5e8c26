import Base
import NodeAPI

/// Endpoints that show the cluster version and finalize an upgrade.
enum VersionEndpoint {
    static let routes = [
        Route("GET", "/api/v1/cluster/version", role: .viewer, scope: .cluster, show),
        Route("POST", "/api/v1/cluster/finalize", role: .admin, scope: .cluster, finalize),
    ]

    private struct Finalized: Encodable {
        let previousVersion, activeVersion: UInt8
        /// Present while the repair after an earlier recovery goes on.
        let isRepairing: Bool?
    }

    /// A request waits for a repair for five seconds, well within the timeouts of clients.
    private static let repairPolls = 50
    private static let repairPollInterval = Duration.milliseconds(100)

    static func show(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        return .json(VersionStatus(try await versions(request.client)))
    }

    static func finalize(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        let before = try await versions(request.client)
        request.audit.describe("cluster version \(before.active) to \(before.target)")
        guard before.obstacles.isEmpty else { throw incomplete(before) }
        let response = await request.client.ask(.finalize(before.target), .any(0))
        if response == .refused(.nodeNeeded) {
            throw incomplete(try await versions(request.client))
        }
        if case .refused(let refusal) = response { throw Problem(refusal) }
        let isRepaired =
            before.target.repairsAfterRecovery ? await waitForRepair(request.client) : true
        return .json(
            Finalized(
                previousVersion: before.active.rawValue, activeVersion: before.target.rawValue,
                isRepairing: isRepaired ? nil : true))
    }

    /// A recovery that came before the upgrade is repaired now. Publishers do not wait for that, so
    /// the operator must learn when it is done.
    private static func waitForRepair(_ client: AdminClient) async -> Bool {
        for _ in 0..<repairPolls {
            if case .bytes(let bytes) = await client.ask(.repair(.status), .any(0)),
                let status = RepairStatus(bytes), status.canAudit, status.pending == nil
            {
                return true
            }
            await client.pause(repairPollInterval)
        }
        return false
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

private struct VersionStatus: Encodable {
    struct Node: Encodable {
        let id: UInt64
        let name, release: String
        let oldestVersion, newestVersion: UInt8?
        let isCurrent: Bool
    }

    let activeVersion, targetVersion: UInt8
    let canFinalize: Bool
    let nodes: [Node]

    init(_ versions: AdminVersions) {
        activeVersion = versions.active.rawValue
        targetVersion = versions.target.rawValue
        canFinalize = versions.target > versions.active && versions.obstacles.isEmpty
        nodes = versions.nodes.map {
            Node(
                id: $0.node.rawValue, name: $0.name, release: $0.release,
                oldestVersion: $0.versions?.oldest.rawValue,
                newestVersion: $0.versions?.newest.rawValue, isCurrent: $0.isCurrent)
        }
    }
}
