import APIModel
import CommandLines
import ConfigurationFiles
import JSONCoding
import NodeSetup

/// `apus ctl tenants`: the tenants of the replicated configuration.
struct TenantsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tenants", abstract: "Manage tenants with their settings and quotas.",
        subcommands: [
            List.self, Show.self, Top.self, Usage.self, Totals.self, Change.self, Delete.self,
            Import.self,
        ])

    /// Nil for a tenant without a record, such as one from a configuration file.
    private static func stored(_ name: String, _ client: APIClient) throws(CtlError) -> JSONView<
        TenantBody
    >? {
        let tenant = try client.current(APIPath("tenants", name))?.view(TenantBody.self)
        return tenant?.revision == nil ? nil : tenant
    }

    /// `apus ctl tenants list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "List the tenants.")

        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            var report = try page.fetch(client, APIPath("tenants"))
            let tenants = try report.json.items(of: TenantBody.self).map { tenant in
                // A stored setting overrides that of the node's file.
                let settings = (tenant[\.settings]?.members ?? []).reduce(
                    tenant[\.fileSettings] ?? [:]
                ) {
                    $0.setting($1.name, to: $1.value)
                }
                let source = tenant.isDeleted == true ? .text("deleted") : tenant[\.source]
                return tenant.setting(\.settings, to: settings).setting(\.source, to: source)
            }
            report.text = CtlReport.table(
                tenants,
                [
                    "TENANT": \.name, "USERS": \.users, "BANS": \.bans, "KEYS": \.keys,
                    "RULES": \.hasRules, "CLIENTS": \.connections, "SOURCE": \.source,
                    "SETTINGS": \.settings,
                ])
            return report
        }
    }

    /// `apus ctl tenants show`.
    struct Show: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "Show a tenant's settings.")

        @Argument var name: String
        @Flag(help: "Show every setting that is in force, not only the stored ones.")
        var effective = false

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let tenant = try client.send(.get, APIPath("tenants", name)).view(TenantBody.self)
            let settings = tenant[effective ? \.effectiveSettings : \.settings]?.details() ?? ""
            var parts = [
                tenant.details(
                    without: \.settings, \.effectiveSettings, \.fileSettings, \.inheritedSettings),
                settings.isEmpty ? "No stored settings." : settings,
            ]
            if !effective, let inFile = tenant[\.fileSettings]?.details(), !inFile.isEmpty {
                parts.append("In this node's configuration file:\n" + inFile)
            }
            return CtlReport(json: tenant, text: parts.joined(separator: "\n\n"))
        }
    }

    /// `apus ctl tenants set`.
    struct Change: CtlSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "set", abstract: "Create a tenant, or change some of its settings.")

        @Argument var name: String
        @Argument(
            help: ArgumentHelp("Such as TotalConnections=100.", valueName: "setting=value"),
            completion: .tenantSettings)
        var settings: [String] = []
        @Option(
            help: "A setting that returns to its configured value. May be repeated.",
            completion: .tenantSettings)
        var reset: [String] = []
        @OptionGroup var revision: RevisionOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let body = JSONValue.body(
                TenantPatchBody.self,
                [
                    \.settings: .object(try pairs(settings).map { JSONMember($0, .text($1)) }),
                    \.reset: .list(reset.map(JSONValue.text)),
                ])
            let before = try TenantsCommand.stored(name, client)
            let tenant = try client.send(
                .patch, APIPath("tenants", name), body: body, headers: revision.headers
            ).view(TenantBody.self)
            let question = before == nil ? client.question(about: name) : nil
            return CtlReport(
                json: tenant, text: "Tenant \(tenant.cell(\.name)) is stored.",
                notes: question.map { ["warning: tenant '\(name)' is new" + $0] } ?? [],
                isUnchanged: tenant.agrees(with: before, in: \.settings))
        }
    }

    /// `apus ctl tenants delete`.
    struct Delete: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete a tenant.",
            discussion: """
                Without --purge, only a tenant that has nothing but settings is deleted. Its \
                clients are refused until 'apus ctl tenants set' creates it again.
                """)

        @Argument var name: String
        @Flag(help: "Also delete its users, rules, bans, API keys, sessions and stored messages.")
        var purge = false

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let path = APIPath("tenants", name).with(["purge": purge ? "true" : nil])
            return try Deletion(path, client).report("Tenant \(name)")
        }
    }

    /// `apus ctl tenants import`.
    struct Import: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Store the tenants of a configuration file, replacing their stored settings.")

        @Argument(help: "A YAML configuration file with a section 'tenants'.", completion: .file())
        var file: String

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let text = try readText(file)
            try CtlError.reading { try ForeignFile.refuse(text, path: file) }
            let root = try CtlError.reading { try ConfigurationFile.parse(text, path: file) }
            guard let section = Self.entries(root).first(where: { $0.name == "tenants" }) else {
                return CtlReport(
                    json: ["imported": .integer(0)], text: "Imported tenants: 0.",
                    notes: ["warning: \(file) has no section 'tenants'"], isUnchanged: true)
            }
            let errors = ConfigurationDecoder.decode([.map([section], section.mark)]).errors
            if let error = errors.first { throw CtlError(.usage, "\(error)") }
            let tenants = Self.entries(section.value)
            var isUnchanged = true
            var notes: [String] = []
            for (done, tenant) in tenants.enumerated() {
                let settings = Self.entries(tenant.value).map {
                    JSONMember($0.name, .text(Self.text($0.value)))
                }
                do throws(CtlError) {
                    let before = try TenantsCommand.stored(tenant.name, client)
                    let after = try client.send(
                        .put, APIPath("tenants", tenant.name),
                        body: .body(TenantRequestBody.self, [\.settings: .object(settings)])
                    ).view(TenantBody.self)
                    if !after.agrees(with: before, in: \.settings) { isUnchanged = false }
                    notes += after.json.warnings.map { "warning: tenant '\(tenant.name)': \($0)" }
                } catch {
                    throw error.after(importing: done, of: tenants.count, "tenants")
                }
            }
            return CtlReport(
                json: ["imported": .integer(tenants.count)],
                text: "Imported tenants: \(tenants.count).", notes: notes, isUnchanged: isUnchanged)
        }

        private static func entries(_ value: OptionValue) -> [OptionEntry] {
            if case .map(let entries, _) = value { entries } else { [] }
        }

        private static func text(_ value: OptionValue) -> String {
            switch value {
            case .scalar(let text, _): text
            case .list(let items, _): items.joined(separator: ",")
            case .cleared, .map: ""
            }
        }
    }
}
