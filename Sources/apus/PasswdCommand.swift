import Base
import CommandLines
import Ctl
import Glibc
import Policy

/// `apus passwd`: adds, updates or removes a user in a password file.
struct PasswdCommand: PasswordCommand {
    static let configuration = CommandConfiguration(
        commandName: "passwd", abstract: "Add, update or remove a user in a password file.",
        discussion: """
            On a terminal, the password is prompted for twice. Otherwise it is the first line of \
            standard input. The file is created if it does not exist. A running node reads it \
            at its next reload. Prefer 'apus ctl users set', which works at once, on every node.
            """)

    @Argument(help: "The password file.", completion: .file())
    var file: String

    @Argument(help: "The login name (tenant/user for a user of a tenant).")
    var user: String

    @Flag(name: [.long, .customShort("D")], help: "Remove the user.")
    var delete = false

    @Flag(help: "Generate a random secret, which is fast to check, and print it.")
    var generate = false

    @Option(
        name: .long,
        help: "scrypt, pbkdf2 (little memory), or scram (also for SCRAM-SHA-256).",
        completion: .algorithms)
    var algorithm = "scrypt"

    func run() throws {
        guard let form = PasswordEntry.Algorithm(rawValue: algorithm) else {
            throw ValidationError("--algorithm must be scrypt, pbkdf2 or scram")
        }
        if let problem = PasswordTable.problem(withUser: user) { throw ValidationError(problem) }
        if generate, delete || form != .scrypt {
            throw ValidationError("--generate cannot be combined with --delete or --algorithm")
        }
        let secret = generate ? DeviceSecret(random: SecureRandom.bytes) : nil
        let before = try EntryFile.read(file)
        let entry = delete ? nil : try secret?.entry ?? makeEntry(form)
        let edited = try EntryFile.attempt {
            try PasswordTable.edit(before, path: file, user: user, entry: entry)
        }
        if delete, !edited.existed { throw ValidationError("\(file) has no user '\(user)'") }
        // Do not write a file that a node would reject.
        let table = try EntryFile.attempt { try PasswordTable(edited.bytes, path: file) }
        try EntryFile.write(edited.bytes, to: file, secret: secret?.text)
        for warning in table.warnings.messages { Terminal.printError("warning: \(warning)") }
    }

    private func makeEntry(_ form: PasswordEntry.Algorithm) throws -> PasswordEntry {
        let password = try PasswordPrompt.read()
        guard !password.isEmpty else { throw ValidationError("the password is empty") }
        let entry = PasswordEntry.make(
            form, password: Array(password.utf8), salt: SecureRandom.bytes(16))
        guard let entry else {
            throw ValidationError("hashing the password failed; try another --algorithm")
        }
        return entry
    }
}
