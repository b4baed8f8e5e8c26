import NodeSetup
import Policy

extension UserFile {
    /// Reads EMQX's JSON list of users. Its members have the names of the columns of CSV.
    package init(
        json bytes: [UInt8], path: String, tenant: TenantName?, splitsNames: Bool,
        terms: ImportedCredential.Terms?
    ) throws(PolicyFileError) {
        self.init(tenant: tenant, splitsNames: splitsNames)
        for (line, json) in try JSONRecords.read(bytes, path: path) {
            try add(json.cells(line), line, terms)
        }
    }
}
