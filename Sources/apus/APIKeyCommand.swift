import Base
import CommandLines
import Policy

/// `apus apikey`: creates or removes a key for the HTTP API.
struct APIKeyCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apikey", abstract: "Create or remove an HTTP API key.",
        discussion: """
            The key is printed once, and the file stores only its digest. If the name already \
            exists, its key is replaced and keeps its role and tenant. The file is created if it \
            does not exist. A running node reads it at its next reload; a key from \
            'apus ctl keys create' works at once, on every node.
            """)

    @Argument(help: "The key file (admin.apiKeyFile).", completion: .file())
    var file: String

    @Argument(help: "The key's name: letters, digits, '-', '_' and '.'.")
    var name: String

    @Flag(name: [.long, .customShort("D")], help: "Remove the key.")
    var delete = false

    @Option(
        help: "The key's role: \(APIRole.choices). A new key is an admin by default.",
        completion: .roles)
    var role: String?

    @Option(help: "Limit the key to this tenant.")
    var tenant: String?

    func validate() throws {
        if let role, APIRole(rawValue: role) == nil {
            throw ValidationError("'\(role)' is not a role; use \(APIRole.choices)")
        }
        if let tenant, TenantName(tenant) == nil {
            throw ValidationError(
                "'\(tenant)' is not a valid tenant name; use 1 to 64 letters, digits, '-', '_' "
                    + "and '.'")
        }
    }

    func run() throws {
        let key = APIKeyTable.newKey { SecureRandom.bytes($0) }
        let before = try EntryFile.read(file)
        // Replacing a key must not widen its access, so the old entry has to be readable.
        let exists = try EntryFile.attempt {
            try EntryLines.edit(before, path: file, name: name, line: nil)
        }.existed
        let old =
            delete || !exists
            ? nil
            : try EntryFile.attempt { try APIKeyTable(before, path: file) }.entries?
                .first { $0.name == name }
        guard
            let line = APIKeyTable.line(
                name: name, key: key, role: role.flatMap(APIRole.init) ?? old?.role ?? .admin,
                tenant: tenant.flatMap { TenantName($0) } ?? old?.tenant)
        else {
            throw ValidationError(
                "'\(name)' is not a valid key name; use 1 to 64 letters, digits, '-', '_' and '.'")
        }
        let edited = try EntryFile.attempt {
            try EntryLines.edit(before, path: file, name: name, line: delete ? nil : line)
        }
        if delete, !edited.existed { throw ValidationError("\(file) has no key '\(name)'") }
        try EntryFile.write(edited.bytes, to: file, secret: delete ? nil : key)
    }
}
