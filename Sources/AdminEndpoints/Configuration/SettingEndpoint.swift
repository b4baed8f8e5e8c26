import APIModel
import Admin
import Policy

/// The endpoint that describes the tenant settings, for forms.
enum SettingEndpoint {
    static let routes = [
        Route("GET /api/v1/tenant-settings", .viewer, .anyKey, list)
    ]

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<SettingListBody> {
        let groups = SettingGroup.all
        let items = groups.flatMap { group in group.rows.map { SettingBody($0, in: group.name) } }
        return .json(SettingListBody(groups: groups.map(\.name), items: items))
    }
}
