import CommandLines
import JSONCoding
import Migration
import Policy

extension SubscriptionsCommand {
    /// Adds the subscriptions of a file, and creates the sessions that do not exist.
    static func store(_ file: SubscriptionFile, _ tenant: TenantOption, _ client: APIClient)
        throws(CtlError) -> CtlReport
    {
        let users = file.subscriptions.lazy.compactMap { $0["user"]?.text }
        var warnings = file.warnings.messages
        if let user = users.first(where: { TenantName.split($0) != nil }),
            try LoginNames(client).havePrefix
        {
            warnings.append(
                "the user \(user.excerpt) is taken literally; if it begins with a tenant, "
                    + "its client is refused until you run 'clients delete'; "
                    + "name the tenant with --tenant")
        }
        if users.contains(""), users.contains(where: { !$0.isEmpty }) {
            warnings.append("some rows have no user, so only anonymous clients get their sessions")
        }
        return try BatchImport(
            kind: "subscriptions", entries: file.subscriptions, warnings: warnings,
            batchMax: BatchImport.separateItemsMax, skipped: file.skippedCount
        ).run(client, tenant: tenant.tenant)
    }

    /// `apus ctl subscriptions export`.
    struct Export: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract:
                "Print the subscriptions of persistent sessions, one JSON object on each line.")

        @OptionGroup var tenant: TenantOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let path = tenant.add(to: APIPath("export", "subscriptions"))
            return try PagedExport(things: "subscriptions", path: path).run(client) { item in
                JSONValue.object((item.members ?? []).flatMap { $0.value.members ?? [$0] })
                    .printable + [0x0A]
            }
        }
    }

    /// `apus ctl subscriptions import`.
    struct Import: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract:
                "Add subscriptions, and prepare sessions for clients that have not connected.",
            discussion:
                "The file is an export, or CSV with the columns client, user, filter and qos.")

        @Argument(help: "The file, or - for standard input.", completion: .file()) var file: String
        @Option(help: "The user of rows without one: a name, %c for the client ID, or '' for none.")
        var user: String?
        @OptionGroup var tenant: TenantOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let bytes = try read(file)
            let list = try CtlError.reading { try SubscriptionFile(bytes, path: file, user: user) }
            return try SubscriptionsCommand.store(list, tenant, client)
        }
    }
}
