import Base

/// The table of all tenant settings. It drives parsing, validation, listing, the stored encoding
/// and the reference page.
///
/// `TenantSettings` holds the values and their defaults. A test checks that each of its fields has
/// exactly one row.
package enum SettingTable {
    package static let rows: [SettingRow] =
        bifroMQSettingRows + apusSettingRows + backendSettingRows

    static let indexByName: [String: Int] = Dictionary(
        uniqueKeysWithValues: rows.enumerated().map { ($1.name.lowercased(), $0) })

    static let indexByNumber: [UInt16: Int] = Dictionary(
        uniqueKeysWithValues: rows.enumerated().map { ($1.number, $0) })

    /// Returns the row with this name, ignoring case.
    package static func row(named name: String) throws(SettingError) -> SettingRow {
        guard let index = indexByName[name.lowercased()] else {
            throw .unknown(
                name: name, suggestion: EditDistance.closest(to: name, in: rows.map(\.name)))
        }
        return rows[index]
    }

    /// The row with exactly this name.
    package static func row(spelled name: String) -> SettingRow? { rows.first { $0.name == name } }

    package static func row(number: UInt16) -> SettingRow? {
        indexByNumber[number].map { rows[$0] }
    }

    /// The settings part of the reference page, in Markdown.
    package static var reference: String {
        SettingGroup.all.map(section(of:)).joined(separator: "\n")
    }

    private static func section(of group: SettingGroup) -> String {
        var page = "### \(group.name)\n\n"
        page += "| Setting | Default | Valid values | Unit | Changes apply | Description |\n"
        page += "|---|---|---|---|---|---|\n"
        for row in group.rows {
            let standard = row.conditionalDefault ?? row.text(row.defaultValue)
            page += "| `\(row.name)` | \(standard) | \(row.validText) "
            page += "| \(row.unit.rawValue) | \(row.effect.explanation) | \(row.meaning) |\n"
        }
        return page
    }
}
