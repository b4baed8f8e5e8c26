import APIModel
import CommandLines
import JSONCoding

/// `apus ctl groups`.
struct GroupsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "groups", abstract: "Declare how shared groups divide and keep messages.",
        subcommands: [
            Define.self, List.self, Show.self, Delete.self, DefinitionImport<Self>.self,
            Export.self, Skip.self, DeadLetters.self,
        ])

    /// The group that a subcommand is about.
    struct Target: ParsableArguments {
        @Argument(help: "The NAME in $share/NAME/FILTER.") var name: String
        @OptionGroup var tenant: TenantOption

        var path: APIPath { path(below: []) }

        func path(below segments: [String]) -> APIPath {
            tenant.add(to: APIPath(segments: ["groups", name] + segments))
        }
    }

    /// `apus ctl groups set`.
    struct Define: CtlSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "set", abstract: "Declare a group, or change the given parts of it.")

        @OptionGroup var target: Target
        @Option(help: "The FILTER in $share/NAME/FILTER.") var filter: String?
        @Option(help: "balanced, publisher, topic, topic[N] or single.") var strategy: String?
        @Flag(
            inversion: .prefixedNo, help: "Collect messages without members, as a new group does.")
        var keepWithoutMembers: Bool?
        @Option(help: "How long a message may wait, such as 7d, or none.") var maxAge: String?
        @Option(help: "How much may wait, such as 10GiB, or none.") var queueBytes: String?
        @Option(help: "A message that fails this often becomes a dead letter; a number, or none.")
        var maxDeliveries: String?
        @Option(help: "How long a member may take for one message, such as 30s, or none.")
        var ackTimeout: String?
        @OptionGroup var loss: LossOption

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let deliveries = maxDeliveries.flatMap { Int($0) }.map { JSONValue.integer($0) }
            guard maxDeliveries == nil || maxDeliveries == "none" || deliveries != nil else {
                throw CtlError(.usage, "--max-deliveries needs a number, or none")
            }
            let before = try api.current(target.path)?.view(DeclaredGroupBody.self)
            let old = before?.definition
            let body = JSONValue.body(
                GroupDefinitionBody.self,
                [
                    \.filter: filter.json ?? old?[\.filter],
                    \.strategy: strategy.json ?? old?[\.strategy],
                    \.keepWithoutMembers: keepWithoutMembers.map(JSONValue.flag)
                        ?? old?[\.keepWithoutMembers],
                    \.maxAge: maxAge == "none" ? nil : maxAge.json ?? old?[\.maxAge],
                    \.queueBytes: queueBytes == "none"
                        ? nil : queueBytes.json ?? old?[\.queueBytes],
                    \.maxDeliveries: maxDeliveries == nil ? old?[\.maxDeliveries] : deliveries,
                    \.ackTimeout: ackTimeout == "none"
                        ? nil : ackTimeout.json ?? old?[\.ackTimeout],
                ])
            let stored = try api.send(.put, loss.add(to: target.path), body: body).view(
                DeclaredGroupBody.self)
            return .state(
                "The group \(stored.cell(\.subscription))", is: "declared",
                already: stored.agrees(with: before, in: \.revision), json: stored.json)
        }
    }

    /// `apus ctl groups list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List all groups with their strategy and backlog.")

        @OptionGroup var tenant: TenantOption
        @OptionGroup var page: PageOptions

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try page.list(
                GroupBody.self, api, tenant.add(to: APIPath("groups")),
                [
                    "GROUP": \.name, "STRATEGY": \.strategy, "MEMBERS": \.members,
                    "ONLINE": \.onlineMembers, "QUEUED": \.queuedMessages,
                ])
        }
    }

    /// `apus ctl groups show`.
    struct Show: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show a declaration, and the message that holds its group up.")

        @OptionGroup var target: Target

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let group = try api.send(.get, target.path)
            return CtlReport(json: group, text: group.details())
        }
    }

    /// `apus ctl groups delete`.
    struct Delete: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Make a group ordinary again, so that it ends with its last member.")

        @OptionGroup var target: Target
        @Flag(help: "Also if it has queued messages or dead letters.") var purge = false

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try api.send(.delete, target.path.with(["purge": purge ? "true" : nil]))
            return .done("deleted", "The declaration of \(target.name)")
        }
    }

    /// `apus ctl groups skip`.
    struct Skip: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Make a dead letter of the message at which a declared group is stuck.")

        @OptionGroup var target: Target
        @Option(help: "Only the message with this number, as `groups show` names it.")
        var sequence: String?

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try api.send(.post, target.path(below: ["skip"]).with(["sequence": sequence]))
            return CtlReport(
                json: ["outcome": "discarded"],
                text: "The message is now a dead letter of the group \(target.name.printable).")
        }
    }

    /// `apus ctl groups dead-letters`.
    struct DeadLetters: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: DeadLetterOptions.abstract)

        @OptionGroup var target: Target
        @OptionGroup var letters: DeadLetterOptions

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try letters.perform(api, target.path(below:))
        }
    }
}
