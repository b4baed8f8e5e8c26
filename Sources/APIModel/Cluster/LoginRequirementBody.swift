/// Whether the cluster requires logins, and which nodes have some.
package struct LoginRequirementBody: ResponseBody {
    package let isRequired: Bool
    package let nodesWithLogins: [String]

    package init(isRequired: Bool, nodesWithLogins: [String]) {
        self.isRequired = isRequired
        self.nodesWithLogins = nodesWithLogins
    }
}
