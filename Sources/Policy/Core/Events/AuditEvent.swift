/// A request to the HTTP API that changes something, with its caller and its outcome.
public struct AuditEvent: Equatable, Sendable {
    /// The name of the API key, or empty if the request needed none.
    public var key = ""
    /// Where the key is kept: "file" or "store". "local" if the request needed none.
    public var keySource = ""
    /// The tenant that the key is limited to, or empty.
    public var keyTenant = ""
    public var role = ""
    /// The address of the client.
    public var peer = ""
    public var method: String
    /// The path and query, as sent.
    public var target: String
    /// The HTTP status of the response.
    public var status: Int
    /// The error code of a request that failed, or empty.
    public var code = ""
    /// What was changed, if the target does not say so.
    public var detail = ""
    /// True if the log may fold a flood of such events into a summary.
    package var isFoldable = false

    public init(method: String, target: String, status: Int) {
        self.method = method
        self.target = target
        self.status = status
    }

    var fields: [EventField] {
        let texts = [
            ("code", code), ("key", key), ("keySource", keySource), ("keyTenant", keyTenant),
            ("role", role), ("peer", peer), ("detail", detail),
        ]
        let request: [EventField] = [
            ("method", .text(method)), ("target", .text(target)), ("status", .number(status)),
        ]
        return request + texts.filter { !$0.1.isEmpty }.map { ($0.0, .text($0.1)) }
    }
}
