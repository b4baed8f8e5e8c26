/// What an API key may do. Each role includes the roles before it.
package enum APIRole: String, CaseIterable, Comparable, Codable, Sendable {
    /// Reads state, but changes nothing.
    case viewer
    /// Also acts on clients and messages, and does routine maintenance.
    case `operator`
    /// Also changes who has access, and the members of the cluster.
    case admin

    package static func < (left: APIRole, right: APIRole) -> Bool { left.rank < right.rank }

    private var rank: Int {
        switch self {
        case .viewer: 0
        case .operator: 1
        case .admin: 2
        }
    }
}
