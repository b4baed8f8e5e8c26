import APIModel
import Base
import CommandLines
import JSONCoding
import Policy

/// `apus ctl keys`: the API keys of the replicated configuration.
struct KeysCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "keys", abstract: "Manage API keys that are valid on every node.",
        subcommands: [List.self, Create.self, Delete.self, Import.self])

    /// `apus ctl keys list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "List the stored keys.")

        @OptionGroup var scope: ScopeOption
        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try page.list(
                KeyBody.self, client, scope.add(to: APIPath("keys")),
                [
                    "KEY": \.name, "ROLE": \.role, "TENANT": \.tenant, "CREATED": \.createdAt,
                    "EXPIRES": \.expiresAt, "EXPIRED": \.expired, "USED": \.lastUsedAt,
                ])
        }
    }

    /// `apus ctl keys create`.
    struct Create: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Create a key and print it. It cannot be shown again.")

        @Argument var name: String
        @Option(help: "\(APIRole.choices).", completion: .roles) var role: String
        @Option(help: "How long the key is valid, such as 90d. (default: until it is deleted)")
        var duration: Seconds?
        @OptionGroup var scope: ScopeOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let warnings = try client.warnings(ifUnknown: scope.tenant)
            let key = try client.send(
                .post, scope.add(to: APIPath("keys")),
                body: .body(
                    KeyRequestBody.self,
                    [
                        \.name: .text(name), \.role: .text(role), \.durationSeconds: duration?.json,
                    ])
            ).view(KeyBody.self)
            return CtlReport(json: key, text: key.cell(\.key), notes: warnings)
        }
    }

    /// `apus ctl keys delete`.
    struct Delete: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "Revoke a stored key.")

        @Argument var name: String
        @OptionGroup var scope: ScopeOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try client.send(.delete, scope.add(to: APIPath("keys", name)))
            return .done("deleted", "Key \(name)")
        }
    }

    /// `apus ctl keys import`.
    struct Import: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Store the keys of a key file, with their roles and tenants.",
            discussion: "A key is skipped if a stored key of its tenant has the same name.")

        @Argument(help: "The key file (admin.apiKeyFile).", completion: .file()) var file: String

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let text = try readText(file)
            let entries = try CtlError.reading { try APIKeyTable(text, path: file) }.entries ?? []
            // The first stored key may close an open API, so it should be one that can continue.
            let isFull = { (key: APIKeyTable.Entry) in key.role == .admin && key.tenant == nil }
            let keys = entries.filter(isFull) + entries.filter { !isFull($0) }
            var skipped: [JSONValue] = []
            for (done, key) in keys.enumerated() {
                let digest = String(hexEncoding: key.digest)
                let body = JSONValue.body(
                    KeyRequestBody.self,
                    [
                        \.name: .text(key.name), \.role: .text(key.role.rawValue),
                        \.tenant: key.tenant.map { .text($0.text) }, \.sha256: .text(digest),
                    ])
                do throws(CtlError) {
                    try client.send(.post, APIPath("keys"), body: body)
                } catch {
                    guard error.status == 409 else {
                        throw error.after(importing: done, of: keys.count, "keys")
                    }
                    skipped.append(.text("key \(key.name) is skipped: \(error.text)"))
                }
            }
            let created = keys.count - skipped.count
            return CtlReport(
                json: [
                    "created": .integer(created), "skipped": .integer(skipped.count),
                    "warnings": .list(skipped),
                ], text: "Imported keys: \(created) created, \(skipped.count) skipped.",
                isUnchanged: created == 0)
        }
    }
}

/// `apus ctl whoami`.
struct WhoAmICommand: CtlSubcommand {
    static let configuration = CommandConfiguration(
        commandName: "whoami", abstract: "Show the name, role and tenant of the API key.")

    func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
        let caller = try client.caller()
        return CtlReport(json: caller, text: caller.details())
    }
}
