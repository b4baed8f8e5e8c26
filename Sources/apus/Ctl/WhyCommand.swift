import Admin
import ArgumentParser

/// `apus ctl why`.
struct WhyCommand: CtlSubcommand {
    static let configuration = CommandConfiguration(
        commandName: "why",
        abstract: "Explain whether a client would receive a message, and what was dropped.",
        discussion: "Nothing is published. The exit code is 0 for every verdict.")

    @Option(help: "The client ID of the receiver.") var client: String?
    @Option(help: "The name of a sink, instead of --client.") var sink: String?
    @Option(help: "The topic of the message, without wildcards.") var topic: String
    @Option(help: "The QoS with which it is published.") var qos = 1
    @Option(help: "The size of its payload in bytes.") var size = 0
    @Option(help: "The client ID of the publisher, to check it too.") var publisher: String?
    @OptionGroup var tenant: TenantOption
    @OptionGroup var options: CtlOptions

    func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
        guard (client == nil) != (sink == nil) else {
            throw CtlError(.usage, "give either --client or --sink")
        }
        let path = APIPath("why").with([
            "client": client, "topic": topic, "qos": "\(qos)", "size": "\(size)",
            "publisher": publisher, "sink": sink,
        ])
        let response = try api.send(.get, tenant.add(to: path))
        var lines = [response.cell("summary")]
        lines += try response.items("findings").map { "  " + $0.cell("text") }
        let drops = try response.items("drops")
        lines += ["", drops.isEmpty ? "No recent drops." : "Recent drops, newest first:"]
        lines += drops.map { "  \($0.cell("lastAt"))  \($0.cell("reason"))  \($0.cell("text"))" }
        let nodes = response.cell("unreachableNodes")
        let notes = nodes == "-" ? [] : ["warning: the drops of node \(nodes) are missing"]
        return CtlReport(json: response, text: lines.joined(separator: "\n"), notes: notes)
    }
}
