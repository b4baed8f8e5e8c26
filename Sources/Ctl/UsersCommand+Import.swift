import APIModel
import CommandLines
import JSONCoding
import Migration
import NodeSetup
import Policy

extension UsersCommand {
    /// `apus ctl users import`.
    struct Import: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Store the users of a password file, or of CSV or JSON.",
            discussion: """
                The users keep their passwords. CSV needs a header with the columns user and \
                either password or password_hash, and may have tenant and salt. A name of the form \
                tenant/user belongs to that tenant, unless --tenant or a column gives the tenant, \
                or the node's tenancy.fromUsername is off: then all names are taken literally.
                """)

        /// Hashing more passwords than this takes seconds, so it is announced.
        private static let silentPasswordsMax = 100
        private static let shownTenantsMax = 20

        @Argument(help: "The file, or - for standard input.", completion: .file()) var file: String
        @Option(help: "passwd is user:hash, and plain is user:password. (default: passwd or csv)")
        var format: UserFile.Format?
        @Flag(help: "The passwords are not hashed: lines of user:password, or CSV.")
        var plain = false
        @Option(help: "The hash for plain passwords. (default: scrypt)")
        var algorithm: PasswordEntry.Algorithm?
        @Flag(help: "The plain passwords are long and random, so store them with the fast hash.")
        var randomSecrets = false
        @Option(help: "The function of hexadecimal hashes, such as EMQX's.")
        var digest: SaltedDigest.Function?
        @Option(help: "Whether their salt comes before or after the password.")
        var saltPosition: SaltedDigest.SaltPosition?
        @OptionGroup var tenant: TenantOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            guard algorithm == nil || !randomSecrets else {
                throw CtlError(.usage, "--random-secrets cannot be combined with --algorithm")
            }
            guard !plain || format != .passwd else {
                throw CtlError(.usage, "--plain cannot be combined with --format passwd")
            }
            // An invalid file is reported even if the node is unreachable.
            let bytes = try read(file)
            let literal = try load(bytes, splitsNames: false)
            let names = try LoginNames(client)
            let hasPrefixes = literal.users.contains {
                $0.tenant == nil && TenantName.split($0.name.text) != nil
            }
            let list =
                hasPrefixes && names.havePrefix ? try load(bytes, splitsNames: true) : literal
            var report = try store(list, client)
            report.text += Self.tenantLine(list, names)
            if hasPrefixes, !names.havePrefix {
                report.notes.append(
                    "warning: names with '/' are stored whole, as this node reads them. They need "
                        + "'tenancy.fromUsername: false', so write that into the configuration "
                        + "before you remove 'authorisation.format: mosquitto'")
            }
            return report
        }

        private static func tenantLine(_ list: UserFile, _ names: LoginNames) -> String {
            var counts: [String: Int] = [:]
            for user in list.users {
                counts[user.tenant?.text ?? names.standardTenant, default: 0] += 1
            }
            var parts = counts.map { "\($0) \($1)" }.sorted().prefix(shownTenantsMax)
            if counts.count > parts.count {
                parts.append("and \(counts.count - shownTenantsMax) more tenants")
            }
            return parts.isEmpty ? "" : "\nUsers by tenant: \(parts.joined(separator: ", "))."
        }

        private func store(_ list: UserFile, _ client: APIClient) throws(CtlError) -> CtlReport {
            let plainCount = list.users.count {
                if case .plain = $0.credential { true } else { false }
            }
            if plainCount > Self.silentPasswordsMax {
                // Learn of a wrong address, key or role before the work.
                try client.send(
                    .post, tenant.add(to: APIPath("import", "users")),
                    body: .body(UserImportBody.self, [\.users: .list([])]))
                Terminal.printError("Hashing \(plainCount) passwords on this host.")
            }
            let hashes = try BulkHashing.entries(list.users.map(\.credential), algorithm ?? .scrypt)
            let users = zip(list.users, hashes).map { user, entry in
                JSONValue.body(
                    UserImportBody.User.self,
                    [
                        \.name: .text(user.name.text), \.tenant: (user.tenant?.text).json,
                        \.passwordHash: .text(entry.text),
                    ])
            }
            return try BatchImport(kind: "users", entries: users, warnings: list.warnings.messages)
                .run(client, tenant: nil)
        }

        private func load(_ bytes: [UInt8], splitsNames: Bool) throws(CtlError) -> UserFile {
            var terms = ImportedCredential.Terms()
            terms.digest = digest
            terms.saltPosition = saltPosition
            terms.areRandom = randomSecrets
            let owner = try tenant.name()
            return try CtlError.reading {
                if JSONRecords.recognizes(bytes) {
                    return try UserFile(
                        json: bytes, path: file, tenant: owner, splitsNames: splitsNames,
                        terms: terms)
                }
                return try UserFile(
                    bytes, path: file, format: format, isPlain: plain, tenant: owner,
                    splitsNames: splitsNames, terms: terms)
            }
        }
    }
}

extension UserFile.Format: ExpressibleByArgument {}
extension PasswordEntry.Algorithm: ExpressibleByArgument {}
extension SaltedDigest.Function: ExpressibleByArgument {}
extension SaltedDigest.SaltPosition: ExpressibleByArgument {}
