/// What an API key may do.
///
/// ```
///   admin ── operator ─┬─ viewer ── metrics
///                      └─ publisher
/// ```
package enum APIRole: String, CaseIterable, Codable, Sendable {
    /// Reads state, but changes nothing.
    case viewer
    /// Also acts on clients and messages, and does routine maintenance.
    case `operator`
    /// Also changes who has access, and the members of the cluster.
    case admin
    /// Only reads metrics.
    case metrics
    /// Only publishes messages, and gets the replies to its own requests.
    case publisher

    /// The names, for help and error messages.
    package static let choices = "viewer, operator, admin, metrics or publisher"

    /// Whether this role may do all that `other` may.
    package func includes(_ other: APIRole) -> Bool {
        switch self {
        case .admin: true
        case .operator: other != .admin
        case .viewer: other == .viewer || other == .metrics
        case .metrics, .publisher: other == self
        }
    }
}
