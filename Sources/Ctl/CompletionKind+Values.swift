import CommandLines
import NodeSetup
import Policy

/// The lists of values that shells offer.
extension CompletionKind {
    package static var roles: Self { .list(APIRole.allCases.map(\.rawValue)) }
    package static var algorithms: Self { .list(PasswordEntry.Algorithm.allCases.map(\.rawValue)) }
    static var logLevels: Self { .list(Configuration.LogLevel.allCases.map(\.rawValue)) }
    static var stores: Self { .list(["inbox", "retain", "dist", "system"]) }
    static var qos: Self { .list(["0", "1", "2"]) }
    static var tenantSettings: Self { .list(SettingTable.rows.map(\.name)) }

    package static var options: Self {
        let listeners = ListenerConfiguration.Kind.allCases.map { "listeners.\($0.rawValue)" }
        let settings = SettingTable.rows.map { "tenantDefaults.\($0.name)" }
        return .list(OptionTable.rows.map(\.name) + listeners + settings)
    }
}
