import APIModel
import CommandLines
import JSONCoding
import Migration
import Policy

/// `apus ctl rules`: the access rules of the replicated configuration.
struct RulesCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rules", abstract: "Manage the access rules of the cluster and its tenants.",
        subcommands: [List.self, Show.self, Import.self, Export.self, Delete.self])

    /// `apus ctl rules list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "List the stored rule sets.")

        @OptionGroup var page: PageOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try page.list(
                RulesBody.self, client, APIPath("rules", "sets"),
                [
                    "TENANT": \.tenant, "FORMAT": \.format, "BYTES": \.byteCount,
                    "REVISION": \.revision, "LOCKED": \.locked,
                ]
            )
        }
    }

    /// `apus ctl rules show`.
    struct Show: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "Print a rule set as a file.")

        @Flag(help: "Print control characters unchanged, instead of as escapes.") var raw = false
        @OptionGroup var scope: ScopeOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let rules = try client.send(.get, scope.add(to: APIPath("rules"))).view(RulesBody.self)
            let stored = Array((rules.text ?? "").utf8)
            // Output into a pipe may still reach a terminal, as it does through ssh.
            var shown = raw || client.options.json ? stored : TextFile.escapingControls(stored)
            let notes =
                shown == stored ? [] : ["warning: control characters are escaped; see --raw"]
            if Terminal.isStandardOutput, shown.last != 0x0A { shown.append(0x0A) }
            return CtlReport(json: rules.json, text: "", notes: notes, raw: shown)
        }
    }

    /// `apus ctl rules import`.
    struct Import: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Replace a rule set with the rules of a file.",
            discussion: """
                The first rule that matches decides. In this file, %u stands for the user's name:

                  default deny
                  allow publish,subscribe users/%u/#
                  allow subscribe news/#
                """, aliases: ["set"])

        @Argument(help: "A rule file or an export, or - for standard input.", completion: .file())
        var file: String
        @Option(help: "Use mosquitto for an acl_file.") var format = AccessFormat.apus
        @Flag(help: "Let the tenant's own keys change these rules.") var unlocked = false
        @OptionGroup var scope: ScopeOption
        @OptionGroup var revision: RevisionOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let bytes = try readText(file)
            if JSONRecords.recognizes(bytes) { return try store(export: bytes, client) }
            let text = try RuleFile.text(bytes, path: fileName, format: format)
            let path = scope.add(to: APIPath("rules"))
            let warnings = try client.warnings(ifUnknown: scope.tenant)
            let before = try client.current(path)?.view(RulesBody.self)
            let rules = try client.send(
                .put, path,
                body: .body(
                    RulesRequestBody.self,
                    [
                        \.text: .text(text), \.format: .text(format.rawValue),
                        \.locked: unlocked ? .flag(false) : nil,
                    ]), headers: revision.headers
            ).view(RulesBody.self)
            let owner = rules.tenant == nil ? "the cluster" : "tenant " + rules.cell(\.tenant)
            let hasSameText = before?.text?.utf8.elementsEqual(text.utf8) == true
            return CtlReport(
                json: namingFile(in: rules), text: "The rules of \(owner) are stored.",
                notes: warnings,
                isUnchanged: hasSameText && rules.agrees(with: before, in: \.format, \.locked))
        }

        private var fileName: String { file == "-" ? "standard input" : file }

        /// The node's warnings call every file `rules`.
        private func namingFile(in response: JSONView<RulesBody>) -> JSONView<RulesBody> {
            let warnings = response.warnings?.map {
                JSONValue.text($0.hasPrefix("rules:") ? fileName + $0.drop { $0 != ":" } : $0)
            }
            return response.setting(\.warnings, to: warnings.map(JSONValue.list))
        }
    }

    /// `apus ctl rules delete`.
    struct Delete: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete a rule set, which allows whatever only that set denies.")

        @OptionGroup var scope: ScopeOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try client.send(.delete, scope.add(to: APIPath("rules")))
            var report = CtlReport.done("deleted", "The rule set")
            report.notes = [
                "warning: clients may now do everything that only these rules denied; to deny "
                    + "everything instead, import the line 'default deny'"
            ]
            return report
        }
    }
}
