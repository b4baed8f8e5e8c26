import APIModel
import CommandLines
import EventLoops
import FoundationEssentials

/// `apus ctl trace`: starts a trace and prints its records until it ends. If the command is
/// interrupted, the nodes remove the trace because it is no longer read.
struct TraceCommand: CtlSubcommand {
    static let configuration = CommandConfiguration(
        commandName: "trace",
        abstract: "Show the packets of a client, topic or address, from all nodes.",
        discussion: """
            Give at least one of --client, --topic and --address. The trace ends after --duration \
            or with Ctrl-C. With --json, each line is one record.
            """)

    private static let pollInterval = Duration.milliseconds(250)
    private static let timeFormat = Date.ISO8601FormatStyle(includingFractionalSeconds: true)

    @Option(help: "Only this client ID.") var client: String?
    @Option(help: "Only messages that match this topic filter.") var topic: String?
    @Option(help: "Only clients from this IP address or network.") var address: String?
    @Option(help: "How long to trace, such as 30s or 10m; at most 1h. (default: 60s)")
    var duration: Seconds?
    @Option(help: "The most records per second from each event loop; at most 1000.") var rate = 100
    @Flag(help: "Show the first 1,024 bytes of each payload. Needs the role operator.")
    var payloads = false
    @OptionGroup var tenant: TenantOption

    /// The records are printed as they arrive, so there is no report to write at the end.
    func finish(_ report: CtlReport, asJSON: Bool) { Terminal.printError(report.text) }

    func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
        guard client ?? topic ?? address != nil else {
            throw CtlError(.usage, "give at least one of --client, --topic and --address")
        }
        guard (1...3_600).contains(duration?.count ?? 1) else {
            throw CtlError(.usage, "--duration must be from 1s to 1h")
        }
        let started = try api.send(
            .post, tenant.add(to: APIPath("traces")),
            body: .body(
                TraceRequestBody.self,
                [
                    \.client: client.json, \.topic: topic.json, \.address: address.json,
                    \.seconds: duration?.json, \.rate: .integer(rate), \.payloads: .flag(payloads),
                ])
        ).view(TraceBody.self)
        let path = tenant.add(to: APIPath("traces", started.cell(\.id)))
        defer { _ = try? api.send(.delete, path) }
        Terminal.printError("Tracing for \(started.cell(\.seconds)) s. Press Ctrl-C to stop.")
        let count = try stream(api, path)
        return CtlReport(json: .null, text: "The trace has ended after \(count) records.")
    }

    /// Prints records until the trace ends, and returns their number.
    private func stream(_ api: APIClient, _ path: APIPath) throws(CtlError) -> Int {
        var (count, missing) = (0, "-")
        while true {
            ThreadPause.wait(for: Self.pollInterval)
            let batch = try api.send(.get, path).view(TraceRecordsBody.self)
            let records = try batch.list(\.records)
            var lines: [UInt8] = []
            for record in records {
                lines += api.options.json ? record.json.printable : Array(line(record).utf8)
                lines.append(0x0A)
            }
            // A reader such as `head` may close the pipe once it has seen enough.
            guard (try? Terminal.write(lines)) != nil else { return count }
            count += records.count
            if batch.cell(\.skipped) != "0" {
                Terminal.printError(
                    "warning: \(batch.cell(\.skipped)) records were skipped; narrow the trace or "
                        + "raise --rate")
            }
            let nodes = batch.gaps.cell(\.unreachableNodes)
            if nodes != missing, nodes != "-" {
                let names = NodeNames.ifAllowed(api).apply(to: batch).gaps.cell(\.unreachableNodes)
                Terminal.printError("warning: no records from node \(names)")
            }
            missing = nodes
            if batch.finished == true { return count }
        }
    }

    private func line(_ record: JSONView<TraceRecordBody>) -> String {
        // Half a millisecond keeps the formatter from rounding down to the previous one.
        let seconds = (Double(record.time ?? 0) + 0.5) / 1_000
        var parts = [
            Date(timeIntervalSince1970: seconds).formatted(Self.timeFormat),
            "node=" + record.cell(record.nodeName == nil ? \.node : \.nodeName),
            record.cell(\.peer), "'\(record.cell(\.clientID))'",
            record.cell(\.direction), record.cell(\.type),
        ]
        if record.topic != nil { parts.append("'\(record.cell(\.topic))'") }
        if record.detail != "" { parts.append(record.cell(\.detail)) }
        for (name, text) in [("payload", record.payload), ("payloadBase64", record.payloadBase64)] {
            if let text { parts.append("\(name)='\(text.printable)'") }
        }
        return parts.joined(separator: " ")
    }
}
