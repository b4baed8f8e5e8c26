import APIModel
import CommandLines
import JSONCoding
import Migration

/// `apus ctl subscriptions`: the subscriptions and shared groups of a tenant.
struct SubscriptionsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "subscriptions",
        abstract: "Find and change subscriptions; show shared groups.",
        subcommands: [
            List.self, Add.self, Delete.self, Groups.self, Queue.self, Import.self, Export.self,
        ])

    /// `apus ctl subscriptions list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List a tenant's subscriptions.", discussion: "--limit counts sessions.")

        @Option(help: "Only those that match this topic.") var topic: String?
        @Option(help: "Only those with exactly this topic filter.") var filter: String?
        @OptionGroup var tenant: TenantOption
        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let path = APIPath("subscribers").with(["topic": topic, "filter": filter])
            let report = try page.fetch(client, tenant.add(to: path))
            let rows = try report.json.items(of: SubscriberBody.self).flatMap { subscriber in
                (subscriber.subscriptions ?? []).map {
                    subscriber.session.cells(\.clientID, \.online) + $0.cells(\.qos, \.filter)
                }
            }
            let table = CtlReport.table([["CLIENT", "ONLINE", "QOS", "FILTER"]] + rows)
            return CtlReport(json: report.json, text: table, notes: report.notes)
        }
    }

    /// `apus ctl subscriptions add`.
    struct Add: SessionSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Subscribe on behalf of a session.")

        @OptionGroup var session: SessionArgument
        @Argument(help: "The topic filter.") var filter: String
        @Option(help: "The maximum QoS.", completion: .qos) var qos = 1
        @Option(
            help: ArgumentHelp(
                "Prepare a persistent session for this user if there is none; '' is no user.",
                valueName: "user"))
        var createFor: String?

        func performOnSession(_ client: APIClient) throws(CtlError) -> CtlReport {
            if let createFor { return try prepare(for: createFor, client) }
            do {
                return try subscribe(client)
            } catch {
                guard error.status == 404 else { throw error }
                throw CtlError(
                    .refused, "\(error.text); --create-for USER prepares one", status: 404)
            }
        }

        private func prepare(for user: String, _ client: APIClient) throws(CtlError) -> CtlReport {
            let row: JSONValue = [
                "client": .text(session.clientID), "filter": .text(filter), "qos": .integer(qos),
            ]
            let list = try CtlError.reading {
                try SubscriptionFile(row.encoded, path: "arguments", user: user)
            }
            guard list.skippedCount == 0 else {
                throw CtlError(.refused, "only a client itself can subscribe to a group or stream")
            }
            return try SubscriptionsCommand.store(list, session.tenant, client)
        }

        private func subscribe(_ client: APIClient) throws(CtlError) -> CtlReport {
            let before =
                try client.current(session.path())?.view(SessionDetailBody.self).subscriptions
                ?? []
            let granted = try client.send(
                .post, session.path("subscriptions"),
                body: .body(
                    SubscriptionRequestBody.self, [\.filter: .text(filter), \.qos: .integer(qos)])
            ).view(SubscriptionBody.self)
            return CtlReport(
                json: granted,
                text: "Subscribed to \(granted.cell(\.filter)) with QoS \(granted.cell(\.qos)).",
                isUnchanged: before.contains { $0.json == granted.json })
        }
    }

    /// `apus ctl subscriptions delete`.
    struct Delete: SessionSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Unsubscribe on behalf of a session.")

        @OptionGroup var session: SessionArgument
        @Argument(help: "The topic filter.") var filter: String

        func performOnSession(_ client: APIClient) throws(CtlError) -> CtlReport {
            try client.send(.delete, session.path("subscriptions").with(["filter": filter]))
            return .done("deleted", "The subscription to \(filter)")
        }
    }

    /// `apus ctl subscriptions groups`.
    struct Groups: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List the shared groups with their backlog.")

        @OptionGroup var tenant: TenantOption
        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try page.list(
                GroupBody.self, client, tenant.add(to: APIPath("groups")),
                [
                    "GROUP": \.name, "MEMBERS": \.members, "ONLINE": \.onlineMembers,
                    "QUEUED": \.queuedMessages, "BYTES": \.queuedBytes, "IN-FLIGHT": \.inFlight,
                ])
        }
    }

    /// `apus ctl subscriptions queue`.
    struct Queue: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List the messages that wait for a shared group, without removing them.")

        @Argument(help: "The whole filter, such as $share/workers/jobs/#.") var group: String
        @OptionGroup var tenant: TenantOption
        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try page.list(
                QueuedMessageBody.self, client, tenant.add(to: APIPath("groups", group, "queue")),
                ClientsCommand.Queue.columns)
        }
    }
}
