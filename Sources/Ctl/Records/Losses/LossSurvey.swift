import Integrations
import JSONCoding
import Policy

/// Finds the changes of an import that can destroy messages that are stored now.
///
/// The node checks streams, groups, sinks and sources, as it does when it stores them. A change
/// that may be harmless causes a warning. If a change cannot be checked, it counts as a loss.
/// Rules, bans and passwords never count, because revoking access must always work.
struct LossSurvey {
    let before, after: ClusterModel
    let isDryRun: Bool
    let client: APIClient
    /// May get the same warning many times.
    let warn: (String) -> Void

    /// At most one sentence for each change.
    func losses(of changes: [ImportPlan.Step]) -> [String] {
        changes.compactMap { step in
            do {
                return try loss(of: step).map { "\(step.place): \($0)" }
            } catch {
                let cause = (error as? CtlError)?.text ?? "\(error)"
                return "\(step.place): the affected messages cannot be checked: \(cause)"
            }
        }
    }

    private func loss(of step: ImportPlan.Step) throws -> String? {
        let doubt: (String) -> Void = { warn("\(step.place): \($0)") }
        if step.record.stored is StoredTenant, let tenant = step.record.tenant {
            return try SettingsLoss(of: tenant, from: before, to: after, client, warn: doubt)
                .first()
        }
        guard step.record.hasQueues, step.action == .replaced,
            let request = ImportCommand.request(for: step)
        else { return nil }
        do throws(CtlError) {
            let path = request.path.with(["checkLoss": "true"])
            let response = try client.send(request.method, path, body: request.body)
            // A real import gets these warnings when it stores the record.
            if isDryRun { for warning in response.warnings { doubt(warning) } }
            return nil
        } catch {
            guard error.status == 409 else { throw error }
            return error.text
        }
    }
}
