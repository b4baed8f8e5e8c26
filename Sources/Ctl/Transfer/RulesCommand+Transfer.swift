import APIModel
import CommandLines
import JSONCoding
import Policy

extension RulesCommand {
    /// `apus ctl rules export`.
    struct Export: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Print the stored rule sets as JSON, with their tenants and formats.")

        @Option(help: "Only that of this tenant.") var tenant: String?

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let caller = try api.caller()
            var owners = [tenant ?? caller.tenant]
            if owners == [nil] {
                owners = try api.allItems(RulesBody.self, APIPath("rules", "sets")).map {
                    $0.tenant
                }
            }
            let items = try owners.map { owner throws(CtlError) in
                let set = try api.send(.get, APIPath("rules").with(["tenant": owner])).view(
                    RulesBody.self)
                return set.setting(\.locked, to: .flag(set.locked == true)).json
            }
            return CtlReport(
                exporting: items, "rule sets", members: "tenant", "format", "text", "locked")
        }
    }
}

extension RulesCommand.Import {
    func store(export bytes: [UInt8], _ client: APIClient) throws(CtlError) -> CtlReport {
        guard revision.ifRevision == nil else {
            throw CtlError(.usage, "--if-revision applies to a rule file, not to an export")
        }
        // A mistyped `tenant` must not replace the rules of the whole cluster.
        let known = ["tenant", "format", "text", "locked", "byteCount", "revision"]
        // With a tenant's key, the cluster's rules would replace those of that tenant.
        let own = try client.caller().tenant
        return try RecordImport(bytes, path: file, tenant: scope.tenant ?? own) { set in
            if own != nil, scope.tenant == nil, set["tenant"]?.text == nil {
                throw CtlError(.usage, "holds the cluster's rules; use a key without a tenant")
            }
            guard let text = set["text"]?.text,
                let format = set["format"]?.text.flatMap(AccessFormat.init(rawValue:)),
                set.members?.allSatisfy({ known.contains($0.name) }) == true
            else { throw CtlError(.usage, "is not a rule set of 'apus ctl rules export'") }
            let body = JSONValue.body(
                RulesRequestBody.self,
                [
                    \.text: .text(
                        try RuleFile.text(Array(text.utf8), path: "text", format: format)),
                    \.format: .text(format.rawValue),
                    \.locked: unlocked ? .flag(false) : set["locked"],
                ])
            return (APIPath("rules"), RuleFile.restoring(body))
        }.run("rule sets", client)
    }
}
