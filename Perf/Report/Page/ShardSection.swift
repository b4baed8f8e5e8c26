/// The generators of each run that was merged from shards, and the error of their clocks.
enum ShardSection {
    private static let rowsMax = 256

    static func make(_ runs: ReportRuns) -> Markup {
        var result: Markup = ""
        for entry in runs.entries {
            guard let merge = entry.record.end?.merge else { continue }
            var table = HTMLTable(
                caption: "Shards of \(entry.title), run \(NumberText.short(merge.run))",
                columns: [
                    "shard", "connections", "sent", "received", "latency 99%", "send delay 99%",
                    "peak cores",
                ])
            table.rows = merge.shards.prefix(rowsMax).enumerated().map { position, shard in
                (Markup(text: "\(position + 1)/\(merge.shards.count)"), cells(shard))
            }
            result += table.markup()
            result += """
                <p class="note">\(merge.clockStatement) The percentiles of the whole run and of \
                its stages come from the merged histograms. Those of a single second are the \
                highest of any shard.</p>

                """
        }
        return result
    }

    private static func cells(_ shard: RunMerge.Generator) -> [String] {
        func sane(_ value: Double?) -> Double? {
            value.flatMap { (0...1e14).contains($0) ? $0 : nil }
        }
        return [shard.connections, shard.sent, shard.received].map { NumberText.count(max($0, 0)) }
            + [shard.latency, shard.sendDelay].map { NumberText.latency(sane($0?.p99)) }
            + [sane(shard.cpuCores).map { NumberText.number($0) } ?? NumberText.none]
    }
}
