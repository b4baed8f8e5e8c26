import APIModel
import CommandLines

/// `apus ctl consumers`.
struct ConsumersCommand: CtlSubcommand {
    /// A kind of consumer, by its name in the API.
    enum Kind: String, CaseIterable, ExpressibleByArgument {
        case group, sink, reader, session
    }

    static let configuration = CommandConfiguration(
        commandName: "consumers",
        abstract: "List groups, sinks, stream readers and the sessions with the largest backlogs.",
        discussion: "RATE is in messages per second, measured for one second.")

    /// The list is one response of the API.
    private static let limits = 1...1_000
    private static let headings = [
        "TENANT", "KIND", "NAME", "BACKLOG", "OLDEST", "RATE", "DEAD-LETTERS", "BLOCKED-BY",
    ]

    @Option(help: "List only this kind.")
    var kind: Kind?

    @Option(help: "List only the group, sink or client with this name.")
    var name: String?

    @Option(help: "List only the readers of this stream.")
    var stream: String?

    @Option(help: "The most rows of each kind.")
    var limit = 20

    @OptionGroup var tenant: TenantsOption

    func validate() throws {
        guard !Self.limits.contains(limit) else { return }
        throw ValidationError("--limit must be 1 to \(Self.limits.upperBound)")
    }

    func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
        let path = APIPath("consumers").with([
            "kind": kind?.rawValue, "name": name, "stream": stream, "limit": "\(limit)",
        ])
        let response = try client.send(.get, tenant.add(to: path)).view(ConsumerListBody.self)
        let items = try response.list(\.items)
        var notes: [String] = []
        if items.isEmpty { notes = try client.warnings(ifUnknown: tenant.one.tenant) }
        if response.truncated == true {
            notes.append("There are more rows: raise --limit.")
        }
        let table = CtlReport.table([Self.headings] + items.map(Self.row))
        return CtlReport(json: response, text: table, notes: notes)
    }

    private static func row(_ item: JSONView<ConsumerBody>) -> [String] {
        var name = item.cell(item.group == nil ? \.name : \.group)
        if item.stream != nil { name += " (\(item.cell(\.stream)))" }
        let blocker = item.blockedBy.map { "\($0.cell(\.code)): \($0.cell(\.text))" }
        return [
            item.cell(\.tenant), item.cell(\.kind), name,
            item.backlog == nil ? "unknown" : item.cell(\.backlog),
            item.oldestAgeSeconds.map(age) ?? "-", item.cell(\.rate),
            item.cell(\.deadLetters), blocker ?? "-",
        ]
    }

    /// In the largest unit of which it has at least two.
    private static func age(_ seconds: Int) -> String {
        let units = [(86_400, "d"), (3_600, "h"), (60, "m")]
        let (size, unit) = units.first { seconds >= 2 * $0.0 } ?? (1, "s")
        return "\(seconds / size)\(unit)"
    }
}
