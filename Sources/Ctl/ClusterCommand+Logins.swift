import APIModel
import Base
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

        /// What a cluster with logins begins to do when it activates a version that stores them.
        static func warnings(after upgrade: JSONView<FinalizedUpgradeBody>, _ client: APIClient)
            -> [String]
        {
            let before = UInt8(upgrade.cell(\.previousVersion)).map(ClusterVersion.init)
            let after = UInt8(upgrade.cell(\.activeVersion)).map(ClusterVersion.init)
            guard before?.storesLoginRequirement == false, after?.storesLoginRequirement == true,
                let state = try? client.send(.get, path).view(LoginRequirementBody.self),
                state[\.nodesWithLogins]?.list?.isEmpty == false
            else { return [] }
            return [
                "warning: nodes without logins now require an API key too, and refuse anonymous "
                    + "clients unless their authentication.order names anonymous"
            ]
        }

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let state = try client.send(.get, Self.path).view(LoginRequirementBody.self)
            let isRequired = state.isRequired == true
            guard clear else {
                let nodes = (state[\.nodesWithLogins]?.list ?? []).compactMap(\.text)
                let names = nodes.isEmpty ? "none" : nodes.joined(separator: ", ")
                let verb = isRequired ? "requires" : "does not require"
                var text = "The cluster \(verb) logins. Nodes with logins: \(names)."
                if !isRequired, !nodes.isEmpty {
                    text += "\nEvery node will require them after 'apus ctl cluster finalize'."
                }
                return CtlReport(json: state, text: text)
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
