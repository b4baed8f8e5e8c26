import JSONCoding
import Policy

/// The description of a tenant setting, for forms.
package struct SettingBody: ResponseBody {
    package let name, group, description, type, valid, applies: String
    package let unit: String?
    package let `default`: SettingJSON
    package let choices: [String]
    package let minimum, maximum: Int?

    package init(_ row: SettingRow, in group: String) {
        let (type, choices, range): (String, [String], ClosedRange<Int>?) =
            switch row.field {
            case .flag: ("flag", ["true", "false"], nil)
            case .optionalFlag: ("choice", ["auto", "true", "false"], nil)
            case .number(_, let range, let unlimited):
                ("number", unlimited == nil ? [] : ["unlimited"], range)
            case .optionalNumber(_, let range): ("number", ["auto"], range)
            case .policy: ("choice", SlowConsumerPolicy.allCases.map(\.name), nil)
            case .text: ("text", [], nil)
            }
        name = row.name
        self.group = group
        description = row.conditionalDefault.map { "\(row.meaning) Default: \($0)." } ?? row.meaning
        self.type = type
        valid = row.validText
        applies = row.effect.explanation
        unit = row.unit.rawValue.nonEmpty
        self.default = SettingJSON(row, row.defaultValue)
        self.choices = choices
        minimum = range?.lowerBound
        maximum = range?.upperBound == .max ? nil : range?.upperBound
    }
}

/// All tenant settings, and the order of their groups.
package struct SettingListBody: ResponseBody {
    package let groups: [String]
    package let items: [SettingBody]

    package init(groups: [String], items: [SettingBody]) {
        self.groups = groups
        self.items = items
    }
}
