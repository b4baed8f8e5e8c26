import APIModel
import CommandLines
import JSONCoding

/// `apus ctl streams`.
struct StreamsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "streams", abstract: "Keep the history of topics, and read it.",
        subcommands: [
            Define.self, List.self, Show.self, Read.self, Series.self, Purge.self, Delete.self,
            DefinitionImport<Self>.self, Export.self,
        ])

    /// The stream that a subcommand is about.
    struct Target: ParsableArguments {
        @Argument(help: "The name of the stream.") var name: String
        @OptionGroup var tenant: TenantOption

        var path: APIPath { tenant.add(to: APIPath("streams", name)) }
        func path(_ part: String) -> APIPath { tenant.add(to: APIPath("streams", name, part)) }
    }

    /// `apus ctl streams set`.
    struct Define: CtlSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "set", abstract: "Create a stream, or change the given parts of one.")

        @OptionGroup var target: Target
        @Option(help: "A filter of the topics to keep. May be repeated.") var topic: [String] = []
        @Option(help: "What is indexed: topic, or a level such as topic[1]. (default: topic)")
        var key: String?
        @Option(help: "The number of partitions. (default: one for each 4GiB)") var partitions:
            String?
        @Option(help: "How long messages are kept. (default: 7d)") var age: String?
        @Option(help: "How much is kept. (default: 1GiB)") var bytes: String?
        @OptionGroup var loss: LossOption

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let before = try api.current(target.path)?.view(StreamBody.self)
            let old = before?.definition
            guard old != nil || !topic.isEmpty else {
                throw CtlError(.usage, "a new stream needs --topic, such as 'devices/#'")
            }
            let keep = JSONValue.body(
                StreamDefinitionBody.Keep.self,
                [
                    \.age: age.json ?? old?.keep?[\.age],
                    \.bytes: bytes.json ?? old?.keep?[\.bytes],
                ])
            let body = JSONValue.body(
                StreamDefinitionBody.self,
                [
                    \.topics: topic.isEmpty ? old?[\.topics] : .list(topic.map(JSONValue.text)),
                    \.key: key.json ?? old?[\.key],
                    \.partitions: partitions.json ?? old?[\.partitions],
                    \.keep: keep,
                ])
            let stored = try api.send(.put, loss.add(to: target.path), body: body).view(
                StreamBody.self)
            var report = CtlReport.state(
                "The stream \(stored.cell(\.name))", is: "stored",
                already: stored.agrees(with: before, in: \.revision), json: stored.json)
            report.notes = stored.json.warnings.map { "warning: " + $0 }
            return report
        }
    }

    /// `apus ctl streams list`.
    struct List: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List the streams with their sizes.")

        @Option(help: "Only those of this tenant.") var tenant: String?

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let response = try api.send(.get, APIPath("streams").with(["tenant": tenant]))
            let columns: JSONView<StreamBody>.Columns = [
                "NAME": \.name, "TENANT": \.tenant, "STATE": \.state, "MESSAGES": \.messages,
                "BYTES": \.bytes, "OLDEST": \.oldestAt,
            ]
            return CtlReport(
                json: response,
                text: CtlReport.table(try response.items(of: StreamBody.self), columns))
        }
    }

    /// `apus ctl streams show`.
    struct Show: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the definition, each partition, and the readers.")

        @OptionGroup var target: Target

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let status = try api.send(.get, target.path).view(StreamBody.self)
            let columns: JSONView<StreamBody.Partition>.Columns = [
                "PARTITION": \.partition, "FIRST": \.firstOffset, "NEXT": \.nextOffset,
                "MESSAGES": \.messages, "BYTES": \.bytes,
                "OLDEST": \.oldestAt,
            ]
            let table = CtlReport.table(try status.list(\.partitions), columns)
            let details = status.details(without: \.partitions, \.readers, \.readersComplete)
            let isPartial = status.readersComplete == false
            return CtlReport(
                json: status, text: details + "\n\n" + table + Self.readers(of: status),
                notes: isPartial ? ["Some readers may be missing from this list."] : [])
        }

        private static func readers(of status: JSONView<StreamBody>) -> String {
            guard let readers = status.readers, !readers.isEmpty else { return "" }
            let columns: JSONView<StreamReaderBody>.Columns = [
                "READER": \.name, "KIND": \.kind, "CONNECTED": \.connected,
                "BACKLOG": \.backlog, "LAG": \.lag, "OLDEST": \.oldestAt, "GAP": \.gap,
                "FILTER": \.filter,
            ]
            let rows = readers.map {
                $0.setting(\.backlog, to: $0[\.backlog] ?? "unknown").setting(
                    \.lag, to: $0[\.lag] ?? "unknown")
            }
            return "\n\n" + CtlReport.table(rows, columns)
        }
    }

    /// `apus ctl streams read`.
    struct Read: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "List stored messages by filter and time.")

        @OptionGroup var target: Target
        @Option(help: "A topic filter.") var filter: String?
        @Option(help: "earliest, since=15m, since=DATE, last=N or after=POSITION.") var start:
            String?
        @Option(help: "Only messages before this date, or older than this duration.") var until:
            String?
        @Flag(help: "Begin with the newest message.") var newest = false
        @OptionGroup var page: PageOptions

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let path = target.path("messages").with([
                "filter": filter, "start": start, "until": until, "order": newest ? "newest" : nil,
            ])
            return try page.list(
                StreamMessageBody.self, api, path,
                [
                    "POSITION": \.position, "PUBLISHED": \.publishedAt, "TOPIC": \.topic,
                    "BYTES": \.payloadBytes, "PAYLOAD": \.payload,
                ])
        }
    }

    /// `apus ctl streams series`.
    struct Series: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Aggregate a number in the messages over time.")

        @OptionGroup var target: Target
        @Option(help: "A topic filter.") var filter: String?
        @Option(help: "The number, such as payload.temperature. (default: payload)") var field:
            String?
        @Option(help: "A date, or a duration before now. (default: 1h)") var start: String?
        @Option(help: "The end, in the same form. (default: now)") var until: String?
        @Option(help: "The length of a step, such as 5m.") var step: String?
        @Option(help: "Continue a long search.") var cursor: String?

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let path = target.path("series").with([
                "filter": filter, "field": field, "start": start, "until": until, "step": step,
                "cursor": cursor,
            ])
            let response = try api.send(.get, path).view(StreamSeriesBody.self)
            let steps = try response.list(\.items).map { step in
                [step.time?.timeText ?? "-"] + step.cells(\.count, \.min, \.mean, \.max, \.sum)
            }
            let more = response.cursor.map {
                "The search has not finished: continue with --cursor=\($0)"
            }
            return CtlReport(
                json: response,
                text: CtlReport.table([["TIME", "COUNT", "MIN", "MEAN", "MAX", "SUM"]] + steps),
                notes: [more, response.gap == true ? PageOptions.gapWarning : nil]
                    .compactMap { $0 })
        }
    }

    /// `apus ctl streams purge`.
    struct Purge: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete the older messages of a stream, or those of some topics.")

        @OptionGroup var target: Target
        @Option(help: "A date, an age such as 12h, or now for all messages.") var before: String?
        @Option(help: "Only the messages whose topics match this filter.") var filter: String?

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            guard before != nil || filter != nil else {
                throw CtlError(.usage, "give --before, --filter or both")
            }
            var purged = 0
            var status = JSONView<StreamBody>(json: .null)
            repeat {
                let body = JSONValue.body(
                    StreamPurgeBody.self,
                    [
                        \.before: before.json, \.filter: filter.json, \.cursor: status[\.cursor],
                    ])
                status = try api.send(.post, target.path("purge"), body: body).view(StreamBody.self)
                purged += status.purged ?? 0
            } while status.cursor != nil
            let left =
                "Messages left in the stream \(status.cell(\.name)): \(status.cell(\.messages))."
            guard filter != nil else { return CtlReport(json: status, text: left) }
            return CtlReport(
                json: status.setting(\.purged, to: .integer(purged)),
                text: "Messages purged: \(purged). " + left)
        }
    }

    /// `apus ctl streams delete`.
    struct Delete: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete a stream with its messages.")

        @OptionGroup var target: Target
        @Flag(help: "Also if a sink has not read all of them.") var purge = false

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            try api.send(.delete, target.path.with(["purge": purge ? "true" : nil]))
            return .done("deleted", "The stream \(target.name)")
        }
    }
}
