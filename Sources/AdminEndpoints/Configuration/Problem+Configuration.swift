import Admin
import NodeAPI
import Policy

/// Errors of the endpoints of the replicated configuration.
extension Problem {
    init(changeRefused failure: AdminFailure) {
        self.init(failure)
        let remedy = "check that most nodes are up with `apus ctl cluster status`, then retry"
        if failure == .unavailable {
            detail = "nothing was changed, because the system range has no quorum; " + remedy
        } else if failure == .unknown {
            detail =
                "the system range did not respond in time, so the change may still be applied, "
                + "completely or not at all; " + remedy
        } else if failure == .tooLarge {
            detail = "the change is too large; divide it into several requests"
        }
    }

    static func invalidRecord(_ detail: String) -> Problem {
        Problem(.unprocessableContent, "recordInvalid", detail)
    }

    static func conditionFailed(_ subject: String) -> Problem {
        Problem(
            .preconditionFailed, "conditionFailed",
            "\(subject) is not in the state that If-Match or If-None-Match requires; nothing was "
                + "changed; read it again and retry")
    }

    /// Names the item of a list in the request body that the problem is about.
    func about(_ list: String, _ index: Int) -> Problem {
        var problem = self
        problem.detail = "\(list)[\(index)]: \(detail); nothing was imported"
        return problem
    }

    static func checkImportSize(_ list: String, _ count: Int) throws(Problem) {
        guard count > StoredLimits.batchChangesMax else { return }
        throw .member(list, "a list of at most \(StoredLimits.batchChangesMax) items")
    }
}

extension TenantName? {
    /// Names the owner of a record in a message.
    var owner: String { map { "tenant '\($0)'" } ?? "the whole cluster" }
}
