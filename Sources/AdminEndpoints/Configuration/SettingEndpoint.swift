import APIModel
import Admin
import Policy

/// The endpoint that describes the tenant settings, for forms.
enum SettingEndpoint {
    static let routes = [
        Route("GET /api/v1/tenant-settings", .viewer, .anyKey, list)
    ]

    /// Each group with the numbers of its settings; see `SettingRow.number`.
    private static let groups: [(name: String, numbers: [UInt16])] = [
        ("Protocol", [3, 2, 1, 13, 25, 8, 108, 17, 24, 4]),
        ("Connections", [109, 111, 107, 104, 35, 140, 141, 190, 191, 192]),
        ("Sessions", [33, 34, 6, 112, 113, 110]),
        (
            "Queues and slow subscribers",
            [101, 36, 102, 151, 103, 37, 152, 153, 150, 106, 26, 181, 206]
        ),
        ("Topics and subscriptions", [16, 15, 14, 10, 11, 19, 29, 114, 115, 117, 118, 119, 120]),
        ("Shared subscriptions", [12, 105, 18, 30, 116, 130]),
        ("Retained messages", [9, 38, 124, 125, 126, 127, 128, 129]),
        ("Rates and fan-out", [20, 21, 22, 23, 121, 122, 123, 31, 32]),
        ("Backends and firmware", [200, 201, 202, 203, 204, 205, 207, 208]),
        ("Access and events", [7, 180, 160, 5]),
        ("Without effect", [27, 28]),
    ]

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<SettingListBody> {
        let items = groups.flatMap { group in
            group.numbers.compactMap(SettingTable.row(number:)).map {
                SettingBody($0, in: group.name)
            }
        }
        return .json(SettingListBody(groups: groups.map(\.name), items: items))
    }

}
