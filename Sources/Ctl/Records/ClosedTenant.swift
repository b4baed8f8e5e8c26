import JSONCoding
import Policy

/// The settings with which an import creates a deleted tenant again. They turn off every version
/// of MQTT, so that the tenant's former clients cannot connect before its bans and rules are back.
enum ClosedTenant {
    private static let switches = ["MQTT3Enabled", "MQTT4Enabled", "MQTT5Enabled"]

    /// Whether an exported tenant admits no client: it is deleted, or an import has left it closed.
    static func matches(_ tenant: JSONValue) -> Bool {
        tenant["deleted"] == .flag(true)
            || switches.allSatisfy { tenant["settings"]?[$0] == .flag(false) }
    }

    /// The body of a request that stores a tenant, with the switches turned off.
    static func closing(_ body: JSONValue) -> JSONValue {
        let others = (body["settings"]?.members ?? []).filter {
            !switches.contains((try? SettingTable.row(named: $0.name))?.name ?? "")
        }
        let settings = others + switches.map { JSONMember($0, .flag(false)) }
        return body.setting("settings", to: .object(settings))
    }
}
