import Base
import JSONCoding
import Policy

/// The value of a tenant setting in JSON: a Boolean, an integer, or text in the syntax of the
/// configuration file.
package enum SettingJSON: Decodable, JSONWritable, Sendable {
    case flag(Bool)
    case number(Int)
    case string(String)

    package init(_ row: SettingRow, _ value: SettingValue) {
        let text = row.text(value)
        if case .text = value {
            self = .string(text)
        } else {
            self = Bool(text).map { .flag($0) } ?? Int(text).map { .number($0) } ?? .string(text)
        }
    }

    package static func object(_ values: [(row: SettingRow, value: SettingValue)]) -> [String:
        SettingJSON]
    {
        Dictionary(values.map { ($0.row.name, SettingJSON($0.row, $0.value)) }) { $1 }
    }

    /// The value in the syntax of the configuration file.
    package var text: String {
        switch self {
        case .flag(let flag): String(flag)
        case .number(let number): String(number)
        case .string(let text): text
        }
    }

    package init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        if let flag = try? value.decode(Bool.self) {
            self = .flag(flag)
        } else if let number = try? value.decode(Int.self) {
            self = .number(number)
        } else {
            self = .string(try value.decode(String.self))
        }
    }

    package func write(json writer: inout ByteWriter) {
        switch self {
        case .flag(let flag): flag.write(json: &writer)
        case .number(let number): number.write(json: &writer)
        case .string(let text): text.write(json: &writer)
        }
    }
}
