import Base

/// When a change to a setting takes effect.
package enum SettingEffect: Sendable {
    /// On existing connections, from the next packet or delivery that the setting applies to.
    case nextPacket
    /// From the next CONNECT, because the value is announced in CONNACK or determines how a session
    /// starts.
    case nextConnect
    /// Never. The setting is accepted for compatibility and causes a warning.
    case none

    /// The text for the reference page.
    package var explanation: String {
        switch self {
        case .nextPacket: "live"
        case .nextConnect: "next CONNECT"
        case .none: "none (accepted for compatibility)"
        }
    }
}

/// The unit of a numeric setting.
package enum SettingUnit: String, Sendable {
    case none = ""
    case bytes
    case bytesPerSecond = "bytes/s"
    case seconds
    case messages
    case perSecond = "1/s"
}

/// The stored form of a setting's value. Flags are 0 or 1, policies are their raw value, and lists
/// of names are text.
package enum SettingValue: Equatable, Sendable {
    case number(Int)
    case text(String)
}

/// Describes one tenant setting: its name, its field, its valid values and its meaning.
package struct SettingRow: Sendable {
    /// The setting's key path in `TenantSettings`, with its type and range.
    package enum Field: Sendable {
        case flag(WritableKeyPath<TenantSettings, Bool> & Sendable)
        /// `unlimited` is the number that the word `unlimited` stands for.
        case number(
            WritableKeyPath<TenantSettings, Int> & Sendable, ClosedRange<Int>, unlimited: Int?)
        /// The next two cases store nil for the value `auto`, whose behaviour no other value
        /// provides.
        case optionalFlag(WritableKeyPath<TenantSettings, Bool?> & Sendable)
        case optionalNumber(WritableKeyPath<TenantSettings, Int?> & Sendable, ClosedRange<Int>)
        case policy(WritableKeyPath<TenantSettings, SlowConsumerPolicy> & Sendable)
        /// The function returns the stored form of a text, or nil if it is not valid.
        case text(
            WritableKeyPath<TenantSettings, String> & Sendable, valid: String,
            @Sendable (String) -> String?)
    }

    /// The stored form of `auto`.
    private static let auto = -1
    /// Bounds a text setting, because every node keeps each tenant's settings in memory.
    private static let textBytesMax = 8_192

    /// The ID under which the value is stored. IDs are never reused.
    package let number: UInt16
    package let name: String
    package let field: Field
    package let unit: SettingUnit
    package let effect: SettingEffect
    package let meaning: String
    /// What applies without the setting, if that is not always `defaultValue`.
    package let conditionalDefault: String?

    init(
        _ number: UInt16, _ name: String, _ field: Field, _ unit: SettingUnit,
        _ effect: SettingEffect, _ meaning: String, conditionalDefault: String? = nil
    ) {
        self.number = number
        self.name = name
        self.field = field
        self.unit = unit
        self.effect = effect
        self.meaning = meaning
        self.conditionalDefault = conditionalDefault
    }

    package func read(_ settings: TenantSettings) -> SettingValue {
        switch field {
        case .flag(let path): .number(settings[keyPath: path] ? 1 : 0)
        case .number(let path, _, _): .number(settings[keyPath: path])
        case .optionalFlag(let path):
            .number(settings[keyPath: path].map { $0 ? 1 : 0 } ?? Self.auto)
        case .optionalNumber(let path, _): .number(settings[keyPath: path] ?? Self.auto)
        case .policy(let path): .number(Int(settings[keyPath: path].rawValue))
        case .text(let path, _, _): .text(settings[keyPath: path])
        }
    }

    /// Writes a value that `allows` has accepted.
    package func write(_ value: SettingValue, to settings: inout TenantSettings) {
        invariant(allows(value), "invalid value \(value) for setting \(name)")
        switch (field, value) {
        case (.flag(let path), .number(let value)): settings[keyPath: path] = value == 1
        case (.number(let path, _, _), .number(let value)): settings[keyPath: path] = value
        case (.optionalFlag(let path), .number(let value)):
            settings[keyPath: path] = value == Self.auto ? nil : value == 1
        case (.optionalNumber(let path, _), .number(let value)):
            settings[keyPath: path] = value == Self.auto ? nil : value
        case (.policy(let path), .number(let value)):
            settings[keyPath: path] = SlowConsumerPolicy(rawValue: UInt8(value)) ?? .dropNewest
        case (.text(let path, _, _), .text(let text)): settings[keyPath: path] = text
        case (.text, .number), (_, .text): break
        }
    }

    package func allows(_ value: SettingValue) -> Bool {
        switch (field, value) {
        case (.flag, .number(let value)): value == 0 || value == 1
        case (.number(_, let range, let unlimited), .number(let value)):
            range.contains(value) || value == unlimited
        case (.optionalFlag, .number(let value)): value == 0 || value == 1 || value == Self.auto
        case (.optionalNumber(_, let range), .number(let value)):
            range.contains(value) || value == Self.auto
        case (.policy, .number(let value)): (0..<SlowConsumerPolicy.allCases.count).contains(value)
        case (.text(_, _, let stored), .text(let text)):
            text.utf8.count <= Self.textBytesMax && stored(text) == text
        case (.text, .number), (_, .text): false
        }
    }

    /// Whether the value is a list of names, which a file may write as a sequence.
    package var isList: Bool { if case .text = defaultValue { true } else { false } }

    package var defaultValue: SettingValue { read(.standard) }

    /// Returns the value in configuration file syntax.
    package func text(_ value: SettingValue) -> String {
        switch (field, value) {
        case (.flag, .number(0)), (.optionalFlag, .number(0)): "false"
        case (.flag, .number(1)), (.optionalFlag, .number(1)): "true"
        case (.optionalFlag, .number(Self.auto)), (.optionalNumber, .number(Self.auto)): "auto"
        case (.number(_, _, let unlimited), .number(let value)) where value == unlimited:
            "unlimited"
        case (.policy, .number(let value)):
            SlowConsumerPolicy(rawValue: UInt8(clamping: value))?.name ?? String(value)
        case (_, .number(let value)): String(value)
        case (_, .text(let text)): text
        }
    }

    /// A description of the valid values.
    package var validText: String {
        switch field {
        case .flag: return "true or false"
        case .optionalFlag: return "true, false or auto"
        case .optionalNumber(_, let range):
            return "\(range.lowerBound) to \(range.upperBound), or auto"
        case .number(_, let range, let unlimited):
            let upper = range.upperBound == .max ? "" : String(range.upperBound)
            let span =
                upper.isEmpty ? "at least \(range.lowerBound)" : "\(range.lowerBound) to \(upper)"
            if unlimited == 0, range.contains(0) { return span + "; 0 is unlimited" }
            return unlimited == nil ? span : span + ", or unlimited"
        case .policy:
            return SlowConsumerPolicy.allCases.map(\.name).joined(separator: ", ")
        case .text(_, let valid, _): return valid
        }
    }

    /// Parses a value in configuration file syntax.
    package func parse(_ text: String) throws(SettingError) -> SettingValue {
        guard let value = value(in: text), allows(value) else {
            throw .badValue(setting: name, value: text, valid: validText)
        }
        return value
    }

    private func value(in text: String) -> SettingValue? {
        switch field {
        case .flag: Units.flag(text).map { .number($0 ? 1 : 0) }
        case .number(_, _, let unlimited):
            (text == "unlimited" ? unlimited : number(in: text)).map { .number($0) }
        case .optionalFlag:
            text == "auto" ? .number(Self.auto) : Units.flag(text).map { .number($0 ? 1 : 0) }
        case .optionalNumber:
            text == "auto" ? .number(Self.auto) : number(in: text).map { .number(max($0, 0)) }
        case .policy:
            SlowConsumerPolicy.allCases.first { $0.name == text }.map { .number(Int($0.rawValue)) }
        case .text(_, _, let stored): stored(text).map { .text($0) }
        }
    }

    private func number(in text: String) -> Int? {
        switch unit {
        case .bytes, .bytesPerSecond: Units.bytes(text)
        case .seconds: Int(text) ?? Units.duration(text).map { Int($0.components.seconds) }
        case .none, .messages, .perSecond: Int(text)
        }
    }
}

/// The reason why a setting was rejected. Each message names the setting and how to fix it.
package enum SettingError: Error, Equatable, CustomStringConvertible {
    case unknown(name: String, suggestion: String?)
    case badValue(setting: String, value: String, valid: String)
    case contradiction(String)

    package var description: String {
        switch self {
        case .unknown(let name, let suggestion):
            "unknown setting '\(name.escapedForLog)'"
                + (suggestion.map { "; did you mean '\($0)'?" } ?? "")
        case .badValue(let setting, let value, let valid):
            "\(setting): '\(value.escapedForLog)' is not allowed; it must be \(valid)"
        case .contradiction(let text): text
        }
    }
}
