import APIModel
import CommandLines
import JSONCoding

extension ClientsCommand {
    /// `apus ctl clients purge`.
    struct Purge: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Withdraw the messages of a topic filter from the queues of clients.",
            discussion: "Messages that a client may have been sent stay. So do retained messages, "
                + "and those of shared groups, sinks and streams.")

        @Option(help: "The topic filter, such as firmware/#.") var filter: String
        @Option(name: .customLong("client"), help: "Only the queue of this client ID.")
        var clientID: String?
        @Option(help: "Only messages before this date, or older than this age. (default: now)")
        var before: String?
        @Flag(help: "Count the messages, and withdraw none.") var dryRun = false
        @OptionGroup var tenant: TenantOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            var pages: [JSONView<QueuedPurgeBody>] = []
            var bar = ProgressBar()
            defer { bar.clear() }
            repeat {
                let body = JSONValue.body(
                    QueuedExpiryBody.self,
                    [
                        \.filter: .text(filter), \.client: clientID.json, \.before: before.json,
                        \.dryRun: .flag(dryRun), \.tenant: tenant.tenant.json,
                        \.cursor: pages.last?[\.progress.fields.cursor],
                    ])
                pages.append(
                    try client.send(.post, "expire/queued", body: body).view(QueuedPurgeBody.self))
                bar.show(percent: pages.last?.percent ?? 0)
            } while pages.last?.progress.cursor != nil
            var report = report(pages)
            report.notes += try client.warnings(ifUnknown: tenant.tenant)
            return report
        }

        private func report(_ pages: [JSONView<QueuedPurgeBody>]) -> CtlReport {
            func sum(_ field: PartialKeyPath<QueuedPurgeBody>) -> Int {
                pages.reduce(0) { $0 + ($1[field]?.integer ?? 0) }
            }
            let (count, inFlight) = (sum(\.progress.fields.count), sum(\.inFlight))
            let retained = pages.last?[\.retainedTopics]
            var lines = [
                "\(dryRun ? "Queued" : "Purged") messages: \(count). Sessions: \(sum(\.sessions)). "
                    + "Bytes: \(sum(\.bytes))."
            ]
            if inFlight > 0 {
                lines.append("Messages that stay, because they may have been sent: \(inFlight).")
            }
            let topics = (retained?.list ?? []).compactMap(\.text).map(\.printable)
            let notes =
                topics.nonEmpty.map {
                    [
                        "warning: new subscribers still get retained messages, such as those of "
                            + $0.joined(separator: ", ")
                            + "; see 'apus ctl retained list' and 'delete'"
                    ]
                } ?? []
            let json = JSONValue.body(
                QueuedPurgeBody.self,
                [
                    \.progress.fields.count: .integer(count), \.sessions: .integer(sum(\.sessions)),
                    \.bytes: .integer(sum(\.bytes)), \.inFlight: .integer(inFlight),
                    \.retainedTopics: retained,
                ])
            return CtlReport(
                json: json, text: lines.joined(separator: "\n"), notes: notes,
                isUnchanged: count == 0 && !dryRun)
        }
    }
}
