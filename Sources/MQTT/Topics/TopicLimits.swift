/// The size limits on topic names and filters, from a tenant's settings.
@usableFromInline
package struct TopicLimits: Equatable, Sendable {
    /// The maximum size of the whole name or filter in bytes, including `$share` and the group
    /// name.
    @usableFromInline
    package var lengthMax: Int
    /// The maximum size of one level in bytes.
    @usableFromInline
    package var levelLengthMax: Int
    /// The maximum number of levels. For a shared filter, only the levels after the group name
    /// count.
    @usableFromInline
    package var levelsMax: Int

    @usableFromInline
    package init(lengthMax: Int, levelLengthMax: Int, levelsMax: Int) {
        self.lengthMax = lengthMax
        self.levelLengthMax = levelLengthMax
        self.levelsMax = levelsMax
    }

    /// The limits of the protocol itself.
    @usableFromInline
    package static let protocolLimits = TopicLimits(
        lengthMax: 65_535, levelLengthMax: 65_535, levelsMax: 65_536)

    /// The maximum size of a filter with a share name or a wildcard, regardless of the tenant's
    /// limits. A group's inbox name contains its filter, and the cursor from which matching resumes
    /// contains a filter's levels. Both have 16-bit length prefixes, and this limit leaves 255
    /// bytes for their other fields.
    @usableFromInline
    package static let patternLengthMax = 0xFF00
}

/// The reason why a topic name or filter is rejected.
@usableFromInline
package enum TopicFault: UInt8, Error, CaseIterable, Sendable {
    case empty
    case tooLong
    case tooManyLevels
    case levelTooLong
    case notText
    /// `+` or `#` in a topic name.
    case wildcardInName
    /// `+` or `#` does not fill its whole level.
    case wildcardInsideLevel
    /// `#` before the last level.
    case multiLevelNotLast
    case shareGroupEmpty
    case shareGroupWildcard
    /// `$share/group` is not followed by a filter.
    case shareFilterMissing

    /// Returns whether a topic filter with this fault is a protocol violation, rather than merely
    /// rejected.
    package func isMalformed(in version: ProtocolVersion) -> Bool {
        switch self {
        case .tooLong, .tooManyLevels, .levelTooLong: false
        case .empty, .notText, .wildcardInName, .wildcardInsideLevel, .multiLevelNotLast,
            .shareGroupWildcard:
            true
        // MQTT 3.x has no rules for shared subscriptions.
        case .shareGroupEmpty, .shareFilterMissing: version == .v5
        }
    }

    /// A short description of the fault.
    @usableFromInline
    package var what: StaticString {
        switch self {
        case .empty: "empty"
        case .tooLong: "too long"
        case .tooManyLevels: "too many levels"
        case .levelTooLong: "a level is too long"
        case .notText: "not valid UTF-8 text"
        case .wildcardInName: "wildcard in a topic name"
        case .wildcardInsideLevel: "wildcard does not fill its level"
        case .multiLevelNotLast: "# before the last level"
        case .shareGroupEmpty: "empty share name"
        case .shareGroupWildcard: "wildcard in the share name"
        case .shareFilterMissing: "no filter after the share name"
        }
    }
}
