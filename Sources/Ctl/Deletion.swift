import APIModel
import JSONCoding

/// Deletes a tenant or a user, and waits until the cluster has removed its data.
struct Deletion {
    /// The node works for ten seconds in each request, so this waits for ten minutes.
    private static let requestsMax = 60

    /// The persistent sessions that were found, if the node has counted them.
    private let sessions: Int?
    private let isComplete: Bool
    private let warnings: [String]

    init(_ path: APIPath, _ client: APIClient) throws(CtlError) {
        let preference = [("Prefer", "return=representation")]
        var state = try client.send(.delete, path, headers: preference).view(PurgeBody.self)
        sessions = state.sessions
        warnings = state.json.warnings.map { "warning: " + $0 }
        var requests = 1
        // Without a count, a node or a range does not respond, which may last.
        while let revision = state.revision, state.sessions != nil, requests < Self.requestsMax {
            requests += 1
            // The condition spares a successor that has been created since the purge ended.
            let headers = preference + [("If-Match", "\"\(revision)\"")]
            do throws(CtlError) {
                state = try client.send(.delete, path, headers: headers).view(PurgeBody.self)
            } catch {
                isComplete = error.status == 412
                return
            }
        }
        isComplete = state.complete != false
    }

    /// `subject` begins a sentence.
    func report(_ subject: String) -> CtlReport {
        let done = CtlReport.done("deleted", subject)
        var json = done.json.setting("complete", to: .flag(isComplete))
        var text = done.text
        if let sessions {
            json = json.setting("sessions", to: .integer(sessions))
            text += isComplete ? " Removed sessions: \(sessions)." : " Sessions: \(sessions)."
        }
        let note =
            "warning: the cluster is still removing the data, and refuses clients of that name "
            + "until it has finished; see `apus ctl cluster status` if that takes long"
        return CtlReport(json: json, text: text, notes: warnings + (isComplete ? [] : [note]))
    }
}
