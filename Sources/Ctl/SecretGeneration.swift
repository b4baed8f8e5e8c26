import APIModel
import JSONCoding
import NodeSetup
import Policy

/// Has a node generate the secrets of many users, in batches.
///
/// A secret cannot be fetched again, so a failure must not lose those of earlier batches. CSV is
/// printed after each batch. JSON is one document, which is also printed after a failure.
struct SecretGeneration {
    typealias User = (tenant: String?, name: String)

    private let replaces: Bool
    private let printsJSON: Bool
    private let isPlain: Bool
    private var totals = ImportTotals(warnings: [])
    private var unprinted: [JSONValue] = []

    init(replaces: Bool, printsJSON: Bool, isPlain: Bool) {
        self.replaces = replaces
        self.printsJSON = printsJSON
        self.isPlain = isPlain
    }

    mutating func run(
        _ users: [User], warnings: [String] = [], _ client: APIClient
    ) throws(CtlError) -> CtlReport {
        totals = ImportTotals(warnings: warnings)
        if !printsJSON { try write([["tenant", "user", "secret"]]) }
        for start in stride(from: 0, to: users.count, by: StoredLimits.batchChangesMax) {
            let batch = users[start...].prefix(StoredLimits.batchChangesMax)
            do throws(CtlError) {
                try generate(batch, client)
            } catch {
                if !unprinted.isEmpty { try report.write(asJSON: true) }
                var text = "\(error.text); \(start) of \(users.count) users are done"
                if error.kind == .outcomeUnknown {
                    text +=
                        "; the next \(batch.count), from '\(users[start].name)' on, may have "
                        + "secrets that were not printed: generate these with --replace"
                }
                throw CtlError(error.kind, text)
            }
        }
        return report
    }

    private var report: CtlReport {
        CtlReport(
            json: .object(totals.members + [JSONMember("secrets", .list(unprinted))]), text: "",
            notes: printsJSON ? [] : ["Users: \(totals.text)."], raw: [],
            isUnchanged: totals.isUnchanged)
    }

    private mutating func generate(_ batch: ArraySlice<User>, _ client: APIClient) throws(CtlError)
    {
        let users = batch.map {
            JSONValue.body(
                UserImportBody.User.self,
                [
                    \.name: .text($0.name), \.tenant: $0.tenant.json, \.generate: .flag(true),
                ])
        }
        let response = try client.send(
            .post, APIPath("import", "users"),
            body: .body(
                UserImportBody.self, [\.users: .list(users), \.keepExisting: .flag(!replaces)]))
        totals.add(response)
        let secrets = response.view(ImportedBody.self).secrets ?? []
        guard !printsJSON else { return unprinted += secrets.map(\.json) }
        try write(
            secrets.map { [$0.tenant ?? "", $0.name ?? "", $0.secret ?? ""] })
    }

    /// The names are the operator's own, and have no control characters.
    private func write(_ rows: [[String]]) throws(CtlError) {
        let lines = rows.map { isPlain ? SpreadsheetText.plainRow($0) : SpreadsheetText.row($0) }
        do {
            try Terminal.write(Array(lines.joined().utf8))
        } catch {
            throw CtlError(.outcomeUnknown, "cannot write to standard output: \(error)")
        }
    }
}
