import APIModel
import CommandLines

/// `apus ctl delayed`.
struct DelayedCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delayed", abstract: "List and cancel delayed messages.",
        subcommands: [List.self, Cancel.self])

    /// `apus ctl delayed list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List them in the order in which they are due.")

        @Option(help: "Only those for this topic.") var topic: String?
        @Option(help: "Only those of this user.") var user: String?
        @OptionGroup var tenant: TenantOption
        @OptionGroup var page: PageOptions

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try page.list(
                QueuedMessageBody.self, api,
                tenant.add(to: APIPath("delayed")).with(["topic": topic, "user": user]),
                [
                    "ID": \.id, "DUE": \.dueAt, "TOPIC": \.topic, "PUBLISHER": \.publisher,
                    "PAYLOAD": \.payload,
                ])
        }
    }

    /// `apus ctl delayed cancel`.
    struct Cancel: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Cancel one message, those for a topic or of a user, or all.")

        @Argument(help: "The ID from the list.") var id: String?
        @Option(help: "Cancel those for this topic.") var topic: String?
        @Option(help: "Cancel those of this user.") var user: String?
        @Flag(help: "Cancel all of the tenant.") var all = false
        @OptionGroup var tenant: TenantOption

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            guard [id != nil, topic != nil || user != nil, all].count(where: { $0 }) == 1 else {
                throw CtlError(.usage, "give an ID, --topic, --user or --all")
            }
            if let id { try api.send(.delete, tenant.add(to: APIPath("delayed", id))) }
            var count = id == nil ? 0 : 1
            var isComplete = id != nil
            var cursor: String?
            while !isComplete {
                let path = tenant.add(to: APIPath("delayed")).with([
                    "topic": topic, "user": user, "all": all ? "true" : nil, "cursor": cursor,
                ])
                let response = try api.send(.delete, path).view(CancellationBody.self)
                count += response.cancelled ?? 0
                isComplete = response.complete != false
                cursor = response.cursor
            }
            return CtlReport(
                json: ["cancelled": .integer(count)], text: "Cancelled messages: \(count).",
                isUnchanged: count == 0)
        }
    }
}
