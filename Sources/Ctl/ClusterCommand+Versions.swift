import APIModel
import CommandLines

extension ClusterCommand {
    /// `apus ctl cluster version`.
    struct Version: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the active cluster version and the versions that each node works with.")

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let response = try client.send(.get, "cluster/version").view(ClusterVersionBody.self)
            let head = ["ID", "RELEASE", "OLDEST", "NEWEST", "CURRENT", "NAME"]
            let rows = try response.list(\.nodes).map {
                $0.cells(\.id, \.release, \.oldestVersion, \.newestVersion, \.isCurrent, \.name)
            }
            let target = response.cell(\.targetVersion)
            var summary = "The active cluster version is \(response.cell(\.activeVersion))."
            if response.canFinalize == true {
                summary += " 'apus ctl cluster finalize' raises it to \(target)."
            } else if response.targetVersion != response.activeVersion {
                summary += " Version \(target) needs every node to be up and upgraded."
            }
            return CtlReport(
                json: response, text: CtlReport.table([head] + rows) + "\n\n" + summary)
        }
    }

    /// `apus ctl cluster finalize`.
    struct Finalize: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Finish an upgrade by activating the new cluster version. Cannot be undone.",
            discussion: """
                Every node must be up and upgraded. Afterwards no node can be rolled back to a \
                release that lacks the new version.
                """)

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let response = try client.send(.post, "cluster/finalize").view(
                FinalizedUpgradeBody.self)
            let isUnchanged = response.previousVersion == response.activeVersion
            let word = isUnchanged ? "already" : "now"
            return CtlReport(
                json: response,
                text: "The active cluster version is \(word) \(response.cell(\.activeVersion)).",
                notes: LoginRequirement.warnings(after: response, client), isUnchanged: isUnchanged)
        }
    }
}
