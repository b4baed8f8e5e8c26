import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// Endpoints that show and clear the cluster's `StoredLoginRequirement`.
enum LoginRequirementEndpoint {
    static let routes = [
        Route("GET /api/v1/cluster/login-requirement", .viewer, .cluster, show),
        Route("DELETE /api/v1/cluster/login-requirement", .admin, .cluster, clear),
    ]

    static func show(_ request: AdminRequest) async throws(Problem) -> Output<LoginRequirementBody>
    {
        let isRequired = try request.storedConfiguration().requiresLogins
        let nodes = try await nodesWithLogins(request)
        return .json(LoginRequirementBody(isRequired: isRequired, nodesWithLogins: nodes))
    }

    /// A node that has logins would store the requirement again at once.
    static func clear(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let isRequired = try await request.currentConfiguration().requiresLogins
        let nodes = try await nodesWithLogins(request)
        guard nodes.isEmpty else {
            throw Problem(
                .conflict, "nodeHasLogins",
                "these nodes have logins: \(nodes.joined(separator: ", ")); first remove their "
                    + "login methods, and reload them")
        }
        if isRequired { _ = try await request.change([.delete(StoredLoginRequirement().key)]) }
        return .nothing
    }

    private static func nodesWithLogins(_ request: AdminRequest) async throws(Problem) -> [String] {
        let responses = try await request.client.askEveryNode(.journal(.safeguards, from: 0))
        return responses.journals.filter { NodeLogins($0.entries).hasLogins }
            .map { responses.name(of: $0.node) ?? "\($0.node.rawValue)" }.sorted()
    }
}
