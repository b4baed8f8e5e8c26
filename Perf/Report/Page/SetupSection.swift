/// Describes the setup of the runs. Common settings are listed once, and differing ones for each
/// group.
enum SetupSection {
    private static let valueScalarsMax = 4_000
    /// The most groups, and the most stages, of one scenario that are listed.
    private static let partsMax = 1_000

    static func make(_ runs: ReportRuns) -> Markup {
        let all = runs.entries.map { description(of: $0.record) }
        var names: [String] = []
        var seen: Set<String> = []
        for name in all.flatMap({ $0.map(\.name) }) where seen.insert(name).inserted {
            names.append(name)
        }
        let values = all.map { Dictionary($0.map { ($0.name, $0.value) }) { first, _ in first } }
        let isSame: (String) -> Bool = { name in Set(values.map { $0[name] ?? "" }).count == 1 }
        let same = names.filter(isSame)
        let different = names.filter { !isSame($0) }
        var result: Markup = "<section class=\"setup\"><h2>Run configuration</h2>\n"
        if !different.isEmpty {
            result += "<h3>Differences</h3>\n"
            for group in runs.groups {
                let own = group.entries.map { values[$0.number - 1] }
                let count = group.entries.count
                let title = group.label + (count > 1 ? " (\(count) runs)" : "")
                result += """
                    <h4>\(HTMLTable.name(title, group.style))</h4>\
                    \(list(different.map { name in (name, joined(own.map { $0[name] })) }))
                    """
            }
            result += "<h3>Common settings</h3>\n"
        }
        result += list(same.map { ($0, values.first?[$0] ?? NumberText.none) })
        result += "</section>\n"
        return result
    }

    private static let repetitionsShown = 20

    /// Returns the value if all repetitions share it, otherwise a list of the values in run order.
    private static func joined(_ values: [String?]) -> String {
        let texts = values.map { $0 ?? NumberText.none }
        if Set(texts).count <= 1 { return texts.first ?? NumberText.none }
        let rest = texts.count > repetitionsShown ? ", …" : ""
        return texts.prefix(repetitionsShown).joined(separator: ", ") + rest
    }

    private static func list(_ description: [(name: String, value: String)]) -> Markup {
        var result: Markup = "<dl>\n"
        for entry in description {
            let value = NumberText.short(entry.value, valueScalarsMax)
            let text: Markup =
                entry.value.contains("\n") ? "<pre>\(value)</pre>" : "\(value)"
            result += "<dt>\(entry.name)</dt><dd>\(text)</dd>\n"
        }
        result += "</dl>\n"
        return result
    }

    /// Unknown values are omitted.
    private static func description(of run: RunRecord) -> [(name: String, value: String)] {
        let (head, machine) = (run.head, run.head.machine)
        var optional: [(String, String?)] = [
            ("name", head.name), ("scenario", head.scenario), ("started", head.startedAt),
        ]
        optional += brokerDescription(head.broker)
        optional += [("protocol", head.protocolVersion), ("transport", head.transport)]
        optional += load(head)
        optional += generator(of: run)
        optional += host(machine)
        let sysctls = machine.sysctls.sorted { $0.key < $1.key }.prefix(200)
        return (optional + sysctls.map { ($0.key, $0.value) }).compactMap { name, value in
            value.flatMap { $0.isEmpty ? nil : (name, $0) }
        }
    }

    private static func generator(of run: RunRecord) -> [(String, String?)] {
        let head = run.head
        let options: String = Redaction.arguments(head.options).map(quoted).joined(separator: " ")
        let loops: String? = head.generatorLoops.map { "\($0)" }
        let seed: String? = head.seed.map { "\($0)" }
        return [
            ("publishers", head.publishers.map { NumberText.count($0) }),
            ("subscribers", head.subscribers.map { NumberText.count($0) }),
            ("generator loops", loops), ("seed", seed),
            ("warm-up", head.warmUpSeconds.map { NumberText.time($0) }),
            ("measured", run.end.map { NumberText.time($0.durationSeconds) }),
            ("apus-perf options", options), ("apus-perf commit", head.commit),
        ]
    }

    private static func host(_ machine: MachineDescription) -> [(String, String?)] {
        let quota: String? = machine.cpuQuotaCores.map { "\(NumberText.number($0)) cores" }
        let memory: String? = machine.memoryBytes.map { NumberText.bytes(Double($0)) }
        return [
            ("kernel", machine.kernel), ("processor", machine.cpuModel),
            ("processors", "\(machine.cpuCount)"), ("processor governor", machine.cpuGovernor),
            ("processor quota", quota), ("memory", memory),
            ("open files", machine.openFilesMax.map { NumberText.count($0) }),
        ]
    }

    private static func load(_ head: RunHead) -> [(String, String?)] {
        let rate = RunTrait.rate.text(head)
        guard head.isFromFile else {
            let payload = "\(NumberText.count(head.payloadBytes)) bytes"
            return [("QoS", "\(head.qos)"), ("payload", payload), ("offered rate", rate)]
        }
        let groups: [(String, String?)] = (head.groups ?? []).prefix(partsMax).map {
            ("group \(NumberText.short($0.name))", $0.text)
        }
        let stages: [(String, String?)] = (head.stages ?? []).prefix(partsMax).enumerated().map {
            ("stage \($0 + 1)", "\($1.name): \($1.text)")
        }
        return groups + stages + [("peak offered rate", rate)]
    }

    private static func brokerDescription(_ broker: BrokerDescription) -> [(String, String?)] {
        [
            ("broker", broker.name), ("broker version", broker.version),
            ("broker address", broker.address), ("broker process", broker.pid.map(String.init)),
            ("broker loops", broker.loops.map(String.init)), ("broker poller", broker.poller),
            ("broker stores", broker.stores), ("broker disk", broker.disk),
            ("broker configuration", broker.configuration),
        ]
    }

    private static func quoted(_ word: String) -> String {
        let isPlain = word.allSatisfy { $0.isLetter || $0.isNumber || "-_./:=,%+@".contains($0) }
        return isPlain && !word.isEmpty ? word : "'\(word.replacing("'", with: "'\\''"))'"
    }
}
