import ArgumentParser
import JSONCoding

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
        @OptionGroup var tenant: TenantOption
        @OptionGroup var page: PageOptions
        @OptionGroup var options: CtlOptions

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try page.list(
                api, tenant.add(to: APIPath("delayed")).with(["topic": topic]),
                [
                    "ID": "id", "DUE": "dueAt", "TOPIC": "topic", "PUBLISHER": "publisher",
                    "PAYLOAD": "payload",
                ])
        }
    }

    /// `apus ctl delayed cancel`.
    struct Cancel: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Cancel one message, those for a topic, or all.")

        @Argument(help: "The ID from the list.") var id: String?
        @Option(help: "Cancel those for this topic.") var topic: String?
        @Flag(help: "Cancel all of the tenant.") var all = false
        @OptionGroup var tenant: TenantOption
        @OptionGroup var options: CtlOptions

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            guard [id != nil, topic != nil, all].count(where: { $0 }) == 1 else {
                throw CtlError(.usage, "give an ID, --topic or --all")
            }
            if let id { try api.send(.delete, tenant.add(to: APIPath("delayed", id))) }
            var count = id == nil ? 0 : 1
            var isComplete = id != nil
            while !isComplete {
                let path = tenant.add(to: APIPath("delayed")).with([
                    "topic": topic, "all": all ? "true" : nil,
                ])
                let response = try api.send(.delete, path)
                count += response["cancelled"]?.integer ?? 0
                isComplete = response["complete"] != .flag(false)
            }
            return CtlReport(
                json: ["cancelled": .integer(count)], text: "Cancelled messages: \(count).",
                isUnchanged: count == 0)
        }
    }
}
