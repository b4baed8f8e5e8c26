import Base

/// The settings that were set explicitly for a tenant, in the sparse form in which they are
/// configured and stored.
///
/// A setting that is not set follows the default, even if a later release changes that default.
///
/// The stored format, version 1, is `version 1 byte | count 2 | count times (row number 2 | value
/// 8)`, big-endian, in ascending row order. Rows that this release does not know are preserved and
/// written back.
///
/// Version 2 is written only if a value is text. It puts a kind before each value: `0 | number 8`
/// or `1 | length 2 | text`.
package struct TenantOverrides: Equatable, Sendable, WireRecord {
    static let formatVersion: UInt8 = 1
    static let formatVersionWithTexts: UInt8 = 2

    /// Values by row number. Each was validated by its row when it was set.
    private var values: [UInt16: SettingValue]

    package init() { values = [:] }

    package var isEmpty: Bool { values.isEmpty }
    package var count: Int { values.count }

    /// Sets a value given in configuration file syntax.
    package mutating func set(_ name: String, to text: String) throws(SettingError) {
        let row = try SettingTable.row(named: name)
        values[row.number] = try row.parse(text)
    }

    /// Sets a value by row.
    package mutating func set(_ row: SettingRow, to value: SettingValue) throws(SettingError) {
        guard row.allows(value) else {
            throw .badValue(setting: row.name, value: row.text(value), valid: row.validText)
        }
        values[row.number] = value
    }

    /// Resets a setting to its default.
    package mutating func clear(_ name: String) throws(SettingError) {
        values[try SettingTable.row(named: name).number] = nil
    }

    package func value(of row: SettingRow) -> SettingValue? { values[row.number] }

    /// Nil if `MountPoints` is not set.
    package var mountPoints: String? {
        if case .text(let text)? = values[Self.mountPointsNumber] { text } else { nil }
    }

    private static let mountPointsNumber =
        SettingTable.rows.first { $0.name == "MountPoints" }?.number ?? 0

    /// The settings that are set, in table order.
    package var listing: [(row: SettingRow, value: SettingValue)] {
        SettingTable.rows.compactMap { row in values[row.number].map { (row, $0) } }
    }

    /// Returns `base` with these values applied. Values that are no longer valid for their row are
    /// skipped.
    package func applied(to base: TenantSettings) -> TenantSettings {
        var settings = base
        for (row, value) in listing where row.allows(value) { row.write(value, to: &settings) }
        return settings
    }

    /// Returns errors for the conflicts that arise when these values are applied to `base`, and
    /// warnings for settings that have no effect.
    package func check(over base: TenantSettings = .standard) -> (
        errors: [String], warnings: [String]
    ) {
        let warnings = listing.filter { $0.row.effect == .none }.map {
            "\($0.row.name) has no effect: \($0.row.meaning)"
        }
        return (applied(to: base).contradictions, warnings)
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        let hasTexts = values.values.contains { if case .text = $0 { true } else { false } }
        var version = hasTexts ? Self.formatVersionWithTexts : Self.formatVersion
        wire.field(&version)
        let hasKinds = version == Self.formatVersionWithTexts
        wire.require(hasKinds || version == Self.formatVersion)
        var rows = values.sorted { $0.key < $1.key }
        wire.list(&rows, .u16, blank: (key: 0, value: .number(0))) { wire, row in
            wire.field(&row.key)
            row.value.code(&wire, hasKind: hasKinds)
        }
        for row in rows { values[row.key] = row.value }
        wire.require(wire.unread.isEmpty)
    }
}

extension SettingValue {
    fileprivate mutating func code(_ wire: inout Wire, hasKind: Bool) {
        var (isText, text, bits) = (false, "", UInt64(0))
        switch self {
        case .number(let number): bits = UInt64(truncatingIfNeeded: number)
        case .text(let value): (isText, text) = (true, value)
        }
        if hasKind { wire.field(&isText) }
        if isText { wire.field(&text) } else { wire.field(&bits) }
        self = isText ? .text(text) : .number(Int(truncatingIfNeeded: bits))
    }
}
