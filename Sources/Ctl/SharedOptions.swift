import APIModel
import CommandLines
import Integrations
import JSONCoding
import Policy

/// `--tenant` for things that always belong to a tenant.
struct TenantOption: ParsableArguments {
    @Option(help: "The tenant. (default: that of the API key, or 'default')")
    var tenant: String?

    func add(to path: APIPath) -> APIPath { path.with(["tenant": tenant]) }

    /// The checked name, for commands that use it before they send a request.
    func name() throws(CtlError) -> TenantName? {
        guard let tenant else { return nil }
        guard let name = TenantName(tenant) else {
            throw CtlError(.usage, "--tenant must be 1 to 64 letters, digits, '-', '_' and '.'")
        }
        return name
    }
}

/// `--tenant` or `--all-tenants`, for lists.
struct TenantsOption: ParsableArguments {
    @OptionGroup var one: TenantOption

    @Flag(help: "List those of every tenant.")
    var allTenants = false

    func validate() throws {
        guard allTenants, one.tenant != nil else { return }
        throw ValidationError("give either --tenant or --all-tenants")
    }

    func add(to path: APIPath) -> APIPath {
        one.add(to: path).with(["allTenants": allTenants ? "true" : nil])
    }
}

/// `--tenant` or `--all-tenants`, for lists that have every tenant by default.
struct EveryTenantOption: ParsableArguments {
    @Option(help: "Only those of this tenant.")
    var tenant: String?

    @Flag(help: "Those of every tenant that the API key may see. (default)")
    var allTenants = false

    func validate() throws {
        guard allTenants, tenant != nil else { return }
        throw ValidationError("give either --tenant or --all-tenants")
    }

    func add(to path: APIPath) -> APIPath { path.with(["tenant": tenant]) }
}

/// `--tenant` for things that belong to a tenant or to the whole cluster.
struct ScopeOption: ParsableArguments {
    @Option(help: "The tenant. (default: that of the API key, or the whole cluster)")
    var tenant: String?

    func add(to path: APIPath) -> APIPath { path.with(["tenant": tenant]) }
}

/// Makes a change conditional, so that it cannot overwrite somebody else's.
struct RevisionOption: ParsableArguments {
    @Option(help: "Make the change only if the record has this revision; 0 means that it is new.")
    var ifRevision: UInt64?

    var headers: HTTPExchange.Headers {
        guard let ifRevision else { return [] }
        return ifRevision == 0 ? [("If-None-Match", "*")] : [("If-Match", "\"\(ifRevision)\"")]
    }
}

/// How much of a list is fetched.
struct PageOptions: ParsableArguments {
    static let gapWarning = "warning: the stream no longer has some of the requested messages"
    private static let pageMax = 1_000

    @Option(help: "The most rows to show.")
    var limit = 1_000

    @Flag(help: "Show all rows.")
    var all = false

    @Option(help: "Continue a list that was cut off.")
    var cursor: String?

    func list<Item: ResponseBody & NamedMembers>(
        _ type: Item.Type, _ client: APIClient, _ path: APIPath, _ columns: JSONView<Item>.Columns
    ) throws(CtlError) -> CtlReport {
        var report = try fetch(client, path)
        report.text = CtlReport.table(try report.json.items(of: type), columns)
        return report
    }

    /// Fetches pages until there are enough rows or no more. The report has no text.
    func fetch(_ client: APIClient, _ path: APIPath) throws(CtlError) -> CtlReport {
        guard limit > 0 else { throw CtlError(.usage, "--limit must be at least 1") }
        var (items, cursor) = ([JSONValue](), cursor)
        var missing: [JSONValue] = []
        var hasGap = false
        repeat {
            let count = all ? Self.pageMax : min(limit - items.count, Self.pageMax)
            let page = try client.send(.get, path.with(["limit": "\(count)", "cursor": cursor]))
            let (list, nodes) = (page.view(RecordPageBody.self), page.view(NodeGaps.self))
            items += try list.list(\.items).map(\.json)
            let gaps = [nodes[\.unreachableNodes], nodes[\.outdatedNodes]].flatMap {
                $0?.list ?? []
            }
            missing += gaps.filter { !missing.contains($0) }
            hasGap = hasGap || page.view(StreamMessagePageBody.self).gap == true
            cursor = list.cursor
        } while cursor != nil && (all || items.count < limit)
        var notes = cursor.map { ["There may be more rows: use --all, or --cursor=\($0)"] } ?? []
        if items.isEmpty { notes += try client.warnings(ifUnknown: path.tenant) }
        if hasGap { notes.append(Self.gapWarning) }
        if !missing.isEmpty {
            let nodes = NodeNames(client).apply(to: ["node": .list(missing)]).cell("node")
            notes.append("warning: rows may be missing: node \(nodes) is down or not upgraded")
        }
        var report = CtlReport(
            json: .fields([
                "items": .list(items), "cursor": cursor.json, "gap": hasGap ? .flag(true) : nil,
            ]),
            text: "",
            notes: notes)
        if all, !missing.isEmpty {
            report.failure = CtlError(.unavailable, "--all needs a response from every node")
        }
        return report
    }
}
