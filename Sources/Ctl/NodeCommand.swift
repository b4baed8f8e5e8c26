import APIModel
import Base
import CommandLines
import EventLoops
import JSONCoding

/// `apus ctl node`: commands for one node of the cluster, sent through the API of any node.
struct NodeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node", abstract: "Drain, remove or reload a node, or change its log level.",
        subcommands: [Drain.self, Undrain.self, Leave.self, Evict.self, Reload.self, LogLevel.self])

    /// `apus ctl node drain`.
    struct Drain: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Move leaders and clients off a node, which stays a running member.",
            discussion: "The node stays drained until 'undrain', even across restarts.")

        @OptionGroup var target: NodeArgument
        @OptionGroup var waiting: WaitOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let node = try target.find(client)
            try client.send(.post, node.path + "/drain")
            guard waiting.wait else { return node.report("draining", already: node.isDrained) }
            try waiting.poll { () throws(CtlError) in try obstacle(node, client) }
            return node.report("drained", already: node.isDrained)
        }

        private func obstacle(_ node: ListedNode, _ client: APIClient) throws(CtlError) -> String? {
            let nodes = try ListedNode.all(client)
            guard let now = nodes.first(where: { $0.id == node.id })?.body, now.state != "down"
            else { return nil }
            guard now.isDrained == true else { return "the node is not drained" }
            // A range keeps its leader if no other voter can take over.
            let transferees = nodes.filter(\.mayTakeOver).map(\.id)
            let led = try client.send(.get, "cluster/ranges").view(RangeListBody.self).list(
                \.ranges
            ).count { range in
                range[\.leader] == node.id
                    && (range[\.voters]?.list ?? []).contains(where: transferees.contains)
            }
            if now.version == "" {
                return "the node's client count is unknown here; use the node's own --url"
            }
            if led == 0, now.clients == 0 { return nil }
            return "the node has \(now.cell(\.clients)) clients and leads \(led) ranges"
        }
    }

    /// `apus ctl node undrain`.
    struct Undrain: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Put a drained node back into service.")

        @OptionGroup var target: NodeArgument

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let node = try target.find(client)
            do {
                try client.send(.delete, node.path + "/drain")
            } catch {
                // A single node refuses the request, because it can never be drained.
                guard error.status == 409, node.isInService else { throw error }
            }
            return node.report("undrained", already: !node.isDrained)
        }
    }

    /// `apus ctl node leave`.
    struct Leave: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Permanently remove a running node. Other nodes take over, then it exits.")

        @OptionGroup var target: NodeArgument
        @OptionGroup var waiting: WaitOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let node = try target.find(client)
            // If the target itself stopped responding, a completed leave would be indistinguishable
            // from a crash.
            if waiting.wait, node.isSelf {
                throw CtlError(
                    .usage, "--wait requires the --url of a node other than the one that leaves")
            }
            try client.send(.post, node.path + "/leave")
            guard waiting.wait else {
                return node.report("leaving", already: node.body.state == "leaving")
            }
            try waiting.poll { () throws(CtlError) in
                let now = try ListedNode.all(client).first { $0.id == node.id }
                return now.map { "the node is \($0.body.cell(\.state))" }
            }
            return node.report("gone")
        }
    }

    /// `apus ctl node evict`.
    struct Evict: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Remove a dead node that will not return.")

        @OptionGroup var target: NodeArgument

        @Flag(help: "Evict the node even if a range has no majority without it.")
        var force = false

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let node = try target.find(client)
            try client.send(.delete, node.path + (force ? "?force=true" : ""))
            return node.report("evicted")
        }
    }
}

/// The argument that selects the target node of a subcommand.
struct NodeArgument: ParsableArguments {
    @Argument(
        help: "Node name, ID or address from 'cluster status', or 'self' for the node at --url.")
    var node: String

    func find(_ client: APIClient) throws(CtlError) -> ListedNode {
        let nodes = try ListedNode.all(client)
        let found = nodes.filter {
            node == "self"
                ? $0.isSelf
                : [$0.body.cell(\.id), $0.body.cell(\.address), $0.name].contains(node)
        }
        guard let first = found.first, !node.isEmpty else {
            let labels = nodes.map(\.label).sorted().joined(separator: ", ")
            throw CtlError(.refused, "the cluster has no node '\(node)'; it has \(labels)")
        }
        // A new node may have the name or address of the dead one that it replaces.
        guard found.count == 1 else {
            let kind = first.name == node ? "name" : "address"
            let ids = found.map { $0.body.cell(\.id) }.joined(separator: ", ")
            throw CtlError(
                .refused, "several nodes have the \(kind) \(node); specify the node ID: \(ids)")
        }
        return first
    }
}

/// One entry of the API's node list.
struct ListedNode {
    let body: JSONView<NodeBody>
    /// The node's name, or its ID if the name is unknown or another node has it too.
    let label: String

    static func all(_ client: APIClient) throws(CtlError) -> [ListedNode] {
        let nodes = try client.send(.get, "cluster/nodes").view(NodeListBody.self).list(\.nodes)
        return nodes.map { node in
            let isUnique =
                node.cell(\.name) != "-" && nodes.count { $0.name == node.name } == 1
            return ListedNode(body: node, label: node.cell(isUnique ? \.name : \.id))
        }
    }

    var id: JSONValue { body[\.id] ?? .null }
    var name: String { body.name ?? "" }
    var path: String { "cluster/nodes/" + body.cell(\.id) }
    var isSelf: Bool { body.isSelf == true }
    var isInService: Bool { body.state == "up" && body.isDrained == false }
    /// Whether a drained node hands its ranges to this one.
    var mayTakeOver: Bool {
        isInService && (body.isUnfit != true || body.isRecovering == true)
    }
    var isDrained: Bool { body.isDrained == true }

    func report(_ outcome: String, already: Bool = false) -> CtlReport {
        .state(
            "Node \(label)", is: outcome, already: already,
            json: ["node": id, "outcome": .text(outcome)])
    }
}

/// Whether, and for how long, a subcommand waits for its operation to complete.
struct WaitOptions: ParsableArguments {
    private static let pause = Duration.milliseconds(250)

    @Flag(help: "Wait until the operation completes.")
    var wait = false

    @Option(help: "The time after which --wait gives up, such as 90s or 10m.")
    var waitTimeout = Seconds(300)

    /// Polls until `obstacle` returns nil. Keeps retrying while the node is unavailable or times
    /// out.
    func poll(_ obstacle: () throws(CtlError) -> String?) throws(CtlError) {
        let end = Clocks.boot + waitTimeout.duration
        var last = ""
        repeat {
            do throws(CtlError) {
                guard let text = try obstacle() else { return }
                last = text
            } catch {
                guard error.kind == .unavailable || error.kind == .outcomeUnknown else {
                    throw error
                }
                last = error.text
            }
            ThreadPause.wait(for: Self.pause)
        } while Clocks.boot < end
        throw CtlError(
            .outcomeUnknown, "started, but not complete after \(waitTimeout.text): \(last)")
    }
}
