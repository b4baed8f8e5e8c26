import ArgumentParser
import FoundationEssentials
import Integrations
import JSONCoding

/// `apus ctl import`: stores the file of `apus ctl export` through the routes of each kind, which
/// apply their usual checks, quotas and audit events.
struct ImportCommand: CtlSubcommand {
    static let configuration = CommandConfiguration(
        commandName: "import", abstract: "Store the configuration that 'export' has written.",
        discussion: """
            The whole file is checked first. Its records replace those of the same name, and \
            nothing is deleted. An API key is never replaced, and the numbers of voters change \
            only with '--only voters'. After a failure, repeat the command.
            """)

    @Argument(help: "The file, or - for standard input.", completion: .file()) var file: String
    @Flag(help: "Check the file, show what would change, and store nothing.") var dryRun = false
    @Flag(help: "Store all sinks and sources of the file as paused.") var paused = false
    @OptionGroup var selection: KindOptions
    @OptionGroup var options: CtlOptions

    func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
        let entries = try ExportFile.read(
            read(file), path: file == "-" ? "standard input" : file, kinds: selection.kinds)
        let byKind = Dictionary(grouping: entries) { $0.record.kind }
        var plan = ImportPlan(
            now: Int(Date().timeIntervalSince1970 * 1_000), pausesConnectors: paused,
            changesVoters: selection.only.contains(.voters))
        try client.forEachRecordPage(of: Set(byKind.keys)) { items in
            for item in items { plan.add(existing: item) }
        }
        let kinds = RecordKind.allCases.filter { byKind[$0] != nil }
        var result = ImportReport()
        for (index, kind) in kinds.enumerated() {
            let steps = byKind[kind, default: []].map { plan.step(for: $0) }
            do throws(CtlError) {
                let changes = dryRun ? [] : steps.filter(\.isChange)
                result.add(kind, steps, warnings: try store(changes, of: kind, client))
            } catch {
                let rest = kinds[(index + 1)...].map(\.rawValue).joined(separator: ", ")
                let text = error.text + (rest.isEmpty ? "" : "; not begun: \(rest)")
                return result.report(isDryRun: dryRun, failure: CtlError(error.kind, text))
            }
        }
        return result.report(isDryRun: dryRun)
    }

    /// Returns the node's warnings.
    private func store(_ steps: [ImportPlan.Step], of kind: RecordKind, _ client: APIClient)
        throws(CtlError) -> [String]
    {
        var warnings: [String] = []
        for (done, step) in steps.enumerated() {
            guard let request = Self.request(for: step) else {
                let entries = steps.map(\.entry.record.json)
                let report = try BatchImport(kind: kind.rawValue, entries: entries, warnings: [])
                    .run(client, tenant: nil)
                return Self.warnings(in: report.json)
            }
            let (line, record) = step.entry
            do throws(CtlError) {
                let response = try client.send(request.method, request.path, body: request.body)
                warnings += Self.warnings(in: response).map { "\(record.subject): \($0)" }
            } catch {
                let place = "\(line.path):\(line.number): \(record.subject)"
                throw CtlError(error.kind, "\(place): \(error.text)")
                    .after(importing: done, of: steps.count, kind.rawValue)
            }
        }
        return warnings
    }

    private static func warnings(in response: JSONValue) -> [String] {
        response["warnings"]?.list?.compactMap(\.text) ?? []
    }

    /// Nil for the kinds that are sent in batches.
    private static func request(for step: ImportPlan.Step)
        -> (method: HTTPExchange.Method, path: APIPath, body: JSONValue?)?
    {
        let record = step.entry.record
        let (json, collection) = (record.json, record.kind.rawValue)
        let named = APIPath(collection, json["name"]?.text ?? "")
        let tenant = json["tenant"]?.text
        switch record.kind {
        case .users, .bans: return nil
        case .tenants: return (.put, named, json.setting("name", to: nil))
        case .rules:
            let path = APIPath(collection).with(["tenant": tenant])
            return (.put, path, json.setting("tenant", to: nil))
        case .streams, .groups: return (.put, named.with(["tenant": tenant]), json["definition"])
        case .sinks, .sources:
            return (.put, named.with(["pause": step.pauses ? "true" : nil]), json["definition"])
        case .keys: return (.post, APIPath(collection), json)
        case .balancer:
            return (record.isPaused ? .post : .delete, APIPath("cluster", "balancer", "pause"), nil)
        case .voters:
            let path = APIPath("cluster", "replicas", json["store"]?.text ?? "")
            return (.put, path, json.setting("store", to: nil))
        }
    }
}
