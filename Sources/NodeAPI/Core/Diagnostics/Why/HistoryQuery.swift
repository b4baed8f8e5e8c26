import Base
import Policy

/// Selects the newest drops or refusals of a worker.
package struct HistoryQuery: Equatable, Sendable {
    /// Nil for all tenants.
    package var tenant: TenantName?
    /// False for a tenant's key, which sees no refusal that may belong to another tenant.
    package var maySeeAllTenants = false
    /// The start of the client ID, or with `isExactID` all of it.
    package var clientID: [UInt8] = []
    package var isExactID = false
    package var limit = DiagnosticLimits.dropsShown

    package init(tenant: TenantName?) { self.tenant = tenant }

    /// Returns a test for a tenant's name, a shortened client ID, and the hash of the whole ID.
    package func matcher() -> (_ tenant: String, _ clientID: String, _ hash: UInt64) -> Bool {
        let (whole, start) = (
            BucketHash.hash(clientID), clientID.prefix(DiagnosticLimits.nameBytes)
        )
        return { name, text, hash in
            guard tenant.map({ $0.text == name }) ?? maySeeAllTenants else { return false }
            return isExactID ? hash == whole : text.utf8.starts(with: start)
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(optional: tenant) { $0.append(text: $1.text) }
        writer.append(flag: maySeeAllTenants)
        writer.append(lengthPrefixed16: clientID)
        writer.append(flag: isExactID)
        writer.append(amount: limit)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        if try reader.flag(bytes) { tenant = try reader.tenant(bytes) }
        maySeeAllTenants = try reader.flag(bytes)
        clientID = try reader.bytes16(bytes)
        isExactID = try reader.flag(bytes)
        limit = try reader.amount(bytes)
    }
}
