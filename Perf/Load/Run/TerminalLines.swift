import PerfReport

/// Prints a run for a person to read: one line per second, and a summary table at the end.
package struct TerminalLines {
    private let output: TextOutput
    package var showsClients = false
    package var shard: ShardHead?

    package init(output: TextOutput = .standardOutput) { self.output = output }

    package func phase(_ text: String) { line("-- " + text) }

    package func sample(_ sample: RunSample) {
        var text = Self.number(sample.atSeconds, 0, 5) + "s"
        text += "  sent " + Self.number(Double(sample.sent), 0, 9)
        text += "  received " + Self.number(sample.receivedPerSecond, 0, 9) + "/s"
        if showsClients {
            text += "  clients " + Self.number(Double(sample.connections ?? 0), 0, 6)
        }
        if let latency = sample.latency {
            text += "  p50 " + Self.time(latency.p50) + "  p99 " + Self.time(latency.p99)
        }
        if let cores = sample.brokerCPUCores {
            text += "  broker " + Self.number(cores * 100, 0, 4) + " %"
        }
        if let cores = sample.generatorCPUCores {
            text += "  generator " + Self.number(cores * 100, 0, 4) + " %"
        }
        line(text)
    }

    package func end(_ end: RunEnd, _ outcome: LoadOutcome) {
        line("")
        if let shard { return part(end, of: shard) }
        if end.sent > 0 || end.received > 0 { messages(end) }
        if let rate = end.connectsPerSecond {
            line(
                "connections   \(end.connections ?? 0) open, opened at "
                    + Self.number(rate, 0, 0) + "/s")
        }
        for agreed in end.tls ?? [] { line("TLS           " + agreed) }
        if let refused = end.connectsRefused { line("refused       \(refused) connections") }
        if let storing = end.storing { line("stored        " + Self.cost(storing)) }
        if let latency = end.latency { line("latency       " + Self.curve(latency)) }
        if let merge = end.merge {
            line(
                "shards        \(merge.shards.count) of the run '\(merge.run)'. "
                    + merge.clockStatement)
        }
        if outcome.acknowledgement.count > 0 {
            line("acknowledged  " + Self.curve(outcome.acknowledgement.curve))
        }
        if let delay = end.sendDelay {
            line(
                "send delay    p50 " + Self.time(delay.p50) + "  p99 " + Self.time(delay.p99)
                    + "  max " + Self.time(delay.max) + "  (included in latency)")
        }
        for (name, times) in [
            ("opened", outcome.opening), ("CONNACK", outcome.connack),
            ("SUBACK", outcome.suback),
        ] where times.count > 0 {
            line(
                name.fitted(to: 14)
                    + Self.curve(times.curve) + "  of \(times.count)")
        }
        if let cpu = end.cpuPerMessage {
            let kernel =
                cpu.system > 0 ? " (" + Self.number(cpu.system, 3, 0) + " in the kernel)" : ""
            let unit = end.received > 0 || end.sent > 0 ? "per message" : "per connection"
            line(
                "broker        " + Self.number(cpu.whole, 3, 0) + " us CPU " + unit + kernel
                    + ", " + Self.number((end.brokerCPUCores ?? 0) * 100, 0, 0) + " % of a core")
        }
        if let calls = end.syscallsPerMessage {
            line("system calls  " + Self.number(calls, 3, 0) + " per message")
        } else if let reason = end.syscallsUnavailable {
            line("system calls  not available: \(reason)")
        }
        memory(end)
        for owner in end.bytesByOwner ?? [] { line(Self.owner(owner, end.connections ?? 0)) }
        for warning in end.warnings ?? [] { line("warning: \(warning)") }
        if end.isGeneratorBound == true, end.stages != nil {
            line("warning: the generator was saturated, and may have caused the failure")
        }
        if let stages = end.stages { table([RunStage.columns] + stages.flatMap(\.rows)) }
        if let groups = end.groups, let checks = end.checks { scenario(groups, checks) }
        if let capacity = end.capacity {
            table([RunCapacity.columns] + capacity.rows)
            line("\n" + capacity.summary)
        }
        if end.checks == nil { failure(outcome.faults(end)) }
    }

    /// The last line of a run that has no checks to decide its verdict.
    private func failure(_ faults: [String]) {
        guard !faults.isEmpty, !Interruption.hasOccurred else { return }
        line("\nThe run failed: \(faults.joined(separator: ", ")).")
    }

    /// A shard has no verdict of its own.
    private func part(_ end: RunEnd, of shard: ShardHead) {
        for warning in end.warnings ?? [] { line("warning: \(warning)") }
        for check in end.checks ?? [] { line("FAILED \(check.condition): \(check.found)") }
        line(
            "Shard \(shard.number)/\(shard.count) has sent \(end.sent) messages and received "
                + "\(end.received). For the verdict, give the --json files of all shards to "
                + "'apus-perf report'.")
    }

    /// The first row has the titles. A column without values is left out.
    private func table(_ rows: [[String]]) {
        let columns = rows[0].indices.filter { column in
            rows.dropFirst().contains { $0[column] != NumberText.none }
        }
        guard !columns.isEmpty else { return }
        let widths = columns.map { column in rows.map { $0[column].count }.max() ?? 0 }
        line("")
        for row in rows {
            line(zip(columns, widths).map { row[$0].fitted(to: $1) }.joined(separator: "  "))
        }
    }

    private func scenario(_ groups: [RunGroup], _ checks: [RunCheck]) {
        let rows =
            [["group"] + RunGroup.columns + ["latency p99"]]
            + groups.map { group -> [String] in
                let counts = group.cells { "\($0)" }
                return [group.name] + counts + [group.latency.map { Self.time($0.p99) } ?? "-"]
            }
        table(rows)
        line("")
        for check in checks {
            line("\(check.passed ? "ok    " : "FAILED") \(check.condition): \(check.found)")
        }
        line(
            "The scenario "
                + (Interruption.hasOccurred
                    ? "was interrupted." : checks.allSatisfy(\.passed) ? "passed." : "failed."))
    }

    private func messages(_ end: RunEnd) {
        line(
            "received      \(end.received) of \(end.expected), \(end.lost) lost, "
                + "\(end.duplicates) duplicates, \(end.orderViolations) out of order, "
                + "\(end.misrouted ?? 0) misrouted, \(end.corrupt ?? 0) corrupt")
        for message in end.firstLost ?? [] { line("first lost    " + message.text) }
        if let allowed = end.allowedDuplicates, let open = end.unacknowledged, allowed + open > 0 {
            line(
                "not lost      \(open) never acknowledged; \(allowed) of the duplicates are allowed"
            )
        }
        line(
            "rate          " + Self.number(end.receivedPerSecond, 0, 0) + "/s received, "
                + "\(end.sent) sent")
    }

    private static func cost(_ storing: StoringCost) -> String {
        var text = number(storing.perSecond, 0, 0) + "/s"
        if let cpu = storing.cpuPerMessage {
            text += ", " + number(cpu, 3, 0) + " us CPU per message"
        }
        if let bytes = storing.diskBytesPerMessage {
            text += ", " + number(bytes, 0, 0) + " bytes written to disk"
        }
        return text
    }

    private static func owner(_ owner: OwnerBytes, _ connections: Int) -> String {
        var text = "  " + owner.owner.fitted(to: 34)
        text += number(Double(owner.bytes) / 1024, 0, 10) + " KiB more"
        if connections > 0 {
            text += ", " + number(Double(owner.bytes) / Double(connections), 0, 0) + " each"
        }
        return text
    }

    private func memory(_ end: RunEnd) {
        guard let after = end.memoryAfterBytes else { return }
        var text = "memory        " + Self.number(Double(after) / 1_048_576, 1, 0) + " MiB"
        if let before = end.memoryBeforeBytes {
            text += ", " + Self.number(Double(after - before) / 1_048_576, 1, 0) + " MiB more"
        }
        if let each = end.bytesPerConnection {
            text += ", " + Self.number(each, 0, 0) + " bytes per connection"
        }
        line(text)
    }

    private static func curve(_ curve: LatencyCurve) -> String {
        let parts = [50.0, 90, 99, 99.9].map {
            "p" + number($0, $0 == 99.9 ? 1 : 0, 0) + " " + time(curve.value(at: $0) ?? 0)
        }
        return (parts + ["max " + time(curve.max)]).joined(separator: "  ")
    }

    private static func time(_ micros: Double) -> String {
        micros < 10_000 ? number(micros, 0, 0) + " us" : number(micros / 1000, 1, 0) + " ms"
    }

    private static func number(_ value: Double, _ parts: Int, _ width: Int) -> String {
        let text = String(value, decimals: parts)
        return String(repeating: " ", count: max(0, width - text.count)) + text
    }

    private func line(_ text: String) {
        output.write(text + "\n")
    }
}
