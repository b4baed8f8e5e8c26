import APIModel
import CommandLines
import JSONCoding

/// `apus ctl topics`.
struct TopicsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "topics", abstract: "Find the topics that cause the load.",
        subcommands: [Top.self])

    /// `apus ctl topics top`.
    struct Top: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Count the messages of each topic for some seconds, and list the busiest.")

        @Option(
            help: "Merge topics by a pattern such as 'cp/+/*': + merges a level, and * keeps it.")
        var group: String?
        @Option(
            name: .customLong("for"),
            help: ArgumentHelp(
                "How long to count, from 1s to 10s. (default: 5s)", valueName: "duration"))
        var duration: Seconds?
        @OptionGroup var ranking: RankingOptions<TrafficCounter>
        @OptionGroup var tenant: TenantsOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            guard (1...10).contains(duration?.count ?? 1) else {
                throw CtlError(.usage, "--for must be from 1s to 10s")
            }
            let path = APIPath("traffic", "topics").with([
                "group": group, "sort": ranking.sort.rawValue, "limit": "\(ranking.limit)",
                "seconds": duration.map { "\($0.count)" },
            ])
            let response = try client.send(.get, tenant.add(to: path)).view(TopicRankingBody.self)
            let rows = try response.list(\.items).map {
                $0.cells(\.tenant, \.topic) + cells($0.rates)
            }
            let other = response.other.map { [["-", "(other)"] + cells($0)] } ?? []
            let headings = [
                "TENANT", "TOPIC", "MESSAGES-IN/S", "MESSAGES-OUT/S", "BYTES-IN/S", "BYTES-OUT/S",
            ]
            var notes = try client.warnings(ifUnknown: tenant.one.tenant)
            if response[\.errorBound] != .integer(0) {
                notes.append(
                    "note: there are more topics than cells, so \(ranking.sort) of a row may "
                        + "be up to \(response.cell(\.errorBound)) per second too low; "
                        + "merge topics with --group"
                )
            }
            notes += NodeNames.ifAllowed(client).apply(to: response).gaps.missingTraffic
            return CtlReport(
                json: response, text: CtlReport.table([headings] + rows + other), notes: notes)
        }

        private func cells(_ rates: JSONView<TrafficRatesBody>) -> [String] {
            rates.cells(\.messagesIn, \.messagesOut, \.bytesIn, \.bytesOut)
        }
    }
}
