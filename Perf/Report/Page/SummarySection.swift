/// The summary of the results: first whether every message arrived, then the metrics.
enum SummarySection {
    static func make(_ runs: ReportRuns) -> Markup {
        """
        <section><h2>Outcome</h2>
        \(verdicts(runs))\(ScenarioSection.make(runs))\
        \(results(runs))\(cost(runs))\(reasons(runs))\(memory(runs))\
        \(ShardSection.make(runs))</section>

        """
    }

    private static func verdicts(_ runs: ReportRuns) -> Markup {
        var result: Markup = "<ul class=\"verdicts\">\n"
        for entry in runs.entries {
            let (isGood, words) = verdict(entry.record)
            let mark: Markup =
                switch isGood {
                case true?: "<span class=\"good\" aria-hidden=\"true\">✓</span>"
                case false?: "<span class=\"bad\" aria-hidden=\"true\">✗</span>"
                case nil: "<span aria-hidden=\"true\">○</span>"
                }
            result += """
                <li>\(mark)<span class="who">\(HTMLTable.name(entry.title, entry.style))</span>\
                <span\(isGood == false ? " class=\"bad\"" : "")>\(words)</span>
                """
            for message in entry.record.end?.firstLost ?? [] {
                let text = NumberText.short(message.text, 300)
                result += "<span class=\"warning\">First lost: \(text)</span>"
            }
            for warning in warnings(entry.record) {
                result += "<span class=\"warning\">⚠ \(NumberText.short(warning, 300))</span>"
            }
            result += "</li>\n"
        }
        result += "</ul>\n"
        return result
    }

    /// Returns whether the run passed, or nil if there is nothing to check, together with a
    /// description.
    static func verdict(_ run: RunRecord) -> (Bool?, String) {
        guard let end = run.end else { return (false, "the run did not finish: no totals") }
        guard end.checks != nil || end.sent > 0 || end.received > 0 || end.expected > 0 else {
            return (nil, "no messages were sent")
        }
        var parts = [
            "\(NumberText.count(end.lost)) lost",
            "\(NumberText.count(end.duplicates)) duplicate\(end.duplicates == 1 ? "" : "s")",
            "\(NumberText.count(end.orderViolations)) out of order",
        ]
        let (misrouted, corrupt) = (end.misrouted ?? 0, end.corrupt ?? 0)
        if misrouted != 0 { parts.append("\(NumberText.count(misrouted)) misrouted") }
        if corrupt != 0 { parts.append("\(NumberText.count(corrupt)) corrupt") }
        let allowed = min(end.allowedDuplicates ?? 0, end.duplicates)
        if allowed > 0 { parts[1] += " (\(NumberText.count(allowed)) allowed)" }
        if let count = end.unacknowledged, count > 0 {
            parts.append("\(NumberText.count(count)) never acknowledged")
        }
        let faults =
            end.checks?.map { $0.passed ? 0 : 1 } ?? [
                end.lost, end.duplicates - allowed, end.orderViolations, misrouted, corrupt,
            ]
        let sentence = parts.joined(separator: ", ")
        return (faults.allSatisfy { $0 == 0 }, "\(sentence) of \(NumberText.count(end.expected))")
    }

    private static let warningsMax = 20

    private static func warnings(_ run: RunRecord) -> [String] {
        guard let end = run.end else { return [] }
        let own =
            end.isGeneratorBound == true ? ["the load generator was the bottleneck"] : []
        return Array((own + (end.warnings ?? [])).prefix(warningsMax))
    }

    private static func hasMessages(_ entry: ReportRuns.Entry) -> Bool {
        entry.record.end.map { $0.received > 0 || $0.sent > 0 } ?? false
    }

    private static func results(_ runs: ReportRuns) -> Markup {
        let entries = runs.entries.filter(hasMessages)
        guard !entries.isEmpty else { return "" }
        var table = HTMLTable(
            caption: "Throughput and latency",
            columns: ["run", "offered", "received", "50%", "90%", "99%", "99.9%", "max"])
        for entry in entries {
            let end = entry.record.end
            let offered = entry.record.head.offeredPerSecond
            let percentiles = [50, 90, 99, 99.9].map {
                NumberText.latency(end?.latency?.value(at: $0))
            }
            table.rows.append(
                (
                    HTMLTable.name(entry.title, entry.style),
                    [
                        offered.map { NumberText.rate($0) }
                            ?? (end?.checks == nil ? "no limit" : "by stage"),
                        NumberText.rate(end?.receivedPerSecond),
                    ] + percentiles + [NumberText.latency(end?.latency?.max)]
                ))
        }
        return table.markup()
    }

    private static func cost(_ runs: ReportRuns) -> Markup {
        let entries = runs.entries.filter(hasMessages).filter { $0.record.end?.checks == nil }
        guard !entries.isEmpty else { return "" }
        var table = HTMLTable(
            caption: "Broker cost per message, and CPU use of broker and generator",
            columns: [
                "run", "CPU µs", "user", "system", "system calls", "broker cores",
                "generator cores",
            ])
        for entry in entries {
            let end = entry.record.end
            let cpu = end?.cpuPerMessage
            let results = [
                cpu?.whole, cpu?.split?.user, cpu?.split?.system, end?.syscallsPerMessage,
                end?.brokerCPUCores, end?.generatorCPUCores,
            ]
            table.rows.append(
                (
                    HTMLTable.name(entry.title, entry.style),
                    results.map { NumberText.number($0) }
                ))
        }
        return table.markup()
    }

    /// Notes that explain why a metric is missing.
    private static func reasons(_ runs: ReportRuns) -> Markup {
        var reasons: [String] = []
        for entry in runs.entries where hasMessages(entry) {
            guard let reason = entry.record.end?.syscallsUnavailable, !reason.isEmpty,
                !reasons.contains(reason), reasons.count < 4
            else { continue }
            reasons.append(reason)
        }
        return Markup(
            joining: reasons.map {
                "<p class=\"note\">System calls not counted: \(NumberText.short($0, 200)).</p>\n"
            })
    }

    /// Includes only runs that report connections or memory.
    private static func memory(_ runs: ReportRuns) -> Markup {
        let entries = runs.entries.filter {
            $0.record.end?.memoryAfterBytes != nil || $0.record.end?.connections != nil
        }
        guard !entries.isEmpty else { return "" }
        var table = HTMLTable(
            caption: "Connections and memory",
            columns: [
                "run", "connections", "connects", "memory before", "memory after",
                "bytes per connection",
            ])
        for entry in entries {
            guard let end = entry.record.end else { continue }
            table.rows.append(
                (
                    HTMLTable.name(entry.title, entry.style),
                    [
                        end.connections.map { NumberText.count($0) } ?? NumberText.none,
                        NumberText.rate(end.connectsPerSecond),
                        NumberText.bytes(end.memoryBeforeBytes.map(Double.init)),
                        NumberText.bytes(end.memoryAfterBytes.map(Double.init)),
                        NumberText.number(end.bytesPerConnection),
                    ]
                ))
        }
        return table.markup()
    }
}
