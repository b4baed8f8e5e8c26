import JSONCoding
import Migration
import Policy

/// Stores the records of an export with one PUT each, after all have been checked.
struct RecordImport {
    typealias Put = (path: APIPath, body: JSONValue)

    private var puts: [(line: TextLine, put: Put)] = []

    /// `tenant` is that of `--tenant`. `request` checks a record, and returns its request.
    init(_ bytes: [UInt8], path: String, tenant: String?, request: (JSONValue) throws -> Put)
        throws(CtlError)
    {
        var lineNumbers: [String: Int] = [:]
        for (line, json) in try CtlError.reading({ try JSONRecords.read(bytes, path: path) }) {
            do {
                let named = json["tenant"] == .null ? nil : json["tenant"].map { $0.text ?? "" }
                if let named, TenantName(named) == nil || named != tenant ?? named {
                    throw CtlError(
                        .usage, "the tenant is invalid, or is not that of --tenant or the key")
                }
                let put = try request(json)
                let path = put.path.with(["tenant": named ?? tenant])
                if let first = lineNumbers.updateValue(line.number, forKey: path.text) {
                    throw CtlError(.usage, "would replace what line \(first) stores; remove one")
                }
                puts.append((line, (path, put.body)))
            } catch {
                throw CtlError(
                    .usage,
                    "\(line.path):\(line.number): \((error as? CtlError)?.text ?? "\(error)")")
            }
        }
    }

    func run(_ things: String, _ client: APIClient, _ loss: LossOption? = nil) throws(CtlError)
        -> CtlReport
    {
        var totals = ImportTotals(warnings: [])
        for (index, (line, put)) in puts.enumerated() {
            do throws(CtlError) {
                let before = try client.current(put.path)
                let stored = try client.send(
                    .put, loss?.add(to: put.path) ?? put.path, body: put.body)
                let isSame =
                    before != nil
                    && ["definition", "format", "locked"].allSatisfy { stored[$0] == before?[$0] }
                    && before?["text"] == put.body["text"]
                totals.add(
                    .fields([
                        before == nil ? "created" : "replaced": .integer(1),
                        "unchanged": .integer(isSame ? 1 : 0), "warnings": stored["warnings"],
                    ]))
            } catch {
                throw CtlError(error.kind, "\(line.path):\(line.number): \(error.text)")
                    .after(importing: index, of: puts.count, things)
            }
        }
        return totals.report(things)
    }
}
