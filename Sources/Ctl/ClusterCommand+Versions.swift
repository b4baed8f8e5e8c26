import ArgumentParser

extension ClusterCommand {
    /// `apus ctl cluster version`.
    struct Version: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the active cluster version and the versions that each node works with.")

        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let response = try client.send(.get, "cluster/version")
            let head = ["ID", "RELEASE", "OLDEST", "NEWEST", "CURRENT", "NAME"]
            let fields = ["id", "release", "oldestVersion", "newestVersion", "isCurrent", "name"]
            let rows = try response.items("nodes").map { fields.map($0.cell) }
            let target = response.cell("targetVersion")
            var summary = "The active cluster version is \(response.cell("activeVersion"))."
            if response["canFinalize"]?.flag == true {
                summary += " 'apus ctl cluster finalize' raises it to \(target)."
            } else if response["targetVersion"] != response["activeVersion"] {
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

        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let response = try client.send(.post, "cluster/finalize")
            let isUnchanged = response["previousVersion"] == response["activeVersion"]
            let word = isUnchanged ? "already" : "now"
            let repair =
                response["isRepairing"]?.flag == true
                ? " Routes and queues are still being repaired after an earlier recovery; repeat "
                    + "this command to wait for that." : ""
            return CtlReport(
                json: response,
                text: "The active cluster version is \(word) \(response.cell("activeVersion"))."
                    + repair,
                isUnchanged: isUnchanged)
        }
    }
}
