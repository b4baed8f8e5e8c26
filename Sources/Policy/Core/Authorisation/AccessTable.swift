import Base

/// All rules of a rule file. A reload either builds a new table or keeps the old one.
package struct AccessTable: Equatable, Sendable {
    /// The maximum number of rules in one file.
    package static let rulesMax = 100_000

    package private(set) var rules: [AccessRule]
    package var isDefaultAllow: Bool
    package let format: AccessFormat
    package let warnings: FileWarnings
    /// Indexes of the rules for exactly one user, by user; a file may have thousands of users.
    private var byUser: [String: [Int]] = [:]
    /// Indexes of the remaining rules for exactly one client, by client id.
    private var byClient: [String: [Int]] = [:]
    /// Indexes of all other rules.
    private var general: [Int] = []

    package init(
        _ rules: [AccessRule], isDefaultAllow: Bool, format: AccessFormat = .apus,
        warnings: FileWarnings = FileWarnings()
    ) {
        self.rules = rules
        self.isDefaultAllow = isDefaultAllow
        self.format = format
        self.warnings = warnings
        for (number, rule) in rules.enumerated() {
            if let user = rule.onlyUser {
                byUser[user, default: []].append(number)
            } else if let client = rule.onlyClient {
                byClient[client, default: []].append(number)
            } else {
                general.append(number)
            }
        }
    }

    /// Indexes of the rules that apply to a client, in ascending order. Clients with the same
    /// indexes have the same permissions.
    package func numbers(for client: ClientIdentity) -> [Int] {
        let user = format.userName(of: client)
        let qualified = format == .apus ? client.qualifiedNames : []
        let own =
            ([user] + qualified).flatMap { byUser[$0] ?? [] } + (byClient[client.clientID] ?? [])
        return (own + general).sorted().filter {
            rules[$0].applies(to: client, user: user, qualifiedNames: qualified)
        }
    }

    package func compile(_ numbers: [Int]) -> CompiledPermissions {
        CompiledPermissions(
            numbers.map { rules[$0] }, isDefaultAllow: isDefaultAllow, format: format)
    }

    static func emptyFileWarning(_ path: String) -> PolicyFileError {
        PolicyFileError(
            path: path, problem: "has no rules, so no client can publish or receive",
            remedy: "add a rule")
    }
}

/// The syntax and semantics of a rule file.
package enum AccessFormat: String, CaseIterable, Sendable {
    case apus
    case mosquitto

    /// The name that user rules and `%u` refer to. mosquitto has no tenants, so its rules see the
    /// whole login name.
    package func userName(of client: ClientIdentity) -> String {
        self == .mosquitto ? client.loginName : client.user
    }
}
