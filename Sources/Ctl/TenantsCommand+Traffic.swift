import APIModel
import CommandLines
import JSONCoding

/// The subcommands that show what tenants use.
extension TenantsCommand {
    /// `apus ctl tenants top`.
    struct Top: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List the tenants with the most traffic, measured for one second.")

        @OptionGroup var ranking: RankingOptions<TrafficCounter>

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            var pages = PageOptions()
            pages.all = true
            pages.limit = ranking.limit
            pages.cursor = nil
            let path = APIPath("tenants").with(["rates": "true", "seconds": "1"])
            let all = try pages.fetch(client, path)
            let rows = try all.json.items(of: TenantBody.self).map {
                ($0[\.rates] ?? [:]).adding(["name": $0[\.name], "connections": $0[\.connections]])
            }
            let top = Array(rows.sorted { rate($0) > rate($1) }.prefix(ranking.limit))
            let table = CtlReport.table(
                top,
                [
                    "TENANT": "name", "CLIENTS": "connections", "MESSAGES-IN/S": "messagesIn",
                    "MESSAGES-OUT/S": "messagesOut", "BYTES-IN/S": "bytesIn",
                    "BYTES-OUT/S": "bytesOut", "DROPPED/S": "dropped",
                ])
            return CtlReport(json: ["items": .list(top)], text: table, notes: all.notes)
        }

        private func rate(_ row: JSONValue) -> Double {
            let value = row[ranking.sort.rawValue]
            if case .decimal(let rate) = value { return rate }
            return Double(value?.integer ?? 0)
        }
    }

    /// `apus ctl tenants totals`.
    struct Totals: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List the messages and bytes that each node has counted for each tenant.",
            discussion: "A restart of the node or a purge of the tenant resets a row and its SINCE."
        )

        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            var report = try page.fetch(client, APIPath("usage"))
            let rows = try report.json.items(of: UsageRowBody.self).map { row in
                row.setting(\.since, to: row[\.since]?.integer.map { .text($0.timeText) })
            }
            report.text = CtlReport.table(
                rows,
                [
                    "TENANT": \.tenant, "NODE": \.origin.fields.nodeName, "SINCE": \.since,
                    "MESSAGES-IN": \.traffic.fields.messagesIn,
                    "MESSAGES-OUT": \.traffic.fields.messagesOut,
                    "BYTES-IN": \.traffic.fields.bytesIn, "BYTES-OUT": \.traffic.fields.bytesOut,
                ])
            return report
        }
    }

    /// `apus ctl tenants usage`.
    struct Usage: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show a tenant's traffic, and how much of its quotas it uses.")

        @Argument var name: String

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let usage = try client.send(.get, APIPath("tenants", name, "usage")).view(
                TenantUsageBody.self)
            let traffic = (TrafficCounter.allCases.map(\.rawValue) + ["dropped"]).map {
                counter in
                [counter] + [usage[\.rates], usage[\.totals]].map { ($0 ?? .null).cell(counter) }
            }
            let parts = [
                "Connected clients in the cluster: \(usage.cell(\.connections))",
                CtlReport.table([["TRAFFIC", "PER-SECOND", "TOTAL"]] + traffic),
                CtlReport.table(
                    try usage.list(\.quotas),
                    ["QUOTA": \.name, "USED": \.used, "LIMIT": \.limit, "SCOPE": \.scope]),
            ]
            let legend = "With the scope 'node', each node has the limit, and the fullest is shown."
            let missing = NodeNames.ifAllowed(client).apply(to: usage).gaps.missingTraffic
            return CtlReport(
                json: usage, text: (parts + [legend]).joined(separator: "\n\n"),
                notes: try client.warnings(ifUnknown: name) + missing)
        }
    }
}
