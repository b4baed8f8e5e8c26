import JSONCoding

/// Sends the entries of a file in batches, and adds up the responses. Each batch is atomic, and
/// importing an entry again is harmless, so a failed import can simply be repeated.
struct BatchImport {
    private static let batchMax = 1_000

    /// The plural of what is imported. It is also the route's last segment and the body's member.
    let kind: String
    let entries: [JSONValue]
    var warnings: [String]

    func run(_ client: APIClient, tenant: String?) throws(CtlError) -> CtlReport {
        var totals = ImportTotals(warnings: warnings)
        let notes = try client.warnings(ifUnknown: tenant)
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
            totals.add(response)
        }
        return CtlReport(
            json: .object(totals.members), text: "Imported \(kind): \(totals.text).",
            notes: notes, isUnchanged: totals.isUnchanged)
    }
}

extension CtlError {
    func after(importing done: Int, of count: Int, _ things: String) -> CtlError {
        CtlError(
            kind, "\(text); \(done) of \(count) \(things) are imported, and repeating is safe")
    }
}
