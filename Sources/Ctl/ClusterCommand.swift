import APIModel
import CommandLines
import JSONCoding
import NodeSetup

/// `apus ctl cluster`: commands for the cluster as a whole.
struct ClusterCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster", abstract: "Show, configure, bootstrap or recover the cluster.",
        subcommands: [
            Status.self, Ranges.self, Replicas.self, Version.self, Finalize.self, Init.self,
            Verify.self, Recover.self, Rebalance.self, Resume.self, LoginRequirement.self,
        ])

    /// `apus ctl cluster status`.
    struct Status: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List the nodes and how many failures the cluster tolerates.")

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let response = try client.send(.get, "cluster/nodes").view(NodeListBody.self)
            let nodes = try response.list(\.nodes)
            let hasRoles = nodes.contains { $0.role == "front" || $0.role == "store" }
            var head = [
                "ID", "STATE", "ADDRESS", "CLIENTS", "LEADS", "VOTES", "FOLLOWS", "VERSION",
            ]
            head += hasRoles ? ["ROLE", "NAME"] : ["NAME"]
            let rows: [[String]] = nodes.map { node in
                let isSilent = node.state == "down" || node.isReachable == false
                let clients = isSilent ? "-" : node.cell(\.clients)
                return [node.cell(\.id), Self.state(of: node), node.cell(\.address), clients]
                    + node.cells(\.rangesLed, \.rangesVoted, \.rangesFollowed, \.version)
                    + (hasRoles ? node.cells(\.role, \.name) : node.cells(\.name))
            }
            let ranges = try client.send(.get, "cluster/ranges").view(RangeListBody.self).list(
                \.ranges)
            let lost = ranges.count { $0.hasMajority == false }
            let count = response.cell(\.toleratedFailures)
            var summary = "The cluster tolerates \(count) \(count == "1" ? "failure" : "failures")."
            if lost > 0 { summary += " Ranges without a majority: \(lost) of \(ranges.count)." }
            summary += Self.zoneLines(response, nodes)
            let running = nodes.filter { $0.isReachable != false }
            if running.allSatisfy({ $0.role == "store" }) {
                summary += "\nNo node accepts clients: start one with cluster.role front or full."
            }
            if running.count > 1, running.allSatisfy({ $0.isExcluded == true }) {
                summary += "\nNo node serves clients: no majority of the nodes is fully connected."
            }
            for link in response.brokenLinks ?? [] {
                let ends = [link.cell(\.from), link.cell(\.to)].map { id in
                    rows.first { $0[0] == id }.map { "\(id) (\($0[2]))" } ?? id
                }
                summary += "\nBroken link: from \(ends[0]) to \(ends[1])."
            }
            if let names = Resume.pausedNames(response) {
                summary += "\nPaused since the restore: \(names)."
                summary += "\nUnless this cluster is a trial, run `apus ctl cluster resume`."
            }
            return CtlReport(
                json: response, text: CtlReport.table([head] + rows) + "\n\n" + summary)
        }

        private static func zoneLines(
            _ response: JSONView<NodeListBody>, _ nodes: [JSONView<NodeBody>]
        ) -> String {
            (response.zones ?? []).map { zone in
                let names = nodes.filter { $0.zone == zone.name }.map {
                    $0.name == "" ? $0.cell(\.id) : $0.cell(\.name)
                }
                let verdict =
                    zone.mayFail == true
                    ? "may fail" : "must not fail: the cluster would stop"
                return "\nZone \(zone.cell(\.name)) (\(names.joined(separator: ", "))) \(verdict)."
            }.joined()
        }

        private static func state(of node: JSONView<NodeBody>) -> String {
            let isSilent = node.isReachable == false && node.state != "down"
            var words = [isSilent ? "unreachable" : node.cell(\.state)]
            if node.isJoining == true { words = ["joining"] }
            if node.isExcluded == true { words = ["excluded"] }
            if node.isCatchingUp == true { words.append("catching-up") }
            if node.isDiskFull == true { words.append("disk-full") }
            if node.isDrained == true { words.append("drained") }
            // The words above already give these reasons.
            let reason = node.cell(\.unfitReason)
            if node.isUnfit == true, reason != "drained", reason != "excluded" {
                words.append("unfit(\(reason))")
            }
            if node.isRecovering == true { words.append("recovering") }
            if node.isSelf == true { words.append("self") }
            return words.joined(separator: ",")
        }
    }

    /// `apus ctl cluster ranges`.
    struct Ranges: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List the ranges with their boundaries, sizes, load, leaders and replicas.",
            discussion: "LOAD is in operations per second. LOOP is the leader's home loop.")

        /// The most hexadecimal digits of a boundary in the table. `--json` shows all of them.
        private static let keyDigitsMax = 16

        @Option(help: "List only the ranges of inbox, retain, dist or system.", completion: .stores)
        var store: String?

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try StoreOption.check(store)
            let query = store.map { "?store=" + $0 } ?? ""
            let response = try client.send(.get, "cluster/ranges" + query).view(RangeListBody.self)
            let head = [
                "RANGE", "START", "END", "BYTES", "KEYS", "LOAD", "MAJORITY", "LEADER", "LOOP",
                "VOTERS", "LEARNERS",
            ]
            let named = client.options.json ? response : NodeNames(client).apply(to: response)
            let rows: [[String]] = try named.list(\.ranges).map { range in
                let keys = range.cells(\.startKey, \.endKey).map(Self.shortened)
                return [range.cell(\.id)] + keys
                    + range.cells(
                        \.bytes, \.keys, \.load, \.hasMajority, \.leader, \.homeLoop, \.voters,
                        \.learners)
            }
            return CtlReport(json: response, text: CtlReport.table([head] + rows))
        }

        private static func shortened(_ key: String) -> String {
            key.count > keyDigitsMax ? key.prefix(keyDigitsMax) + "..." : key
        }
    }

    /// `apus ctl cluster init`.
    struct Init: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Bootstrap a new cluster on an empty node that is waiting for its seeds.",
            discussion: """
                Run this once, against one of the nodes in cluster.join; the others then join that \
                node. The request is refused if the node already belongs to a cluster, or reaches \
                a seed that does.
                """)

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let response = try client.send(.post, "cluster/init")
            return CtlReport(
                json: response, text: "The node at \(client.address) has bootstrapped a cluster.")
        }
    }

    /// `apus ctl cluster resume`.
    struct Resume: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Resume the sinks, sources and webhooks that a restore has paused.",
            discussion: """
                Run this when the original no longer runs. A sink or source that an operator has \
                paused stays paused.
                """)

        /// Nil if nothing is paused.
        fileprivate static func pausedNames(_ response: JSONView<NodeListBody>) -> String? {
            let names = (response[\.pausedByRestore]?.list ?? []).compactMap(\.text)
            return names.isEmpty ? nil : names.joined(separator: ", ")
        }

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let before = try client.send(.get, "cluster/nodes").view(NodeListBody.self)
            _ = try client.send(.post, "cluster/resume")
            let names = Self.pausedNames(before)
            return CtlReport(
                json: ["outcome": .text("resumed")],
                text: names.map { "Resumed: \($0)." } ?? "Nothing is paused by a restore.",
                isUnchanged: names == nil)
        }
    }

    /// `apus ctl cluster recover`.
    struct Recover: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Recover ranges that have permanently lost their majority. May lose data.",
            discussion: "Without --accept-data-loss, this is a dry run.")

        @Option(
            help: ArgumentHelp(
                "The names or IDs of the nodes that will never return.", valueName: "node[,node]"))
        var lost: [String]

        @Flag(help: "Recover, and accept losing data that only the lost nodes had.")
        var acceptDataLoss = false

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            var ids: [JSONValue] = []
            for word in lost.flatMap({ $0.split(separator: ",", omittingEmptySubsequences: false) })
            {
                if let id = Int(word), id > 0 {
                    ids.append(.integer(id))
                } else if NodeName.isValid(String(word)) {
                    ids.append(.text(String(word)))
                } else {
                    throw CtlError(.usage, "--lost: '\(word)' is not a node id or name")
                }
            }
            let response: JSONView<RecoveryBody>
            do {
                response = try client.send(
                    .post, "cluster/recover",
                    body: .body(
                        RecoveryRequestBody.self,
                        [\.lostNodes: .list(ids), \.acceptDataLoss: .flag(acceptDataLoss)])
                ).view(RecoveryBody.self)
            } catch {
                let listsNodes = ["(nodeAlive)", "(nodeSilent)"].contains(
                    where: error.text.hasSuffix)
                throw listsNodes ? NodeNames(client).rewording(error) : error
            }
            let ranges = try response.list(\.ranges).compactMap(\.json.text)
            var lines = [
                "Warning: \(response.cell(\.warning))", "Ranges to recover: \(ranges.count)",
            ]
            lines += ranges.map { "  " + $0 }
            let spans = try response.list(\.lostEntirely).compactMap(\.json.text)
            if !spans.isEmpty { lines.append("Lost entirely: \(spans.count)") }
            lines += spans.map { "  " + $0 }
            lines.append(
                acceptDataLoss
                    ? "Recovery has started; follow it with 'apus ctl cluster ranges'."
                    : "Nothing was changed. To recover, repeat with --accept-data-loss.")
            return CtlReport(json: response, text: lines.joined(separator: "\n"))
        }
    }
}
