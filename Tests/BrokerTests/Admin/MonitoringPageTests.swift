import Foundation
import NodeAPI
import Policy
import Queues
import SinkRuntime
import Testing

/// Generates the reference part of Docs/Reference/METRICS.md, which follows `marker`.
@Suite("The monitoring page")
struct MonitoringPageTests {
    private static let marker = "<!-- `make docs` generates the rest of this page. -->\n"

    /// The metrics that services register, by heading. This target does not depend on the modules
    /// of services, so its folder has a symbolic link to each file that declares some.
    private static let services = [
        "Clients": DatabaseMetrics.all, "Event delivery": WebhookMetrics.all,
    ]

    private static func table(_ title: String, _ head: [String], _ rows: [[String]]) -> String {
        let lines = ([head, head.map { _ in "---" }] + rows).map {
            "| " + $0.joined(separator: " | ") + " |\n"
        }
        return "\n\(title)\n\n" + lines.joined()
    }

    private static func code(_ names: [String]) -> String {
        names.map { "`\($0)`" }.joined(separator: ", ")
    }

    private static var reference: String {
        var text = "\n## Metrics\n"
        let head = ["Metric", "Type", "Labels", "Meaning"]
        func row(_ family: MetricFamily) -> [String] {
            ["`apus_\(family.name)`", family.kind.rawValue, code(family.labels), family.help]
        }
        for (title, builtIn) in MetricFamily.sections {
            let families = builtIn + services[title, default: []].map(MetricFamily.init)
            text += table("### \(title)", head, families.map(row))
        }
        let sinks = (SinkMetrics.all + StreamMetrics.metrics).map(MetricFamily.init).map(row)
        text += table("### Sinks and sources", head, sinks)
        let consumers = ConsumerMetrics.metrics.map(MetricFamily.init).map(row)
        text += table("### Groups and stream readers", head, consumers)
        let owners = MetricTable.memoryRows.map { ["`\($0.name)`", $0.help] }
        text += table("## Memory owners", ["`owner`", "Memory"], owners)
        let reasons = DropReason.allCases.map { ["`\($0.name)`", $0.cause.text] }
        text += table("## Drop reasons", ["`reason`", "Usual cause"], reasons)
        return text + table("## Events", ["Logged at level", "`event`"], events)
    }

    /// One row for each level that has events, and one for the events of single messages.
    private static var events: [[String]] {
        let debugMode = "only in debug mode"
        var names: [String: [String]] = [:]
        for row in EventTable.rows {
            names[row.isPerMessage ? debugMode : "\(row.level)", default: []].append(row.name)
        }
        let levels: [String] = EventLevel.allCases.reversed().map { "\($0)" }
        return (levels + [debugMode]).compactMap { level -> [String]? in
            names[level].map { [level, code($0.sorted())] }
        }
    }

    @Test("Docs/Reference/METRICS.md matches the tables of metrics and events")
    func page() throws {
        let url = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
            .appendingPathComponent("../../../Docs/Reference/METRICS.md").standardizedFileURL
        let page = try String(contentsOf: url, encoding: .utf8)
        let end = try #require(page.range(of: Self.marker)).upperBound
        let expected = String(page[..<end]) + Self.reference
        if ProcessInfo.processInfo.environment["APUS_WRITE_DOCS"] == "1" {
            return try Data(expected.utf8).write(to: url)
        }
        let isCurrent = page == expected
        #expect(isCurrent, "run: make docs")
    }
}
