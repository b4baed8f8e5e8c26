import APIModel
import CommandLines

/// `apus ctl balancer`: shows and controls automatic splits and moves in the whole cluster.
struct BalancerCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "balancer", abstract: "Show, pause or resume automatic splits and moves.",
        subcommands: [Status.self, Pause.self, Resume.self])

    private static func setPaused(_ isPaused: Bool, _ client: APIClient) throws(CtlError)
        -> CtlReport
    {
        let before = try client.current(APIPath("cluster", "balancer"))?.view(BalancerBody.self)
        try client.send(isPaused ? .post : .delete, "cluster/balancer/pause")
        return CtlReport(
            json: ["isPaused": .flag(isPaused)],
            text: "The balancer is \(isPaused ? "paused" : "not paused").",
            isUnchanged: before?.isPaused == isPaused)
    }

    /// `apus ctl balancer status`.
    struct Status: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the load of every loop, and the balancer's recent decisions.")

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let response = try client.send(.get, "cluster/balancer").view(BalancerBody.self)
            let isPaused = response.isPaused == true
            let named = NodeNames(client).apply(to: response)
            let loops = try named.list(\.loops).map {
                $0.cells(\.node, \.loop, \.utilizationPercent, \.rangesLed, \.load)
            }
            let decisions = try named.list(\.decisions).map(Self.row(of:))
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

        private static func row(of decision: JSONView<BalancerDecisionBody>) -> [String] {
            let places = [
                decision.cells(\.node, \.loop), decision.cells(\.targetNode, \.targetLoop),
            ].map {
                $0[1] == "-" ? $0[0] : $0.joined(separator: "/")
            }
            return decision.cells(\.decidedAt, \.action, \.range) + places
                + decision.cells(\.load, \.bytes, \.outcome, \.reason)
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

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try BalancerCommand.setPaused(true, client)
        }
    }

    /// `apus ctl balancer resume`.
    struct Resume: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "Resume a paused balancer.")

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try BalancerCommand.setPaused(false, client)
        }
    }
}
