import APIModel
import Base
import CommandLines
import EventLoops
import JSONCoding
import NodeAPI

extension ClusterCommand {
    /// `apus ctl cluster rebalance`.
    struct Rebalance: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Move connections from fuller to emptier nodes.",
            discussion: """
                The fuller nodes fail /readyz, and then disconnect their surplus. MQTT 5 clients \
                receive the cluster.clientAddress of an emptier node. Persistent sessions keep \
                their messages, and a client that reconnects in time publishes no will. Clean \
                sessions with subscriptions stay. With --no-lossless they move last, and miss \
                what is published meanwhile.
                """)

        private static let path = "cluster/rebalance"
        private static let silenceMax = Duration.seconds(10)
        private static let standard = RebalanceOptions()

        @Option(help: "Clients per second in the whole cluster. (default: \(standard.rate))")
        var rate: Int?

        @Option(
            help:
                "Accepted percent off the mean. (default: \(standard.tolerancePercent))"
        )
        var tolerance: Int?

        @Option(
            help:
                "Time for load balancers to notice. (default: \(standard.delaySeconds)s)"
        )
        var delay: Seconds?

        @Flag(
            inversion: .prefixedNo,
            help: "Leave clients connected that could miss a message. (default: --lossless)")
        var lossless: Bool?

        @Flag(help: "Show the running or last rebalance.")
        var status = false

        @Flag(help: "Stop the running rebalance.")
        var stop = false

        @OptionGroup var waiting: WaitOptions

        func validate() throws {
            let starts = rate != nil || tolerance != nil || delay != nil || lossless != nil
            guard [starts, status, stop].count(where: { $0 }) <= 1 else {
                throw ValidationError("give either --status, --stop or the options of a start")
            }
            for (name, value, range) in [
                ("--rate", rate, RebalanceLimits.rates),
                ("--tolerance", tolerance, RebalanceLimits.tolerances),
                ("--delay in seconds", delay?.count, RebalanceLimits.delays),
            ] where value.map(range.contains) == false {
                throw ValidationError(
                    "\(name) must be from \(range.lowerBound) to \(range.upperBound)")
            }
        }

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            if stop {
                let wasRunning = Self.isRunning(
                    try client.send(.get, Self.path).view(RebalanceBody.self))
                let run = try client.send(.delete, Self.path).view(RebalanceBody.self)
                if wasRunning { return try Self.report(run, client) }
                return CtlReport(json: run, text: "No rebalance is running.", isUnchanged: true)
            }
            let body = JSONValue.body(
                RebalanceRequestBody.self,
                [
                    \.rate: rate.map(JSONValue.integer), \.delaySeconds: delay?.json,
                    \.tolerancePercent: tolerance.map(JSONValue.integer),
                    \.lossless: .flag(lossless ?? Self.standard.isLossless),
                ])
            var run = try client.send(status ? .get : .post, Self.path, body: status ? nil : body)
                .view(RebalanceBody.self)
            guard waiting.wait || status else {
                let text = "The rebalance has started; see 'apus ctl cluster rebalance --status'."
                return CtlReport(json: run, text: text)
            }
            if waiting.wait, run.startedAt != nil { run = try waitForEnd(client) }
            var report = try Self.report(run, client)
            report.isUnchanged = !status && run.disconnected == 0
            return report
        }

        /// Shows the progress on standard error. Throws unless the rebalance completes.
        private func waitForEnd(_ client: APIClient) throws(CtlError) -> JSONView<RebalanceBody> {
            var run = JSONView<RebalanceBody>(json: .null)
            var shown = (detail: "", twentieths: 0)
            var heardAt = Clocks.boot
            try waiting.poll { () throws(CtlError) in
                do throws(CtlError) {
                    run = try client.send(.get, Self.path).view(RebalanceBody.self)
                } catch {
                    guard Clocks.boot >= heardAt + Self.silenceMax else { throw error }
                    run = JSONView(json: .null)
                    return nil
                }
                heardAt = Clocks.boot
                guard Self.isRunning(run) else { return nil }
                let done = run.disconnected ?? 0
                let step = (run.cell(\.detail), done * 20 / max(run.planned ?? 0, 1))
                if step != shown { Terminal.printError(Self.summary(run)) }
                shown = step
                return Self.summary(run) + " Follow it with --status --wait."
            }
            guard run.json != .null else {
                throw CtlError(
                    .outcomeUnknown,
                    "the node has stopped responding; the others continue the rebalance, so use "
                        + "--status --wait with the --url of another node")
            }
            guard run.startedAt != nil else {
                throw CtlError(.refused, "all nodes have restarted; start the rebalance again")
            }
            guard run.state == "completed" else {
                throw CtlError(.refused, Self.summary(run))
            }
            return run
        }

        private static func isRunning(_ run: JSONView<RebalanceBody>) -> Bool {
            run.state == "running"
        }

        private static func summary(_ run: JSONView<RebalanceBody>) -> String {
            var text = run.cell(\.detail)
            if run.planned != 0 {
                text += " Disconnected: \(run.cell(\.disconnected)) of \(run.cell(\.planned))."
            }
            if run.atRisk != 0 {
                text += " Clean sessions that may have missed messages: \(run.cell(\.atRisk))."
            }
            return text
        }

        private static func report(_ run: JSONView<RebalanceBody>, _ client: APIClient)
            throws(CtlError)
            -> CtlReport
        {
            guard run.startedAt != nil else {
                return CtlReport(json: run, text: "No rebalance has run since the cluster started.")
            }
            let table = CtlReport.table(
                NodeNames(client).apply(to: run).nodes ?? [],
                [
                    "NODE": \.node, "BEFORE": \.clientsBefore, "CLIENTS": \.clients,
                    "TARGET": \.target, "SHEDDING": \.isShedding,
                ])
            let state = "The rebalance of \(run.cell(\.startedAt)) is \(run.cell(\.state)). "
            return CtlReport(json: run, text: table + "\n\n" + state + summary(run))
        }
    }
}
