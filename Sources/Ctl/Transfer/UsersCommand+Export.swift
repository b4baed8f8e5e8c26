import APIModel
import CommandLines
import NodeSetup

extension UsersCommand {
    /// `apus ctl users export`.
    struct Export: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Print the stored users with their password hashes, as CSV.")

        @Option(help: "Only those of this tenant.") var tenant: String?

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let export = PagedExport(
                things: "users", path: APIPath("export", "users").with(["tenant": tenant]),
                method: .post, header: client.options.json ? "" : "tenant,user,password_hash\n")
            return try export.run(client) { user in
                if client.options.json { return user.printable + [0x0A] }
                let read = user.view(ExportedUserBody.self)
                let values = [read.tenant, read.name, read.passwordHash].map { $0 ?? "" }
                return Array(SpreadsheetText.row(values).utf8)
            }
        }
    }
}
