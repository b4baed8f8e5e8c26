import APIModel
import CommandLines
import Policy

/// `apus ctl sinks` or `apus ctl sources`.
protocol ConnectorGroup: ParsableCommand {
    static var role: StoredConnector.Role { get }
    /// A small definition, for the help of `import`.
    static var example: String { get }
}

/// The subcommands that sinks and sources have in common.
enum ConnectorCommands<Group: ConnectorGroup> {
    static var all: [any ParsableCommand.Type] {
        [
            Import.self, Export.self, List.self, Show.self, Pause.self, Resume.self, Delete.self,
            DeadLetters.self,
        ]
    }

    private static var collection: String { "\(Group.role)s" }

    private static func setPaused(_ isPaused: Bool, _ name: String, _ api: APIClient)
        throws(CtlError) -> CtlReport
    {
        let before = try api.current(APIPath(collection, name))?.view(ConnectorStatusBody.self)
        let status = try api.send(.post, APIPath(collection, name, isPaused ? "pause" : "resume"))
            .view(ConnectorStatusBody.self)
        return .state(
            "The \(Group.role) \(status.cell(\.name))", is: isPaused ? "paused" : "resumed",
            already: status.agrees(with: before, in: \.revision), json: status.json)
    }

    struct Import: CtlSubcommand {
        static var configuration: CommandConfiguration {
            .init(
                abstract: "Create or replace a \(Group.role), or the bridges of a mosquitto.conf.",
                discussion: Group.example)
        }

        @Argument(
            help: "A YAML, JSON or mosquitto.conf file, or - for standard input.",
            completion: .file())
        var file: String
        @Option(help: "The name, if the file has none. (default: that of the file)") var name:
            String?
        @Option(help: "The tenant, if the file names none. (default: 'default')") var tenant:
            String?
        @Flag(help: "Check and print the definitions, and store nothing.") var dryRun = false
        @OptionGroup var loss: LossOption

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let parsed = try DefinitionFile(
                readText(file), path: file, Group.role, name: name, tenant: tenant)
            return dryRun ? parsed.preview : try parsed.store(api, loss)
        }
    }

    struct Export: CtlSubcommand {
        static var configuration: CommandConfiguration {
            .init(abstract: "Print the definitions as JSON.")
        }

        @OptionGroup var scope: EveryTenantOption

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let items = try api.send(.get, scope.add(to: APIPath(collection))).items(
                of: ConnectorStatusBody.self)
            guard items.allSatisfy({ $0[\.definition] != nil }) else {
                throw CtlError(.refused, "only an admin key without a tenant may read definitions")
            }
            return CtlReport(
                exporting: items.map { $0.json.setting("role", to: .text(Group.role.rawValue)) },
                collection, members: "role", "name", "paused", "definition")
        }
    }

    struct List: CtlSubcommand {
        static var configuration: CommandConfiguration {
            .init(abstract: "List the \(collection) with their states.")
        }

        @OptionGroup var scope: EveryTenantOption

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let response = try api.send(.get, scope.add(to: APIPath(collection)))
            let items = try response.items(of: ConnectorStatusBody.self)
            let columns: JSONView<ConnectorStatusBody>.Columns = [
                "NAME": \.name, "TENANT": \.tenant, "KIND": \.kind, "ADDRESS": \.summary,
                "STATE": \.progress.fields.state, "BACKLOG": \.progress.fields.backlog,
                "AGE (S)": \.progress.fields.oldestAgeSeconds,
                "DELIVERED": \.progress.fields.delivered, "DEAD LETTERS": \.deadLetters,
            ]
            return CtlReport(
                json: response, text: CtlReport.table(items, columns),
                notes: items.compactMap(\.connectorWarning))
        }
    }

    struct Show: CtlSubcommand {
        static var configuration: CommandConfiguration {
            .init(abstract: "Show the definition and the state of each partition.")
        }

        @Argument var name: String

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let status = try api.send(.get, APIPath(collection, name)).view(
                ConnectorStatusBody.self)
            let columns: JSONView<ConnectorPartitionBody>.Columns = [
                "PARTITION": \.partition, "OWNER": \.owner, "STATE": \.progress.fields.state,
                "BACKLOG": \.progress.fields.backlog,
                "AGE (S)": \.progress.fields.oldestAgeSeconds,
                "CONFIRMED": \.progress.fields.lastConfirmedAt,
                "LAST ERROR": \.progress.fields.lastError,
            ]
            let table = CtlReport.table(try status.list(\.partitions), columns)
            return CtlReport(
                json: status, text: status.details(without: \.partitions) + "\n\n" + table)
        }
    }

    struct Pause: CtlSubcommand {
        static var configuration: CommandConfiguration {
            .init(abstract: "Stop forwarding messages. They wait until you resume.")
        }

        @Argument var name: String

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try setPaused(true, name, api)
        }
    }

    struct Resume: CtlSubcommand {
        static var configuration: CommandConfiguration { .init(abstract: "End a pause.") }

        @Argument var name: String

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try setPaused(false, name, api)
        }
    }

    struct Delete: CtlSubcommand {
        static var configuration: CommandConfiguration {
            .init(abstract: "Delete a \(Group.role).")
        }

        @Argument var name: String
        @Flag(help: "Also if that discards queued messages or dead letters.") var purge = false

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try api.send(.delete, APIPath(collection, name).with(["purge": "\(purge)"]))
            return .done("deleted", "The \(Group.role) \(name)")
        }
    }

    struct DeadLetters: CtlSubcommand {
        static var configuration: CommandConfiguration {
            .init(abstract: DeadLetterOptions.abstract)
        }

        @Argument var name: String
        @Option(help: "Whose letters. Required for a sink that serves all tenants.") var tenant:
            String?
        @OptionGroup var letters: DeadLetterOptions

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try letters.perform(api) {
                APIPath(segments: [collection, name] + $0).with(["tenant": tenant])
            }
        }
    }
}

extension JSONView<ConnectorStatusBody> {
    /// For the status of a sink or source that is failing, a line that says why.
    var connectorWarning: String? {
        let state = self.progress.cell(\.state)
        guard ["retrying", "blocked", "unknown"].contains(state) else { return nil }
        return "warning: \(cell(\.name)) is \(state): \(self.progress.cell(\.lastError))"
    }
}
