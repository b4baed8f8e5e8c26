/// The tenant settings of one subject, as the reference page and the console list them.
package struct SettingGroup: Sendable {
    /// The groups that most users need come first. A test checks that each setting is in one group.
    package static let all: [SettingGroup] = [
        SettingGroup("Protocol", [3, 2, 1, 13, 25, 8, 108, 17, 4]),
        SettingGroup("Connections", [109, 111, 107, 104, 35, 140, 190, 191, 192]),
        SettingGroup("Sessions", [33, 34, 112, 113, 110]),
        SettingGroup("Queues and slow subscribers", [101, 153, 36, 102, 103, 37, 206, 181]),
        SettingGroup("Topics and subscriptions", [16, 15, 10, 19, 114, 115]),
        SettingGroup("Shared subscriptions", [12, 105, 18, 116, 130]),
        SettingGroup("Retained messages", [9, 38, 124, 125]),
        SettingGroup("Rates", [20, 22, 23, 121]),
        SettingGroup("Backends and firmware", [200, 201, 202, 203, 204, 207, 208]),
        SettingGroup("Access and events", [7, 180, 160, 5]),
        SettingGroup("Tuning", [152, 150, 151, 141, 21, 106, 26]),
        SettingGroup(
            "Further settings of BifroMQ",
            [6, 11, 14, 24, 29, 30, 31, 32, 117, 118, 119, 120, 122, 123, 126, 127, 128, 129]),
        SettingGroup("Without effect", [27, 28]),
    ]

    package let name: String
    package let rows: [SettingRow]

    /// See `SettingRow.number`.
    private init(_ name: String, _ numbers: [UInt16]) {
        self.name = name
        rows = numbers.compactMap(SettingTable.row(number:))
    }
}
