import Base
import CommandLines
import FoundationEssentials
import Integrations
import JSONCoding
import Policy

/// `apus ctl import`: stores the file of `apus ctl export` through the routes of each kind, which
/// apply their usual checks, quotas and audit events.
struct ImportCommand: CtlSubcommand {
    static let configuration = CommandConfiguration(
        commandName: "import", abstract: "Store the configuration that 'export' has written.",
        discussion: """
            The whole file is checked first. Its records replace those of the same name, and \
            no record is deleted. A change that destroys stored messages needs --accept-loss, \
            but rules and bans always apply. \
            An API key is never replaced, and the numbers of voters change only with \
            '--only voters'. After a failure, repeat the command.
            """)

    /// Each lookup is a request, so a file with more users reads all users of the cluster.
    private static let userLookupsMax = 100

    @Argument(help: "The file, or - for standard input.", completion: .file()) var file: String
    @Flag(help: "Check the file, show what would change, and store nothing.") var dryRun = false
    @Flag(help: "Store all sinks and sources of the file as paused.") var paused = false
    @OptionGroup var loss: LossOption
    @OptionGroup var selection: KindOptions

    func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
        let (entries, warnings) = try ExportFile.read(
            read(file), path: file == "-" ? "standard input" : file, kinds: selection.kinds)
        var before = try ClusterModel(
            client,
            now: WallTime(milliseconds: UInt64(max(Date().timeIntervalSince1970, 0) * 1_000)))
        let parts = try plan(entries, filling: &before, client)
        let changes = parts.flatMap { $0.steps.filter(\.isChange) }
        let rehearsal = try ImportRehearsal(changes, on: before, client)
        var result = ImportReport(isDryRun: dryRun)
        result.warn(
            warnings
                + (try ImportWarnings(rehearsal, client).all(about: changes, isDryRun: dryRun)),
            about: "the file")
        result.refusals = rehearsal.refusals
        if dryRun || !loss.acceptLoss {
            var doubts: Set<String> = []
            let survey = LossSurvey(
                before: before, after: rehearsal.after, isDryRun: dryRun, client: client
            ) {
                doubts.insert($0)
            }
            result.losses = survey.losses(of: changes)
            result.warn(doubts.sorted(), about: "stored messages")
        }
        let obstacle = result.obstacle(acceptsLoss: loss.acceptLoss)
        if dryRun { for part in parts { result.add(part.kind, part.steps, warnings: []) } }
        guard !dryRun, obstacle == nil else { return result.report(failure: obstacle) }
        for (index, (kind, steps)) in parts.enumerated() {
            do throws(CtlError) {
                result.add(
                    kind, steps, warnings: try store(steps.filter(\.isChange), of: kind, client))
            } catch {
                let rest = parts[(index + 1)...].map(\.kind.rawValue).joined(separator: ", ")
                let text = error.text + (rest.isEmpty ? "" : "; not begun: \(rest)")
                return result.report(failure: CtlError(error.kind, text))
            }
        }
        do throws(CtlError) {
            result.warn(try open(changes.filter(\.opensLast), client), about: "tenants")
        } catch {
            return result.report(failure: error)
        }
        return result.report()
    }

    /// Lets the clients of tenants in that were stored closed. Returns the node's warnings.
    private func open(_ steps: [ImportPlan.Step], _ client: APIClient) throws(CtlError) -> [String]
    {
        var warnings: [String] = []
        for step in steps {
            guard let request = Self.request(for: step) else { continue }
            do throws(CtlError) {
                let response = try client.send(request.method, request.path, body: request.body)
                warnings += response.warnings.map { "\(step.record.subject): \($0)" }
            } catch {
                let text = "\(step.place): \(error.text); its clients are still refused"
                throw CtlError(error.kind, text + ", so repeat the import")
            }
        }
        return warnings
    }

    /// Reads the cluster's records into `model`, and returns the steps in the order of the import.
    private func plan(
        _ entries: [ExportFile.Entry], filling model: inout ClusterModel, _ client: APIClient
    )
        throws(CtlError) -> [(kind: RecordKind, steps: [ImportPlan.Step])]
    {
        let byKind = Dictionary(grouping: entries) { $0.record.kind }
        var plan = ImportPlan(
            now: Int(model.now.milliseconds), pausesConnectors: paused,
            changesVoters: selection.only.contains(.voters))
        func add(_ items: [JSONValue]) {
            for item in items {
                // A record that this release cannot read counts as absent.
                guard let record = try? ExportedRecord(ExportedRecord.kind(of: item), item) else {
                    continue
                }
                if byKind[record.kind] != nil { plan.add(existing: record) }
                if let stored = record.stored { model.add(existing: stored) }
            }
        }
        let users = byKind[.users, default: []].compactMap { $0.record.stored as? StoredUser }
        model.hasAllUsers = users.count > Self.userLookupsMax
        var kinds = Set(byKind.keys).union(RecordKind.stored)
        if !model.hasAllUsers { kinds.remove(.users) }
        try client.forEachRecordPage(of: kinds, add)
        if !model.hasAllUsers { add(try client.storedVersions(of: users)) }
        for entry in byKind[.tenants, default: []] where entry.record.isDeletion {
            guard let name = entry.record.tenant, !model.records.isDeleted(name) else { continue }
            if try client.current(APIPath("tenants", name.text)) != nil { plan.add(implicit: name) }
        }
        return try RecordKind.allCases.filter { byKind[$0] != nil }.map { kind throws(CtlError) in
            (kind, try byKind[kind, default: []].map(plan.step))
        }
    }

    /// Returns the node's warnings.
    private func store(_ steps: [ImportPlan.Step], of kind: RecordKind, _ client: APIClient)
        throws(CtlError) -> [String]
    {
        var warnings: [String] = []
        var bar = ProgressBar()
        defer { bar.clear() }
        for (done, step) in steps.enumerated() {
            guard let request = Self.request(for: step) else {
                let entries = steps.map(\.entry.record.json)
                let report = try BatchImport(kind: kind.rawValue, entries: entries, warnings: [])
                    .run(client, tenant: nil)
                return report.json.warnings
            }
            do throws(CtlError) {
                let path = step.record.hasQueues ? loss.add(to: request.path) : request.path
                let body = step.opensLast ? request.body.map(ClosedTenant.closing) : request.body
                let response = try client.send(request.method, path, body: body)
                if !step.opensLast {
                    warnings += response.warnings.map { "\(step.record.subject): \($0)" }
                }
                bar.show(percent: (done + 1) * 100 / steps.count)
            } catch {
                // The tenant has appeared since the plan was made, or has only delayed messages.
                if step.record.isDeletion, error.status == 409 {
                    warnings.append("\(step.record.subject): skipped; \(error.text)")
                    continue
                }
                throw CtlError(error.kind, "\(step.place): \(error.text)")
                    .after(importing: done, of: steps.count, kind.rawValue)
            }
        }
        return warnings
    }

    /// Nil for the kinds that are sent in batches.
    static func request(for step: ImportPlan.Step)
        -> (method: HTTPExchange.Method, path: APIPath, body: JSONValue?)?
    {
        let record = step.entry.record
        let (json, collection) = (record.json, record.kind.rawValue)
        let named = APIPath(collection, json["name"]?.text ?? "")
        let tenant = json["tenant"]?.text
        switch record.kind {
        case .users, .bans: return nil
        case .tenants where record.isDeletion:
            return (.put, APIPath(collection, json["name"]?.text ?? "", "deletion"), nil)
        case .tenants:
            return (.put, named, json.setting("name", to: nil).setting("deleted", to: nil))
        case .rules:
            let path = APIPath(collection).with(["tenant": tenant])
            return (.put, path, RuleFile.restoring(json.setting("tenant", to: nil)))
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
