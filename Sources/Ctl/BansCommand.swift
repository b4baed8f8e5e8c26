import APIModel
import Base
import CommandLines
import JSONCoding
import Policy

/// `apus ctl bans`: the bans of the replicated configuration.
struct BansCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bans",
        abstract: "Ban clients, users, addresses and certificates on every node.",
        subcommands: [List.self, Add.self, Delete.self, Import.self])

    /// What a ban applies to. The raw value is the name of its member in the API.
    enum Kind: String, CaseIterable, ExpressibleByArgument {
        case client, user, address, network, certificate

        static let names = allCases.map(\.rawValue)
    }

    /// `apus ctl bans list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "List the stored bans.")

        @OptionGroup var scope: ScopeOption
        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let report = try page.fetch(client, scope.add(to: APIPath("bans")))
            let rows = try report.json.items(of: BanBody.self).map { ban in
                let kind = Kind.names.first { ban.json[$0] != nil } ?? "-"
                return [kind, ban.json.cell(kind)]
                    + ban.cells(\.tenant, \.expiresAt, \.reason, \.locked, \.noWill)
            }
            let table = CtlReport.table(
                [["KIND", "NAME", "TENANT", "EXPIRES", "REASON", "LOCKED", "NO-WILL"]] + rows)
            return CtlReport(json: report.json, text: table, notes: report.notes)
        }
    }

    /// `apus ctl bans add`.
    struct Add: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Add a ban, and disconnect the clients that it applies to.")

        @Argument var kind: Kind
        @Argument(help: "The client ID, user name, address, network or SHA-256.") var name: String?
        @Option(help: "Ban the certificate with which this client ID is connected.")
        var ofClient: String?
        @Option(
            name: .customLong("for"),
            help: ArgumentHelp("Such as 30m, 12h or 7d. (default: for ever)", valueName: "duration")
        )
        var duration: Seconds?
        @Option(help: "A note for other operators.") var reason: String?
        @Flag(help: "Discard the wills of the banned clients instead of publishing them.")
        var noWill = false
        @OptionGroup var scope: BanScopeOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            guard duration?.count != 0 else {
                throw CtlError(.usage, "--for must be at least 1s; omit it for a permanent ban")
            }
            var warnings = try client.warnings(ifUnknown: scope.tenant)
            let name = try bannedName(client)
            let target = BanTarget(kind: kind, name: name, client: client)
            let tenant = try scope.tenant(of: target)
            if let tenant, !scope.isGiven {
                try target.requireNoMixUp(in: tenant)
                warnings += target.sparedTenants(beside: tenant)
            }
            let connected = target.connectedClients(in: tenant)
            if connected == nil, kind == .certificate {
                warnings.append("warning: cannot tell whether any client has this certificate")
            }
            let body = JSONValue.body(
                BanRequestBody.self,
                [
                    \.durationSeconds: duration?.json, \.reason: reason.json,
                    \.noWill: noWill ? .flag(true) : nil,
                ]
            ).setting(kind.rawValue, to: .text(name))
            let (json, status) = try client.exchange(
                .post, APIPath("bans").with(["tenant": tenant]).text, body: body)
            let ban = json.view(BanBody.self)
            let end = ban.expiresAt == nil ? "" : " until " + ban.cell(\.expiresAt)
            let sentences: [String?] = [
                "The \(kind) \(name.printable) is banned in \(BanTarget.scope(tenant))\(end).",
                status == 200 ? "It was already banned; this ban replaces that one." : nil,
                connected, noWill ? "The ban discards wills." : nil,
            ]
            return CtlReport(
                json: ban, text: sentences.compactMap { $0 }.joined(separator: "\n"),
                notes: warnings)
        }

        private func bannedName(_ client: APIClient) throws(CtlError) -> String {
            if let name, ofClient == nil { return name }
            guard let ofClient, name == nil, kind == .certificate else {
                throw CtlError(
                    .usage, "give a name, or for a certificate its SHA-256 or --of-client")
            }
            var session = SessionArgument()
            (session.clientID, session.tenant.tenant) = (ofClient, scope.tenant)
            let shown: JSONView<SessionDetailBody>
            do {
                shown = try client.send(.get, session.path()).view(SessionDetailBody.self)
            } catch {
                throw session.explained(error, client)
            }
            guard let sha256 = shown.session.connection?.certificate?.sha256 else {
                throw CtlError(
                    .refused,
                    "client \(ofClient.printable) is not connected with a certificate; "
                        + "give the SHA-256"
                )
            }
            return sha256
        }
    }

    /// `apus ctl bans delete`.
    struct Delete: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Lift a ban.",
            discussion: "Without --tenant or --all-tenants, it lifts both the ban in the default "
                + "tenant and the one in all tenants.")

        @Argument var kind: Kind
        @Argument(help: "The client ID, user name, address, network or SHA-256.") var name: String
        @OptionGroup var scope: BanScopeOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let target = BanTarget(kind: kind, name: name, client: client)
            var tenants = [try scope.tenant(of: target)]
            if !scope.isGiven, client.seesWholeCluster, tenants != [nil] { tenants.append(nil) }
            var lifted: [String] = []
            for tenant in tenants where try target.lift(in: tenant) {
                lifted.append(BanTarget.scope(tenant))
            }
            let subject = "ban of the \(kind) \(name.printable) in "
            guard !lifted.isEmpty else {
                let places = tenants.map(BanTarget.scope).joined(separator: " or in ")
                throw CtlError(
                    .refused,
                    "there is no \(subject)\(places) (notFound); find its tenant with "
                        + "'apus ctl bans list', and give --tenant or --all-tenants")
            }
            return .done("deleted", "The " + subject + lifted.joined(separator: " and in "))
        }
    }

    /// `apus ctl bans import`.
    struct Import: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "Store the bans of a ban file.")

        @Argument(help: "The ban file, or - for standard input.", completion: .file()) var file:
            String
        @OptionGroup var scope: ScopeOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let text = try readText(file)
            let (bans, warnings) = try CtlError.reading {
                try BanFileDecoder.records(text, path: file)
            }
            return try BatchImport(kind: "bans", entries: bans.map(Self.json), warnings: warnings)
                .run(client, tenant: scope.tenant)
        }

        private static func json(_ ban: StoredBan) -> JSONValue {
            let (kind, name): (Kind, String) =
                switch ban.target {
                case .client(let name): (.client, name)
                case .user(let name): (.user, name)
                case .network(let network): (.network, "\(network)")
                case .certificate(let fingerprint): (.certificate, "\(fingerprint)")
                }
            let end = ban.until == .distantFuture ? nil : Int(clamping: ban.until.milliseconds)
            return .body(
                BanRequestBody.self,
                [
                    \.tenant: ban.tenant.map { .text($0.text) },
                    \.expiresAt: end.map(JSONValue.integer),
                ]
            ).setting(kind.rawValue, to: .text(name))
        }
    }
}
