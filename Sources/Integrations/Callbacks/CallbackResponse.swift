import Policy

/// A callback's decision.
struct CallbackResponse: CacheableResponse {
    enum Result: String, Sendable {
        case allow
        case deny
        case ignore
    }

    let result: Result
    /// For the log.
    private let reason: String?
    /// What the `allow` of a login states.
    var identity = ExternalIdentity(method: .service, tenant: .unstated)
    /// Set if a login is denied because the client belongs to another server.
    var redirect: AuthenticationRefusal?
    /// The size of the body.
    var bytes = 0

    /// A denial and not a failure, because `ByPassPermCheckError` would let the client through.
    static let requestTooLong = CallbackResponse(
        .deny,
        reason: "not asked, because the request is longer than "
            + "\(CallbackLimits.requestBytesMax) bytes")

    init(_ result: Result, reason: String? = nil) {
        self.result = result
        self.reason = reason.map { String($0.unicodeScalars.prefix(256)) }
    }

    var isAllowing: Bool { result == .allow }
    var expiry: Double? { identity.expiry }
    var denial: String { "denied by the callback" + (reason.map { ": " + $0 } ?? "") }
}
