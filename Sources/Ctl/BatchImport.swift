import JSONCoding

/// Sends the entries of a file in batches, and adds up the responses. Importing an entry again is
/// harmless, so a failed import can simply be repeated.
struct BatchImport {
    /// For entries that a node commits one by one, within the timeout of the request.
    static let separateItemsMax = 120
    /// Only a batch of one entry is larger.
    private static let batchBytesMax = 1 << 20

    /// The route's last segment and the body's member.
    let kind: String
    let entries: [JSONValue]
    var warnings: [String]
    /// The plural of what is imported, if that is not `kind`.
    var noun: String?
    var batchMax = 1_000
    /// The entries that the caller has left out.
    var skipped = 0
    var keepsExisting = false
    /// Whether the entries are retained messages from another broker.
    var isCopy = false

    private func batch(at start: Int) -> [JSONValue] {
        var bytes = 0
        let batch = entries[start...].prefix(batchMax).prefix {
            bytes += $0.encoded.count
            return bytes <= Self.batchBytesMax
        }
        return batch.isEmpty ? [entries[start]] : Array(batch)
    }

    func run(_ client: APIClient, tenant: String?) throws(CtlError) -> CtlReport {
        var totals = ImportTotals(warnings: warnings)
        totals.skipped = skipped
        let notes = try client.warnings(ifUnknown: tenant)
        let path = APIPath("import", kind).with([
            "tenant": tenant, "keepExisting": keepsExisting ? "true" : nil,
            "copy": isCopy ? "true" : nil,
        ])
        var start = 0
        var bar = ProgressBar()
        defer { bar.clear() }
        while start < entries.count {
            let batch = batch(at: start)
            let response: JSONValue
            do throws(CtlError) {
                response = try client.send(.post, path, body: [kind: .list(batch)])
            } catch {
                throw error.after(importing: start, of: entries.count, noun ?? kind)
            }
            totals.add(response)
            start += batch.count
            bar.show(percent: start * 100 / entries.count)
        }
        return totals.report(noun ?? kind, notes: notes)
    }
}

extension CtlError {
    func after(importing done: Int, of count: Int, _ things: String) -> CtlError {
        CtlError(
            kind, "\(text); \(done) of \(count) \(things) are imported, and repeating is safe")
    }
}
