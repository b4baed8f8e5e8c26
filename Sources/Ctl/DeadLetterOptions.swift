import APIModel
import CommandLines

/// The subcommand `dead-letters` of sinks, sources and groups.
struct DeadLetterOptions: ParsableArguments {
    /// Makes the path with these segments below that of the letters' owner.
    typealias Path = ([String]) -> APIPath

    static let abstract = "List, replay or purge the messages that could not be delivered."

    @Option(help: "Only this letter. Without a flag, show all of it.") var id: String?
    @Flag(help: "Send them again, with the current definition.") var replay = false
    @Flag(help: "Delete them.") var purge = false
    @OptionGroup var page: PageOptions

    func perform(_ api: APIClient, _ path: Path) throws(CtlError) -> CtlReport {
        guard !replay || !purge else { throw CtlError(.usage, "--replay excludes --purge") }
        if let id { return try perform(on: id, api, path) }
        if replay { return try replayAll(api, path) }
        let all = path(["dead-letters"])
        guard purge else {
            let columns: JSONView<DeadLetterBody>.Columns = [
                "PUBLISHED": \.publishedAt, "TOPIC": \.topic, "BYTES": \.payloadBytes,
                "REASON": \.reason, "ID": \.id,
            ]
            return try page.list(DeadLetterBody.self, api, all, columns)
        }
        let response = try api.send(.delete, all).view(DeadLetterPurgeBody.self)
        return CtlReport(
            json: response, text: "Dead letters purged: \(response.cell(\.purged)).",
            isUnchanged: response.purged == 0)
    }

    private func perform(on id: String, _ api: APIClient, _ path: Path) throws(CtlError)
        -> CtlReport
    {
        if replay {
            try api.send(.post, path(["dead-letters", id, "replay"]))
            return .done("replayed", "The dead letter \(id)")
        }
        let letter = try api.send(
            purge ? .delete : .get, path(["dead-letters", id]))
        return purge
            ? .done("deleted", "The dead letter \(id)")
            : CtlReport(json: letter, text: letter.details())
    }

    private func replayAll(_ api: APIClient, _ path: Path) throws(CtlError) -> CtlReport {
        let replay = path(["dead-letters", "replay"])
        var total = 0
        var kept = 0
        var left = Int.max
        while left > 0 {
            let response = try api.send(.post, replay.with(["count": "\(left)"])).view(
                DeadLetterReplayBody.self)
            let before = total + kept
            total += response.replayed ?? 0
            kept += response.kept ?? 0
            left = response.remaining ?? 0
            guard total + kept > before || left == 0 else {
                throw CtlError(.unavailable, "the replay has stalled after \(total); retry")
            }
        }
        return CtlReport(
            json: ["replayed": .integer(total)], text: "Dead letters queued again: \(total).",
            notes: kept == 0
                ? []
                : [
                    "warning: \(kept) still cannot be published; --replay --id says why"
                ],
            isUnchanged: total == 0)
    }
}
