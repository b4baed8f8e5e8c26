import APIModel
import CommandLines

/// `apus ctl why`.
struct WhyCommand: CtlSubcommand {
    static let configuration = CommandConfiguration(
        commandName: "why",
        abstract: "Explain why a client cannot connect or does not receive a message.",
        discussion: "Without --topic, it examines only the connection: bans and refused CONNECTs. "
            + "Nothing is published. The exit code is 0 for every verdict.")

    @Option(help: "The client ID of the receiver.") var client: String?
    @Option(help: "The name of a sink, instead of --client. One for all tenants needs --tenant.")
    var sink: String?
    @Option(help: "The topic of the message, without wildcards.") var topic: String?
    @Option(help: "The QoS with which it is published.", completion: .qos) var qos = 1
    @Option(help: "The size of its payload in bytes.") var size = 0
    @Option(help: "The client ID of the publisher, to check it too.") var publisher: String?
    @Option(help: "The client's user name, to check its bans.") var user: String?
    @Option(help: "The client's IP address, to check its bans and TLS failures.") var address:
        String?
    @OptionGroup var tenant: TenantOption

    func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
        guard (client == nil) != (sink == nil) else {
            throw CtlError(.usage, "give either --client or --sink")
        }
        guard topic != nil || (sink ?? publisher) == nil else {
            throw CtlError(.usage, "--sink and --publisher need --topic")
        }
        let path = APIPath("why").with([
            "client": client, "topic": topic, "qos": "\(qos)", "size": "\(size)",
            "publisher": publisher, "sink": sink, "user": user, "address": address,
        ])
        let response = try api.send(.get, tenant.add(to: path)).view(ExplanationBody.self)
        var lines = [response.cell(\.summary)]
        lines += try response.list(\.findings).map { "  " + $0.cell(\.text) }
        if let assumption = response.assumption {
            lines.append("  \(assumption) Change that with --qos and --size.")
        }
        lines += Self.refusals(response.refusals ?? [])
        if topic != nil { lines += Self.drops(try response.list(\.drops)) }
        return CtlReport(
            json: response, text: lines.joined(separator: "\n"),
            notes: Self.notes(response.gaps, api))
    }

    private static func refusals(_ refusals: [JSONView<RefusalBody>]) -> [String] {
        guard !refusals.isEmpty else { return [] }
        return ["", "Refused CONNECTs with this client ID, newest first:"]
            + refusals.map {
                "  \($0.cell(\.lastAt))  \($0.cell(\.count))x  from \($0.cell(\.peer))  "
                    + "tenant \($0.cell(\.tenant))  user \($0.cell(\.user))  \($0.cell(\.reason))"
            }
    }

    private static func drops(_ drops: [JSONView<RecentDropBody>]) -> [String] {
        ["", drops.isEmpty ? "No recent drops." : "Recent drops, newest first:"]
            + drops.map { "  \($0.cell(\.lastAt))  \($0.cell(\.reason))  \($0.cell(\.text))" }
    }

    private static func notes(_ gaps: JSONView<NodeGaps>, _ api: APIClient) -> [String] {
        let causes: JSONView<NodeGaps>.Columns = [
            "drops and refusals are missing from nodes that did not respond": \.unreachableNodes,
            "refusals are missing from nodes with an older release": \.outdatedNodes,
        ]
        return causes.filter { gaps[$1]?.list?.isEmpty == false }.map {
            "warning: \($0): \(NodeNames.ifAllowed(api).apply(to: gaps).cell($1))"
        }
    }
}
