import APIModel
import CommandLines
import FoundationEssentials
import JSONCoding

/// `apus ctl retained`: the retained messages of a tenant.
struct RetainedCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "retained", abstract: "List, read, copy and delete retained messages.",
        subcommands: [
            List.self, Show.self, Delete.self, Expire.self, Copy.self, Import.self, Export.self,
        ])

    private static func refuseFilter(
        _ topic: String, _ scope: TenantOption, instead command: String
    ) throws(CtlError) {
        guard topic.utf8.contains(where: "+#".utf8.contains) else { return }
        throw CtlError(
            .refused,
            "'\(topic)' is a filter, and this command takes one topic; for all that match, use: "
                + "apus ctl retained \(command)" + (scope.tenant.map { " --tenant \($0)" } ?? ""))
    }

    /// `apus ctl retained list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "List retained topics.")

        @Argument(help: "A topic filter.") var filter = "#"
        @OptionGroup var tenant: TenantOption
        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try page.list(
                RetainedTopicBody.self, client,
                tenant.add(to: APIPath("retained").with(["filter": filter])),
                ["TOPIC": \.topic, "BYTES": \.payloadBytes, "EXPIRES": \.expiresAt])
        }
    }

    /// `apus ctl retained show`.
    struct Show: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "Show a retained message.")

        @Argument var topic: String
        @Flag(help: "Print only the payload's bytes.") var payload = false
        @OptionGroup var tenant: TenantOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try RetainedCommand.refuseFilter(topic, tenant, instead: "list '\(topic)'")
            let message = try client.send(.get, tenant.add(to: APIPath("retained", topic))).view(
                RetainedMessageBody.self)
            guard payload else { return CtlReport(json: message, text: message.details()) }
            let binary = message.payloadBase64.flatMap { Data(base64Encoded: $0) }
            return CtlReport(
                json: message.json, content: Array(binary ?? Data((message.payload ?? "").utf8))
            )
        }
    }

    /// `apus ctl retained delete`.
    struct Delete: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete a retained message. Subscribers are not notified.")

        @Argument var topic: String
        @OptionGroup var tenant: TenantOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try RetainedCommand.refuseFilter(topic, tenant, instead: "expire '\(topic)' --age 0s")
            try client.send(.delete, tenant.add(to: APIPath("retained", topic)))
            return .done("deleted", "The retained message of \(topic)")
        }
    }

    /// `apus ctl retained expire`.
    struct Expire: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete a tenant's old retained messages.")

        @Argument(help: "A topic filter.") var filter: String
        @Option(help: "Their least age, such as 30d or 0s.") var age: Seconds
        @OptionGroup var tenant: TenantOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let body = JSONValue.body(
                RetainedExpiryBody.self,
                [
                    \.filter: .text(filter), \.ageSeconds: try age.deletionAge("--age"),
                    \.tenant: tenant.tenant.json,
                ])
            return try client.repeatUntilComplete(
                "expire/retained", body, label: "Deleted retained messages")
        }
    }
}
