import APIModel
import CommandLines
import Migration
import NodeSetup
import Policy

extension UsersCommand {
    /// `apus ctl users generate`.
    struct Generate: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Add users with random secrets, and print these. They cannot be shown again.",
            discussion: """
                A device sends its secret as the password, and a node checks it without a slow \
                hash. For one name, only the secret is printed. With --file or --count, the output \
                is CSV, and existing users are skipped.
                """)

        @Argument(help: "The user name. Without --tenant, it may be written as tenant/user.")
        var name: String?
        @Option(help: "Add this many users, whose names are the name followed by 1, 2, 3...")
        var count: Int?
        @Option(
            help: "One name on each line, or CSV with a column 'user'; - is standard input.",
            completion: .file())
        var file: String?
        @Flag(help: "Give existing users new secrets, and disconnect their clients.")
        var replace = false
        @Flag(help: "Write a name such as +49171 unchanged, although a spreadsheet evaluates it.")
        var plainCsv = false
        @OptionGroup var tenant: TenantOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            guard !plainCsv || !client.options.json else {
                throw CtlError(.usage, "--plain-csv cannot be combined with --json")
            }
            var generation = SecretGeneration(
                replaces: replace, printsJSON: client.options.json, isPlain: plainCsv)
            if let file, name == nil, count == nil {
                let (owner, bytes) = (try tenant.name(), try read(file))
                let splits = try LoginNames(client).havePrefix
                let list = try CtlError.reading {
                    try JSONRecords.recognizes(bytes)
                        ? UserFile(
                            json: bytes, path: file, tenant: owner, splitsNames: splits, terms: nil)
                        : UserFile(names: bytes, path: file, tenant: owner, splitsNames: splits)
                }
                guard !list.users.isEmpty else { throw CtlError(.usage, "\(file) has no names") }
                let users = list.users.map { ($0.tenant?.text, $0.name.text) }
                return try generation.run(users, warnings: list.warnings.messages, client)
            }
            guard let name, file == nil else {
                throw CtlError(.usage, "give a name, a name with --count, or only --file")
            }
            let (owner, user) = try UserArgument.split(name, tenant: tenant.tenant, client)
            guard let count else { return try generateOne(user, in: owner, client) }
            guard (1...PasswordTable.usersMax).contains(count) else {
                throw CtlError(.usage, "--count must be 1 to \(PasswordTable.usersMax)")
            }
            return try generation.run((1...count).map { (owner, "\(user)\($0)") }, client)
        }

        private func generateOne(
            _ user: String, in owner: String?, _ client: APIClient
        ) throws(CtlError) -> CtlReport {
            do throws(CtlError) {
                let stored = try client.send(
                    .put,
                    APIPath("users", user).with(["tenant": owner]),
                    body: .body(UserRequestBody.self, [\.generate: .flag(true)]),
                    headers: replace ? [] : [("If-None-Match", "*")]
                ).view(UserBody.self)
                return CtlReport(json: stored, text: stored.cell(\.secret))
            } catch {
                guard error.status == 412 else { throw error }
                throw CtlError(.refused, "user '\(user)' exists; --replace gives it a new secret")
            }
        }
    }
}
