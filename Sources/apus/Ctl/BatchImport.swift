import Admin

/// Sends the entries of a file in batches, and adds up the responses. Each batch is atomic, and
/// importing an entry again is harmless, so a failed import can simply be repeated.
struct BatchImport {
    private static let batchMax = 1_000
    private static let counters = ["created", "replaced", "skipped"]

    /// The plural of what is imported. It is also the route's last segment and the body's member.
    let kind: String
    let entries: [JSONValue]
    var warnings: [String]

    func run(_ client: APIClient, tenant: String?) throws(CtlError) -> CtlReport {
        var (totals, warnings) = (Self.counters.map { _ in 0 }, warnings)
        for start in stride(from: 0, to: entries.count, by: Self.batchMax) {
            let batch = JSONValue.list(Array(entries[start...].prefix(Self.batchMax)))
            let response: JSONValue
            do throws(CtlError) {
                response = try client.send(
                    .post, APIPath("import", kind).with(["tenant": tenant]),
                    body: .object([JSONMember(kind, batch)]))
            } catch {
                throw error.after(importing: start, of: entries.count, kind)
            }
            totals = zip(totals, Self.counters).map { $0 + (response[$1]?.integer ?? 0) }
            let fresh = (response["warnings"]?.list ?? []).compactMap(\.text)
            warnings += fresh.filter { !warnings.contains($0) }
        }
        let counts = Array(zip(Self.counters, totals))
        return CtlReport(
            json: .object(
                counts.map { JSONMember($0, .integer($1)) }
                    + [JSONMember("warnings", .list(warnings.map(JSONValue.text)))]),
            text: "Imported \(kind): " + counts.map { "\($1) \($0)" }.joined(separator: ", ") + ".")
    }
}

extension CtlError {
    func after(importing done: Int, of count: Int, _ things: String) -> CtlError {
        CtlError(
            kind, "\(text); \(done) of \(count) \(things) are imported, and repeating is safe")
    }
}
