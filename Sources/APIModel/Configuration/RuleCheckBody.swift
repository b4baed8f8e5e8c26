import Policy

/// A draft of a rule set to check, and a client to try.
package struct RuleCheckRequestBody: Decodable {
    /// A client and a topic.
    package struct Query: Decodable {
        package let topic: String
        package let client, user, tenant, address, listener: String?
        package let qos: Int?
        package let retain: Bool?
    }

    package let text, format: String?
    package let `try`: Query?
}

/// The result of checking a rule set.
package struct RuleCheckBody: ResponseBody {
    /// What the rules let one client do.
    package struct Trial: ResponseBody {
        package let tenant, user: String
        package let notes: [String]
        package let results: [Decision]

        package init(tenant: String, user: String, notes: [String], results: [Decision]) {
            self.tenant = tenant
            self.user = user
            self.notes = notes
            self.results = results
        }
    }

    /// Whether one action is allowed, and by which rule.
    package struct Decision: ResponseBody {
        package let action, text: String
        package let allowed, allowedNow, partly: Bool
        package let set: String?
        package let line: Int?

        package init(
            _ action: String, _ decision: RuleTrial.Decision, isAllowedNow: Bool, text: String
        ) {
            self.action = action
            self.text = text
            allowed = decision.isAllowed
            allowedNow = isAllowedNow
            partly = decision.isPartial
            set = decision.set?.rawValue
            line = decision.isPartial ? nil : decision.line
        }
    }

    package let valid: Bool
    package let error: RuleRemarkBody?
    package var warnings: [RuleRemarkBody] = []
    package var ruleCount: Int?
    package var revision: UInt64?
    package var trial: Trial?

    package init(error: RuleRemarkBody?) {
        valid = error == nil
        self.error = error
    }
}

/// An error or a warning about a rule set.
package struct RuleRemarkBody: ResponseBody {
    package let line: Int?
    package let text: String

    package init(line: Int?, text: String) {
        self.line = line
        self.text = text
    }
}
