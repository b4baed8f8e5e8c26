import CommandLines
import Policy

/// The kinds of records in the file of `apus ctl export`, in the order of an import.
///
/// What restricts access comes before what grants it, and what keeps messages comes before those
/// who publish them. An import stops at its first failure, so it never stores a user without the
/// rules and bans of the file.
enum RecordKind: String, CaseIterable, ExpressibleByArgument {
    case tenants, bans, rules, streams, groups, sinks, sources, users, keys, balancer, voters

    /// The kinds that `POST /export/records` returns. A new `StoredKind` fails to compile until
    /// it can be imported.
    static var stored: [RecordKind] {
        StoredKind.allCases.flatMap { kind -> [RecordKind] in
            switch kind {
            case .tenant: [.tenants]
            case .user: [.users]
            case .rules: [.rules]
            case .ban: [.bans]
            case .apiKey: [.keys]
            case .connector: [.sinks, .sources]
            case .stream: [.streams]
            case .group: [.groups]
            // A deleted tenant is a record of the kind `tenants`.
            case .deletedTenant, .purge, .restorePause, .loginRequirement: []
            }
        }
    }

    /// The members that a record may have besides `kind`. Any other is refused: a mistyped
    /// `tenant` would otherwise make a key or a rule set valid for the whole cluster.
    var members: [String] {
        switch self {
        case .tenants: ["name", "settings", "deleted"]
        case .bans:
            BansCommand.Kind.names + ["tenant", "expiresAt", "reason", "locked", "noWill"]
        case .rules: ["tenant", "format", "text", "locked"]
        case .streams, .groups: ["name", "tenant", "definition"]
        case .sinks, .sources: ["name", "paused", "definition"]
        case .users: ["name", "tenant", "passwordHash"]
        case .keys: ["name", "tenant", "role", "sha256", "expiresAt"]
        case .balancer: ["paused"]
        case .voters: ["store", "voters"]
        }
    }
}
