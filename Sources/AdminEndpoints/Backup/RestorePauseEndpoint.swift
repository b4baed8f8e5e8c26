import APIModel
import Admin
import Base
import Policy
import SinkRuntime

/// The endpoint and the alert for the sinks, sources and webhooks that a restore has paused.
enum RestorePauseEndpoint {
    static let routes = [Route("POST /api/v1/cluster/resume", .operator, .cluster, resume)]

    /// Keeps the alert readable. `GET /cluster/nodes` has all names.
    private static let namesMax = 10

    static func resume(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        try await SinkEndpoint(role: .sink).run(request) { try $0.endRestorePause() }
        return .nothing
    }

    static func alerts(_ configuration: StoredConfiguration) -> [(Alert, NodeID?)] {
        let names = configuration.pausedByRestore
        guard !names.isEmpty else { return [] }
        let listed = names.prefix(namesMax).joined(separator: ", ")
        let rest = names.count > namesMax ? " and \(names.count - namesMax) more" : ""
        let alert = Alert(
            "PausedByRestore", "Paused since the restore: \(listed)\(rest).",
            "Unless this cluster is a trial, run `apus ctl cluster resume`.")
        return [(alert, nil)]
    }
}
