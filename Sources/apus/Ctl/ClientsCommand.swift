import Admin
import ArgumentParser

/// `apus ctl clients`: the sessions of a tenant, on all nodes.
struct ClientsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clients", abstract: "Find, inspect and disconnect clients and sessions.",
        subcommands: [List.self, Show.self, Queue.self, Disconnect.self, Delete.self, Expire.self],
        aliases: ["sessions"])

    /// The conditions that select clients. All of them must hold.
    struct Selection: ParsableArguments {
        @Option(help: "Only client IDs that begin with this text.") var prefix: String?
        @Option(help: "Only clients of this user.") var user: String?
        @Option(help: "Only clients connected from this address or network.") var address: String?
        @Option(help: "Only clients connected to the node with this name or ID.")
        var node: String?

        var isEmpty: Bool { prefix == nil && user == nil && address == nil && node == nil }
    }

    /// `apus ctl clients list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List connected clients and persistent sessions.")

        enum Presence: EnumerableFlag { case online, offline }

        @OptionGroup var selection: Selection
        @Flag(help: "Only connected clients, or only sessions without one.") var presence: Presence?
        @Option(help: "Only sessions that have exactly this topic filter.") var filter: String?
        @Option(help: "Only sessions with a subscription that matches this topic.")
        var topic: String?
        @OptionGroup var tenant: TenantOption
        @OptionGroup var page: PageOptions
        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let path = APIPath("sessions").with([
                "prefix": selection.prefix, "user": selection.user, "address": selection.address,
                "node": selection.node, "filter": filter, "topic": topic,
                "online": presence.map { "\($0 == .online)" },
            ])
            return try page.list(
                client, tenant.add(to: path),
                [
                    "CLIENT": "clientID", "USER": "user", "ONLINE": "online",
                    "PERSISTENT": "stored", "SUBSCRIPTIONS": "subscriptionCount",
                    "QUEUED": "queuedMessages", "NODE": "node", "EXPIRES": "expiresAt",
                ])
        }
    }

    /// `apus ctl clients show`.
    struct Show: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show a session with its connection and subscriptions.")

        @OptionGroup var session: SessionArgument
        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let found = try client.send(.get, session.path())
            let subscriptions = try found.items("subscriptions")
            let parts = [
                found.details(without: ["connection", "subscriptions"]),
                found["connection"]?.details() ?? "Not connected.",
                subscriptions.isEmpty
                    ? "No subscriptions."
                    : CtlReport.table(subscriptions, ["FILTER": "filter", "QOS": "qos"]),
            ]
            return CtlReport(json: found, text: parts.joined(separator: "\n\n"))
        }
    }

    /// `apus ctl clients queue`.
    struct Queue: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List the messages that wait for a client, without removing them.")

        static var columns: CtlReport.Columns {
            [
                "PUBLISHED": "publishedAt", "PUBLISHER": "publisher", "QOS": "qos",
                "BYTES": "payloadBytes", "TOPIC": "topic",
            ]
        }

        @OptionGroup var session: SessionArgument
        @OptionGroup var page: PageOptions
        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try page.list(client, session.path("queue"), Self.columns)
        }
    }

    /// `apus ctl clients disconnect`.
    struct Disconnect: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Close connections. Persistent sessions remain, and clients may reconnect.",
            discussion: "Select the clients by their IDs, by conditions, or with --all.")

        @Argument(help: ArgumentHelp(valueName: "client-id")) var clientIDs: [String] = []
        @OptionGroup var selection: Selection
        @Flag(help: "Disconnect all clients of the tenant.") var all = false
        @Option(help: "Tell MQTT 5 clients to use this server instead.") var redirect: String?
        @OptionGroup var tenant: TenantOption
        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            guard [!clientIDs.isEmpty, !selection.isEmpty, all].count(where: { $0 }) == 1 else {
                throw CtlError(.usage, "give either client IDs, or conditions, or --all")
            }
            // An unset shell variable must not select many clients.
            guard selection.prefix != "", selection.user != "" else {
                throw CtlError(.usage, "--prefix and --user cannot be empty")
            }
            let body = JSONValue.fields([
                "clientIDs": clientIDs.isEmpty ? nil : .list(clientIDs.map(JSONValue.text)),
                "prefix": selection.prefix.json, "user": selection.user.json,
                "address": selection.address.json, "node": selection.node.json,
                "all": all ? .flag(true) : nil, "serverReference": redirect.json,
                "tenant": tenant.tenant.json,
            ])
            return try client.repeatUntilComplete("disconnect", body, label: "Disconnected clients")
        }
    }

    /// `apus ctl clients delete`.
    struct Delete: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Disconnect a client, and delete its session with all queued messages.")

        @OptionGroup var session: SessionArgument
        @Flag(help: "Do not publish the client's will.") var noWill = false
        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try client.send(
                .delete, session.path().with(["discard": "true", "will": "\(!noWill)"]))
            return .done("deleted", "Session \(session.clientID)")
        }
    }

    /// `apus ctl clients expire`.
    struct Expire: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete a tenant's offline sessions with their queued messages.")

        @Option(help: "The least time that they have been offline, such as 7d or 0s.")
        var idle: Seconds
        @OptionGroup var tenant: TenantOption
        @OptionGroup var options: CtlOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try client.repeatUntilComplete(
                "expire/sessions",
                .fields(["idleSeconds": idle.json, "tenant": tenant.tenant.json]),
                label: "Deleted sessions")
        }
    }
}

/// The argument that names a session.
struct SessionArgument: ParsableArguments {
    @Argument(help: ArgumentHelp(valueName: "client-id")) var clientID: String
    @OptionGroup var tenant: TenantOption

    func path() -> APIPath { tenant.add(to: APIPath("sessions", clientID)) }

    func path(_ part: String) -> APIPath { tenant.add(to: APIPath("sessions", clientID, part)) }
}

extension APIClient {
    /// Posts a bulk request, which does a part of its work each time, and reports the total count.
    func repeatUntilComplete(
        _ path: String, _ body: JSONValue, label: String
    ) throws(CtlError) -> CtlReport {
        var (count, continuation) = (0, [JSONMember]())
        repeat {
            let progress: JSONValue
            do throws(CtlError) {
                progress = try send(.post, path, body: .object((body.members ?? []) + continuation))
            } catch {
                throw count == 0 ? error : CtlError(error.kind, "\(error.text); \(count) are done")
            }
            count += progress["count"]?.integer ?? 0
            continuation = progress["cursor"].map { [JSONMember("cursor", $0)] } ?? []
        } while !continuation.isEmpty
        return CtlReport(json: ["count": .integer(count)], text: "\(label): \(count).")
    }
}
