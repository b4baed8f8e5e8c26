import APIModel
import CommandLines
import JSONCoding

/// `apus ctl clients`: the sessions of a tenant, on all nodes.
struct ClientsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clients", abstract: "Find, inspect and disconnect clients and sessions.",
        subcommands: [
            List.self, Top.self, Show.self, Queue.self, Disconnect.self, Delete.self, Expire.self,
            Purge.self,
        ],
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
        @Option(
            help:
                "Only clients connected with a certificate that ends within this time, such as 30d."
        )
        var certificateExpiresWithin: Seconds?
        @OptionGroup var tenant: TenantsOption
        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let path = APIPath("sessions").with([
                "prefix": selection.prefix, "user": selection.user, "address": selection.address,
                "node": selection.node, "filter": filter, "topic": topic,
                "online": presence.map { "\($0 == .online)" },
                "certificateExpiresWithinSeconds": certificateExpiresWithin.map { "\($0.count)" },
            ])
            var report = try page.fetch(client, tenant.add(to: path).with(["details": "true"]))
            guard !client.options.json else { return report }
            let names = NodeNames.ifAllowed(client)
            let rows = try names.apply(to: report.json).items(of: SessionBody.self).map { session in
                let connection = session.connection ?? JSONView(json: .null)
                let certificate = connection.certificate ?? JSONView(json: .null)
                return Self.columns.map { session.cell($0.value) }
                    + connection.cells(\.peer, \.connectedAt) + session.cells(\.disconnectedAt)
                    + (certificateExpiresWithin == nil
                        ? [] : certificate.cells(\.expiresAt, \.serial))
            }
            let headings =
                ["ADDRESS", "CONNECTED", "DISCONNECTED"]
                + (certificateExpiresWithin == nil ? [] : ["CERTIFICATE-EXPIRES", "SERIAL"])
            if rows.isEmpty { report.notes += hintOfOtherTenants(path, client) }
            let table =
                [Self.columns.map(\.key) + headings]
                + rows.sorted { $0.lexicographicallyPrecedes($1) }
            report.text = CtlReport.table(table.map { tenant.allTenants ? $0 : Array($0[1...]) })
            return report
        }

        private func hintOfOtherTenants(_ path: APIPath, _ client: APIClient) -> [String] {
            guard !tenant.allTenants, tenant.one.tenant == nil, client.seesWholeCluster,
                let page = try? client.send(.get, path.with(["allTenants": "true", "limit": "1"])),
                let other = try? page.items(of: SessionBody.self).first
            else { return [] }
            return [
                "note: this is tenant 'default', and '\(other.cell(\.tenant))' has such clients; "
                    + "add --tenant NAME or --all-tenants"
            ]
        }

        private static var columns: JSONView<SessionBody>.Columns {
            [
                "TENANT": \.tenant, "CLIENT": \.clientID, "USER": \.user, "ONLINE": \.online,
                "PERSISTENT": \.stored, "SUBSCRIPTIONS": \.subscriptionCount,
                "QUEUED": \.queuedMessages, "NODE": \.node, "EXPIRES": \.expiresAt,
            ]
        }

    }

    /// `apus ctl clients top`.
    struct Top: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List the clients with the most traffic, since they connected or right now.",
            discussion: "A client that reconnects is listed with the sum of its recent connections."
        )

        private static var totalColumns: JSONView<RankedClientBody>.Columns {
            [
                "TENANT": \.tenant, "CLIENT": \.clientID, "USER": \.user,
                "MESSAGES-IN": \.traffic.fields.messagesIn,
                "MESSAGES-OUT": \.traffic.fields.messagesOut,
                "BYTES-IN": \.traffic.fields.bytesIn, "BYTES-OUT": \.traffic.fields.bytesOut,
                "NODE": \.node, "CONNECTED": \.connectedAt, "CONNECTS": \.connects,
            ]
        }
        private static var rateColumns: JSONView<RankedClientBody>.Columns {
            [
                "TENANT": \.tenant, "CLIENT": \.clientID, "USER": \.user, "PER-SECOND": \.rate,
                "NODE": \.node, "CONNECTED": \.connectedAt, "CONNECTS": \.connects,
            ]
        }

        @Flag(help: "Sort by how fast the counter rises now. It is measured for one second.")
        var rate = false

        @OptionGroup var ranking: RankingOptions<ClientCounter>
        @OptionGroup var tenant: TenantsOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let path = APIPath("traffic").with([
                "sort": ranking.sort.rawValue, "limit": "\(ranking.limit)",
                "rate": rate ? "true" : nil,
            ])
            let response = try client.send(.get, tenant.add(to: path)).view(
                ClusterList<RankedClientBody>.self)
            let named = NodeNames.ifAllowed(client).apply(to: response)
            let table = CtlReport.table(
                try named.list(\.items), rate ? Self.rateColumns : Self.totalColumns)
            let unknown = try client.warnings(ifUnknown: tenant.one.tenant)
            return CtlReport(
                json: response, text: table, notes: unknown + named.gaps.missingTraffic)
        }
    }

    /// `apus ctl clients show`.
    struct Show: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show a session with its connection and subscriptions.")

        @OptionGroup var session: SessionArgument

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let response = try find(client).view(SessionDetailBody.self)
            let names = NodeNames.ifAllowed(client)
            let found = names.apply(to: response)
            let subscriptions = try found.list(\.subscriptions)
            let parts: [String?] = [
                found.details(
                    without: \.session.fields.connection, \.subscriptions, \.traffic, \.will),
                found.session.connection?.details(without: \.certificate) ?? "Not connected.",
                found.session.connection?.certificate.map { "Certificate:\n" + $0.details() },
                found.traffic?.details(),
                found.will.map { "Will:\n" + $0.details() },
                subscriptions.isEmpty
                    ? "No subscriptions."
                    : CtlReport.table(subscriptions, ["FILTER": \.filter, "QOS": \.qos]),
            ]
            let isCut = found.session.subscriptionCount ?? 0 > subscriptions.count
            return CtlReport(
                json: response, text: parts.compactMap { $0 }.joined(separator: "\n\n"),
                notes: isCut
                    ? ["note: these are not all subscriptions; see 'subscriptions list --all'"] : []
            )
        }

        /// Scripts use --json, and must not get the session of a tenant that they did not name.
        private func find(_ client: APIClient) throws(CtlError) -> JSONValue {
            do {
                return try client.send(.get, session.path())
            } catch {
                let tenants = session.otherTenants(after: error, client)
                guard tenants.count == 1, !client.options.json else {
                    throw session.explained(error, client)
                }
                Terminal.printError("The client is in tenant \(tenants[0]).")
                return try client.send(
                    .get, APIPath("sessions", session.clientID).with(["tenant": tenants[0]]))
            }
        }
    }

    /// `apus ctl clients queue`.
    struct Queue: SessionSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List the messages that wait for a client, without removing them.")

        static var columns: JSONView<QueuedMessageBody>.Columns {
            [
                "PUBLISHED": \.publishedAt, "PUBLISHER": \.publisher, "QOS": \.qos,
                "BYTES": \.payloadBytes, "TOPIC": \.topic,
            ]
        }

        @OptionGroup var session: SessionArgument
        @OptionGroup var page: PageOptions

        func performOnSession(_ client: APIClient) throws(CtlError) -> CtlReport {
            try page.list(QueuedMessageBody.self, client, session.path("queue"), Self.columns)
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

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            guard [!clientIDs.isEmpty, !selection.isEmpty, all].count(where: { $0 }) == 1 else {
                throw CtlError(.usage, "give either client IDs, or conditions, or --all")
            }
            // An unset shell variable must not select many clients.
            guard selection.prefix != "", selection.user != "" else {
                throw CtlError(.usage, "--prefix and --user cannot be empty")
            }
            let body = JSONValue.body(
                DisconnectBody.self,
                [
                    \.clientIDs: clientIDs.isEmpty ? nil : .list(clientIDs.map(JSONValue.text)),
                    \.prefix: selection.prefix.json, \.user: selection.user.json,
                    \.address: selection.address.json, \.node: selection.node.json,
                    \.all: all ? .flag(true) : nil, \.serverReference: redirect.json,
                    \.tenant: tenant.tenant.json,
                ])
            let report = try client.repeatUntilComplete(
                "disconnect", body, label: "Disconnected clients")
            try checkAllNamed(disconnected: report.json.view(BulkProgressBody.self).count ?? 0)
            return report
        }

        private func checkAllNamed(disconnected: Int) throws(CtlError) {
            let named = Set(clientIDs.map { Array($0.utf8) }).count
            guard disconnected < named else { return }
            let subject =
                named == 1
                ? "client '\(clientIDs[0])' is" : "\(named - disconnected) of \(named) clients are"
            let outcome = disconnected == 0 ? "nothing was changed" : "the rest were disconnected"
            throw CtlError(
                .refused,
                "\(subject) not connected in this tenant, and \(outcome); see "
                    + "'apus ctl clients list --all-tenants'")
        }
    }

    /// `apus ctl clients delete`.
    struct Delete: SessionSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Disconnect a client, and delete its session with all queued messages.")

        @OptionGroup var session: SessionArgument
        @Flag(help: "Do not publish the client's will.") var noWill = false

        func performOnSession(_ client: APIClient) throws(CtlError) -> CtlReport {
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

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try client.repeatUntilComplete(
                "expire/sessions",
                .body(
                    SessionExpiryBody.self,
                    [\.idleSeconds: idle.deletionAge("--idle"), \.tenant: tenant.tenant.json]),
                label: "Deleted sessions")
        }
    }
}

extension APIClient {
    /// Posts a bulk request, which does a part of its work each time, and reports the total count.
    func repeatUntilComplete(
        _ path: String, _ body: JSONValue, label: String
    ) throws(CtlError) -> CtlReport {
        var (count, continuation) = (0, [JSONMember]())
        repeat {
            let progress: JSONView<BulkProgressBody>
            do throws(CtlError) {
                progress = try send(.post, path, body: .object((body.members ?? []) + continuation))
                    .view(BulkProgressBody.self)
            } catch {
                throw count == 0 ? error : CtlError(error.kind, "\(error.text); \(count) are done")
            }
            count += progress.count ?? 0
            continuation = progress.cursor.map { [JSONMember("cursor", .text($0))] } ?? []
        } while !continuation.isEmpty
        return CtlReport(
            json: ["count": .integer(count)], text: "\(label): \(count).", isUnchanged: count == 0)
    }
}
