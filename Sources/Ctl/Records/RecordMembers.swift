import Base
import JSONCoding
import Policy

/// Reads the members of a record of an export. No error quotes a value, which may be a secret.
struct RecordMembers {
    /// A smaller time is in seconds, and its record would be skipped as expired.
    private static let millisecondsMin = 1 << 36
    /// The end of the year 9999, as in the API.
    private static let millisecondsMax = 253_402_300_799_999

    let json: JSONValue

    func missing(_ name: String) -> CtlError { CtlError(.usage, "'\(name)' is missing") }

    func text(_ name: String) throws(CtlError) -> String {
        guard let text = try optional(name, "a string", { $0.text }) else { throw missing(name) }
        return text
    }

    func flag(_ name: String) throws(CtlError) -> Bool? {
        try optional(name, "true or false") { $0.flag }
    }

    func number(_ name: String) throws(CtlError) -> Int? {
        try optional(name, "a whole number") { $0.integer }
    }

    func tenant(_ name: String = "tenant") throws(CtlError) -> TenantName {
        guard let tenant = TenantName(try text(name)) else {
            throw CtlError(.usage, "'\(name)' is not a valid name of a tenant")
        }
        return tenant
    }

    /// Nil stands for the whole cluster.
    func tenantOrCluster() throws(CtlError) -> TenantName? {
        guard json["tenant"] != nil else { return nil }
        return try tenant()
    }

    /// As in the API, the record of a tenant is locked unless it says otherwise.
    func isLocked() throws(CtlError) -> Bool {
        try flag("locked") != false && json["tenant"] != nil
    }

    func expiry() throws(CtlError) -> WallTime? {
        guard let time = try number("expiresAt") else { return nil }
        guard (Self.millisecondsMin...Self.millisecondsMax).contains(time) else {
            throw CtlError(.usage, "'expiresAt' must be in milliseconds since 1970")
        }
        return WallTime(milliseconds: UInt64(time))
    }

    private func optional<Value>(_ name: String, _ expected: String, _ read: (JSONValue) -> Value?)
        throws(CtlError) -> Value?
    {
        guard let member = json[name] else { return nil }
        guard let value = read(member) else {
            throw CtlError(.usage, "'\(name)' must be \(expected)")
        }
        return value
    }
}
