/// The access rules of one tenant or of the whole cluster, as the text of a rule file.
///
/// ```
///   value:  format u8 (0 apus, 1 mosquitto; plus 2 if locked) | text
/// ```
package struct StoredRules: StoredRecord {
    package static let kind = StoredKind.rules

    /// Nil if the rules apply to the clients of every tenant.
    package var tenant: TenantName?
    package var format: AccessFormat
    package var text: String
    /// Whether the tenant's own keys cannot change the rules. Needs cluster version 3.
    package var isLocked = false

    package init(tenant: TenantName?, format: AccessFormat = .apus, text: String) {
        self.tenant = tenant
        self.format = format
        self.text = text
    }

    package var key: StoredKey { .rules(of: tenant) }

    /// Parses the text. That is slow for many rules, so do not call it on an event loop.
    package func table() throws(PolicyFileError) -> AccessTable {
        try TextFile.refuseNUL(in: Array(text.utf8), path: "rules")
        var table =
            switch format {
            case .apus: try AccessFileDecoder.decode(Array(text.utf8), path: "rules")
            case .mosquitto: try MosquittoAccessDecoder.decode(Array(text.utf8), path: "rules")
            }
        table.isOfOneTenant = tenant != nil
        return table
    }

    package var bytesMax: Int {
        tenant == nil ? StoredLimits.clusterRulesBytesMax : StoredLimits.tenantRulesBytesMax
    }

    package var problem: String? {
        guard text.utf8.count <= bytesMax else {
            let limit = "\(bytesMax >> 20) MiB"
            return "the rules exceed the limit of \(limit); use placeholders such as %u"
        }
        do {
            _ = try table()
            return nil
        } catch {
            return error.description
        }
    }

    package var value: [UInt8] {
        let code: UInt8 = (format == .apus ? 0 : 1) | (isLocked ? 2 : 0)
        return [code] + Array(text.utf8)
    }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let code = value.first, code <= 3 else { return nil }
        self.init(
            tenant: key.tenant, format: code & 1 == 0 ? .apus : .mosquitto,
            text: String(decoding: value.dropFirst(), as: UTF8.self))
        isLocked = code & 2 != 0
    }
}
