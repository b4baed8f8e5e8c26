/// The access rules of one tenant or of the whole cluster, as the text of a rule file.
///
/// ```
///   value:  format u8 (0 apus, 1 mosquitto) | text
/// ```
package struct StoredRules: StoredRecord {
    package static let kind = StoredKind.rules

    /// Nil if the rules apply to the clients of every tenant.
    package var tenant: TenantName?
    package var format: AccessFormat
    package var text: String

    package init(tenant: TenantName?, format: AccessFormat = .apus, text: String) {
        self.tenant = tenant
        self.format = format
        self.text = text
    }

    package var key: StoredKey { .rules(of: tenant) }

    /// Parses the text. That is slow for many rules, so do not call it on an event loop.
    package func table() throws(PolicyFileError) -> AccessTable {
        switch format {
        case .apus: try AccessFileDecoder.decode(Array(text.utf8), path: "rules")
        case .mosquitto: try MosquittoAccessDecoder.decode(Array(text.utf8), path: "rules")
        }
    }

    package var problem: String? {
        let limit =
            tenant == nil ? StoredLimits.clusterRulesBytesMax : StoredLimits.tenantRulesBytesMax
        guard text.utf8.count <= limit else {
            return "the rules exceed the limit of \(limit >> 20) MiB; use placeholders such as %u"
        }
        do {
            _ = try table()
            return nil
        } catch {
            return error.description
        }
    }

    package var value: [UInt8] { [format == .apus ? 0 : 1] + Array(text.utf8) }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let code = value.first, code <= 1 else { return nil }
        self.init(
            tenant: key.tenant, format: code == 0 ? .apus : .mosquitto,
            text: String(decoding: value.dropFirst(), as: UTF8.self))
    }
}
