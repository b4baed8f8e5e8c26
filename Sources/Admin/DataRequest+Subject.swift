import NodeAPI

extension DataRequest {
    /// What was not found if the request fails with `notFound`.
    var subject: String? {
        switch self {
        case .storedQueue(let list), .connectionQueue(let list, _):
            "session '\(list.pattern.text)' of tenant '\(list.tenant)'"
        case .groupQueue(let list):
            "shared group '\(list.pattern.text)' of tenant '\(list.tenant)'"
        case .groups, .disconnectMatching, .disconnect, .expireSessions, .expireRetained,
            .publishOnce, .publishState, .retained, .prepare, .inboxQuery:
            nil
        }
    }
}
