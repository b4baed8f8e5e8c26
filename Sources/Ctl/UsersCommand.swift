import APIModel
import CommandLines
import JSONCoding
import Policy

/// `apus ctl users`: the users of the replicated configuration.
struct UsersCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "users", abstract: "Manage the users that may log in on every node.",
        subcommands: [List.self, Change.self, Generate.self, Delete.self, Import.self, Export.self])

    /// `apus ctl users list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "List a tenant's users.")

        @Option(help: "Only names that begin with this text.") var prefix: String?
        @OptionGroup var tenant: TenantsOption
        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try page.list(
                UserBody.self, client, tenant.add(to: APIPath("users").with(["prefix": prefix])),
                ["USER": \.name, "TENANT": \.tenant, "HASH": \.algorithm, "REVISION": \.revision])
        }
    }

    /// `apus ctl users set`.
    struct Change: CtlSubcommand, PasswordCommand {
        static let configuration = CommandConfiguration(
            commandName: "set", abstract: "Add a user, or change its password.",
            discussion: """
                On a terminal, the password is prompted for twice. Otherwise it is the first line \
                of standard input.
                """)

        @OptionGroup var user: UserArgument
        @Option(
            help: "scrypt, pbkdf2 (little memory), or scram (also for SCRAM-SHA-256).",
            completion: .algorithms)
        var algorithm: String?
        @OptionGroup var revision: RevisionOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let password = try CtlError.reading { try PasswordPrompt.read() }
            guard !password.isEmpty else { throw CtlError(.usage, "the password is empty") }
            let body = JSONValue.body(
                UserRequestBody.self,
                [
                    \.password: .text(password), \.algorithm: algorithm.json,
                ])
            let stored = try client.send(
                .put, user.path(client), body: body, headers: revision.headers
            ).view(UserBody.self)
            return CtlReport(
                json: stored,
                text: "User \(stored.cell(\.name)) of tenant \(stored.cell(\.tenant)) is stored.")
        }
    }

    /// `apus ctl users delete`.
    struct Delete: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete a user with its persistent sessions, and disconnect its clients.",
            discussion: """
                Its delayed messages are cancelled, except with --keep-sessions. To change a \
                password and keep the sessions, use `users set`.
                """)

        @OptionGroup var user: UserArgument
        @Flag(help: "Keep the sessions, for a user that moves to another login method.")
        var keepSessions = false

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let path = try user.path(client).with(["keepSessions": keepSessions ? "true" : nil])
            return try Deletion(path, client).report("User \(user.name)")
        }
    }
}

/// The argument that names a user.
struct UserArgument: ParsableArguments {
    @Argument(help: "The user name. Without --tenant, it may be written as tenant/user.")
    var name: String

    @OptionGroup var tenant: TenantOption

    func path(_ client: APIClient) throws(CtlError) -> APIPath {
        let (owner, user) = try Self.split(name, tenant: tenant.tenant, client)
        return APIPath("users", user).with(["tenant": owner])
    }

    /// Separates `tenant/user`, unless the tenant is given. If the node takes no tenants from user
    /// names, only the name of an existing tenant is a prefix.
    static func split(_ login: String, tenant: String?, _ client: APIClient) throws(CtlError) -> (
        tenant: String?, user: String
    ) {
        guard tenant == nil, let parts = TenantName.split(login) else { return (tenant, login) }
        if try !LoginNames(client).havePrefix,
            try client.current(APIPath("tenants", parts.tenant.text)) == nil
        {
            return (nil, login)
        }
        return (parts.tenant.text, parts.user)
    }
}
