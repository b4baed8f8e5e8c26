import APIModel
import Admin
import Base
import HTTP
import NodeAPI
import Policy
import Queues

/// What the deletions of tenants and of users share.
extension AdminRequest {
    /// The configuration with every change that was made on any node before this call.
    func currentConfiguration() async throws(Problem) -> StoredConfiguration {
        _ = try await propose([])
        return try storedConfiguration()
    }

    /// Counts the data that the purge of a tenant would remove.
    func data(of tenant: TenantName) async throws(Problem) -> TenantData {
        try await onChannel { try PurgeSurvey(StoredPurge(tenant: tenant), $0).data }
    }

    /// Works on a stored purge for as long as a request may take. The supervisor does the rest.
    func complete(_ purge: StoredPurge, revision: UInt64, warnings: [String] = []) async -> Output<
        PurgeBody
    > {
        let outcome = try? await onChannel { channel -> (isComplete: Bool, sessions: Int?) in
            var run = PurgeRun(
                purge, revision: revision, channel, time: ManagementLimits.operationTime)
            let isComplete = run.complete()
            return (isComplete, run.sessions)
        }
        guard outcome?.isComplete != true else {
            return deleted(sessions: outcome?.sessions, warnings: warnings)
        }
        let body = PurgeBody(
            isComplete: false, sessions: outcome?.sessions, revision: revision, warnings: warnings)
        return .versioned(body, revision, status: .accepted)
    }

    /// The response to a complete deletion. It has a body only if the caller prefers one.
    func deleted(sessions: Int?, warnings: [String] = []) -> Output<PurgeBody> {
        var output = Output.json(
            PurgeBody(isComplete: true, sessions: sessions, revision: nil, warnings: warnings))
        if headers["prefer"] != "return=representation" {
            output.response = Output<Never>.nothing.response
        }
        return output
    }

    private func onChannel<Value: Sendable>(
        _ body: @escaping @Sendable (NodeChannel) throws -> Value
    ) async throws(Problem) -> Value {
        do {
            return try await NodeChannel.run(on: client.adminGateway, body)
        } catch {
            throw Problem(error)
        }
    }
}
