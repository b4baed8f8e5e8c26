/// The result of an import that stores all its records or none.
package struct ImportedBody: ResponseBody {
    /// A secret that the import has generated.
    package struct Secret: ResponseBody {
        package let name, tenant, secret: String

        package init(name: String, tenant: String, secret: String) {
            self.name = name
            self.tenant = tenant
            self.secret = secret
        }
    }

    package let created, replaced: Int
    /// Those of the replaced records that were equal already; nil for none.
    package var unchanged: Int?
    package var skipped: Int?
    package var secrets: [Secret]?
    package var warnings: [String]?

    /// `existed` says for each stored record whether it replaced another.
    package init(existed: [Bool]) {
        created = existed.count { !$0 }
        replaced = existed.count { $0 }
    }
}

/// The result of an import whose items succeed or fail separately.
package struct ImportOutcomeBody: ResponseBody {
    package var created = 0, replaced = 0, unchanged = 0, skipped = 0
    package var failures: [String] = []

    package init() {}
}
