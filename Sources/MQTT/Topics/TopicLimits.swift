/// How large topic names and filters may be: settings of a tenant.
@usableFromInline
package struct TopicLimits: Equatable, Sendable {
    /// Bytes of the whole name or filter, `$share` and group included.
    @usableFromInline
    package var lengthMax: Int
    /// Bytes of one level.
    @usableFromInline
    package var levelLengthMax: Int
    /// Levels; of a shared filter those behind the group.
    @usableFromInline
    package var levelsMax: Int

    @usableFromInline
    package init(lengthMax: Int, levelLengthMax: Int, levelsMax: Int) {
        self.lengthMax = lengthMax
        self.levelLengthMax = levelLengthMax
        self.levelsMax = levelsMax
    }

    /// What the protocol itself allows.
    @usableFromInline
    package static let protocolLimits = TopicLimits(
        lengthMax: 65_535, levelLengthMax: 65_535, levelsMax: 65_536)

    /// Bytes of a filter with a share name or a wildcard, whatever the limits say. A group's inbox
    /// is named after its filter, and where the matching of a topic goes on is told by the levels
    /// of one, both behind 16-bit lengths: 255 bytes are left for what is written beside them.
    @usableFromInline
    package static let patternLengthMax = 0xFF00
}

/// Why a topic name or filter is refused.
@usableFromInline
package enum TopicFault: UInt8, Error, CaseIterable, Sendable {
    case empty
    case tooLong
    case tooManyLevels
    case levelTooLong
    case notText
    /// `+` or `#` in a topic name.
    case wildcardInName
    /// `+` or `#` beside other characters of its level.
    case wildcardInsideLevel
    /// `#` before the last level.
    case multiLevelNotLast
    case shareGroupEmpty
    case shareGroupWildcard
    /// `$share/group` without a filter behind it.
    case shareFilterMissing

    /// Whether a topic filter with this fault is a protocol violation, not just refused.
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

    /// What is wrong, as a phrase.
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
