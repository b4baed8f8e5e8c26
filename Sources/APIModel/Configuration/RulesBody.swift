import Policy

/// A stored rule set.
package struct RulesBody: ResponseBody {
    package let tenant: String?
    package let format: String
    package var text: String?
    package let byteCount: Int
    package let locked: Bool?
    package let revision: UInt64
    package var warnings: [String]?

    package init(_ rules: StoredRules, _ revision: UInt64) {
        tenant = rules.tenant?.text
        format = rules.format.rawValue
        byteCount = rules.text.utf8.count
        locked = rules.isLocked ? true : nil
        self.revision = revision
    }
}

/// A rule set to store.
package struct RulesRequestBody: Decodable {
    package var text: String
    package var format: String?
    package var locked: Bool?
    package var keepIneffective: Bool?
}

/// The rule file of a node.
package struct RuleFileBody: ResponseBody {
    package let path, format, text: String

    package init(path: String, format: String, text: String) {
        self.path = path
        self.format = format
        self.text = text
    }
}
