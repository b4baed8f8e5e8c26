import APIModel
import Glibc
import Integrations
import JSONCoding

/// Prints a list of any length, one page at a time.
struct PagedExport {
    /// The plural of what is exported.
    let things: String
    let path: APIPath
    var method = HTTPExchange.Method.get
    var header = ""

    func run(_ client: APIClient, line: (JSONValue) -> [UInt8]) throws(CtlError) -> CtlReport {
        var count = 0
        var start = Array(header.utf8)
        var bar = ProgressBar()
        defer { bar.clear() }
        do throws(CtlError) {
            try client.forEachPage(method, path) { items throws(CtlError) in
                do { try Terminal.write(start + items.flatMap(line)) } catch {
                    throw CtlError(.outcomeUnknown, "cannot write to standard output: \(error)")
                }
                count += items.count
                start = []
                // On a terminal, the rows themselves show the progress.
                if isatty(STDOUT_FILENO) != 1 { bar.show("Exported \(things): \(count)") }
            }
        } catch {
            throw count == 0
                ? error : CtlError(error.kind, "\(error.text); the export is incomplete")
        }
        let notes = count == 0 ? try client.warnings(ifUnknown: path.tenant) : []
        var report = CtlReport(
            json: .null, text: "", notes: notes + ["Exported \(things): \(count)."])
        report.isPrinted = true
        return report
    }
}

extension APIClient {
    /// The largest page of the API, which needs the fewest requests.
    static let pageMax = 1_000

    func forEachPage(
        _ method: HTTPExchange.Method, _ path: APIPath,
        _ body: ([JSONValue]) throws(CtlError) -> Void
    ) throws(CtlError) {
        var cursor: String?
        repeat {
            let page = try send(method, path.with(["limit": "\(Self.pageMax)", "cursor": cursor]))
                .view(RecordPageBody.self)
            try body(page.list(\.items).map(\.json))
            cursor = page.cursor
        } while cursor != nil
    }

    func allItems<Item>(_ type: Item.Type, _ path: APIPath) throws(CtlError) -> [JSONView<Item>] {
        var items: [JSONValue] = []
        try forEachPage(.get, path) { items += $0 }
        return items.map { $0.view(type) }
    }
}

extension CtlReport {
    /// A JSON list with the named members of each item, one item on a line.
    init(exporting items: [JSONValue], _ things: String, members names: String...) {
        let kept = items.map {
            JSONValue.object(($0.members ?? []).filter { names.contains($0.name) })
        }
        let lines = kept.map { "\n" + String(decoding: $0.printable, as: UTF8.self) }
        self.init(
            json: .list(kept), text: "[" + lines.joined(separator: ",") + "\n]",
            notes: ["Exported \(things): \(kept.count)."])
    }
}
