import APIModel
import CommandLines
import JSONCoding

extension ClusterCommand {
    /// `apus ctl cluster login-requirement`.
    struct LoginRequirement: CtlSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "login-requirement",
            abstract: "Show whether the cluster requires logins, or clear that.",
            discussion: """
                Once any node has had a login method, every node requires an API key, and admits \
                anonymous clients only if its configuration names anonymous.
                """)

        private static let path = "cluster/login-requirement"

        @Flag(help: "Return to the defaults. No running node may have a login method.")
        var clear = false

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let state = try client.send(.get, Self.path).view(LoginRequirementBody.self)
            let isRequired = state.isRequired == true
            guard clear else {
                let nodes = (state[\.nodesWithLogins]?.list ?? []).compactMap(\.text)
                let names = nodes.isEmpty ? "none" : nodes.joined(separator: ", ")
                let verb = isRequired ? "requires" : "does not require"
                return CtlReport(
                    json: state, text: "The cluster \(verb) logins. Nodes with logins: \(names).")
            }
            _ = try client.send(.delete, Self.path)
            let warning =
                "warning: each node now admits anonymous clients from its own host, and without "
                + "admin.apiKeyFile, every process there is an administrator"
            return CtlReport(
                json: ["outcome": .text("cleared")], text: "The cluster does not require logins.",
                notes: isRequired ? [warning] : [], isUnchanged: !isRequired)
        }
    }
}
