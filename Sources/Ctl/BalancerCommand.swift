import ArgumentParser
import FoundationEssentials
import JSONCoding

/// `apus ctl balancer`: shows and controls automatic splits and moves in the whole cluster.
struct BalancerCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "balancer", abstract: "Show, pause or resume automatic splits and moves.",
        subcommands: [Status.self, Pause.self, Resume.self])

    private static func setPaused(_ isPaused: Bool, _ client: APIClient) throws(CtlError)
        -> CtlReport
    {
        let before = try client.current(APIPath("cluster", "balancer"))
        try client.send(isPaused ? .post : .delete, "cluster/balancer/pause")
        return CtlReport(
            json: ["isPaused": .flag(isPaused)],
            text: "The balancer is \(isPaused ? "paused" : "not paused").",
            isUnchanged: before?["isPaused"]?.flag == isPaused)
    }

    /// `apus ctl balancer status`.
    struct Status: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the load of every loop, and the balancer's recent decisions.")

        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let response = try client.send(.get, "cluster/balancer")
            let isPaused = response["isPaused"]?.flag == true
            let named = NodeNames(client).apply(to: response)
            let loops = try named.items("loops").map {
                ["node", "loop", "utilizationPercent", "rangesLed", "load"].map($0.cell)
            }
            let decisions = try named.items("decisions").map(Self.row(of:))
            let head = [
                "TIME", "ACTION", "RANGE", "FROM", "TO", "LOAD", "BYTES", "OUTCOME", "REASON",
            ]
            let parts = [
                "The balancer is \(isPaused ? "paused" : "not paused").",
                CtlReport.table([["NODE", "LOOP", "BUSY%", "LEADS", "LOAD"]] + loops),
                decisions.isEmpty ? "No recent decisions." : CtlReport.table([head] + decisions),
            ]
            return CtlReport(json: response, text: parts.joined(separator: "\n\n"))
        }

        private static func row(of decision: JSONValue) -> [String] {
            let seconds = TimeInterval((decision["decidedAt"]?.integer ?? 0) / 1_000)
            let places = [["node", "loop"], ["targetNode", "targetLoop"]].map { fields in
                decision.cell(fields[0])
                    + (decision[fields[1]] == nil ? "" : "/" + decision.cell(fields[1]))
            }
            let time = Date(timeIntervalSince1970: seconds).formatted(.iso8601)
            return [time, decision.cell("action"), decision.cell("range")] + places
                + ["load", "bytes", "outcome", "reason"].map(decision.cell)
        }
    }

    /// `apus ctl balancer pause`.
    struct Pause: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Stop automatic splits and the spreading of leaders and homes.",
            discussion: """
                The balancer stays paused until 'resume', even across restarts. Until then, a \
                node that joins does not take over its share of the replicas. The replicas of \
                nodes that leave or die are still replaced, and 'apus ctl range' still works.
                """)

        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try BalancerCommand.setPaused(true, client)
        }
    }

    /// `apus ctl balancer resume`.
    struct Resume: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "Resume a paused balancer.")

        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try BalancerCommand.setPaused(false, client)
        }
    }
}
