import Base
import ConfigurationFiles
import NodeSetup
import PerfLoad

/// Reads and checks a scenario file. Perf/SCENARIOS.md describes its fields.
struct ScenarioFile {
    private static let groupsMax = 1_000
    private static let actions = ClientAction.allCases.filter { $0 != .forget }

    private(set) var scenario = Scenario()
    /// See `ScenarioDigest`.
    private(set) var digests: [String: String] = [:]
    private var random: SeededRandom
    /// By group, whether stages give it a rate or make it broadcast.
    private var isPaced: [Int: Bool] = [:]

    init(_ path: String, _ connection: ConnectionArguments, _ common: RunArguments) throws {
        random = SeededRandom(seed: common.seed)
        let root = try ScenarioFields(
            ConfigurationFile.parse(
                FileBytes.read(path, limit: 16 << 20), path: path, allowsNestedLists: true),
            ["groups", "stages", "thresholds", "name", "drain", "pidFile", "keepSessions"])
        digests = ScenarioDigest.parts(of: root)
        scenario.name = try root.text("name") ?? String(path.split(separator: "/").last ?? "")
        scenario.drain = try root.duration("drain") ?? scenario.drain
        scenario.pidFile = try root.path("pidFile")
        scenario.keepsSessions = try root.flag("keepSessions") ?? common.keepSessions
        guard let groups = try root.fields("groups", nil)?.entries,
            (1...Self.groupsMax).contains(groups.count)
        else {
            throw root.error("groups", "must name 1 to \(Self.groupsMax) groups of clients")
        }
        for entry in groups { try addGroup(entry, prefix: common.prefix, connection) }
        let stages = try root.list("stages").flatMap { try self.stages($0) }
        let opened = stages.flatMap(\.actions).filter {
            $0.action == .connect || $0.action == .register
        }.map { scenario.groups[$0.group].name }
        if let unused = groups.first(where: { !opened.contains($0.name) }) {
            throw OptionError(
                unused.mark,
                "no stage connects this group; add '- connect: \(unused.name)' to stages")
        }
        scenario.stages = stages
        scenario.thresholds = try root.list("thresholds").map {
            let hasProcess = !common.pid.isEmpty || scenario.pidFile != nil
            return try ThresholdReader(scenario: scenario, hasProcess: hasProcess, value: $0)
                .threshold()
        }
    }

    private mutating func addGroup(
        _ entry: OptionEntry, prefix: String, _ connection: ConnectionArguments
    ) throws {
        guard GroupReader.isName(entry.name) else {
            throw OptionError(entry.mark, "a group's name has only letters, digits, '_' and '-'")
        }
        let groups = try GroupReader(fields: ScenarioFields(entry.value, GroupReader.names))
            .groups(entry.name, after: scenario.groups, prefix: prefix, connection)
        let group = groups[0]
        let shared = group.subscriptions.filter(\.isShared).map(\.filter)
        let rivals = scenario.groups.filter {
            $0.subscriptions.contains { shared.contains($0.filter) }
        }
        guard rivals.allSatisfy({ $0.tenants.isDisjoint(with: group.tenants) }) else {
            throw OptionError(
                entry.mark, "another group has the same shared filter; use one group, and percent")
        }
        scenario.groups += groups
    }

    private func group(_ name: String, _ mark: OptionOrigin) throws -> Int {
        if let index = scenario.groups.firstIndex(where: { $0.name == name }) { return index }
        throw OptionError(
            mark,
            "unknown group '\(name)'; use \(scenario.groups.map(\.name).joined(separator: ", "))")
    }

    // MARK: Stages

    private mutating func stages(_ value: OptionValue) throws -> [Stage] {
        let others = [
            "rate", "ramp", "run", "name", "duration", "percent", "connectRate", "for", "shuffle",
        ]
        let fields = try ScenarioFields(value, Self.actions.map(\.rawValue) + others)
        if fields["shuffle"] != nil {
            let parts = try ScenarioFields(value, ["shuffle"]).list("shuffle").shuffled(
                using: &random)
            return try parts.flatMap { try stages($0) }
        }
        var (stage, words) = (Stage(), [String]())
        for action in fields.entries.compactMap({ ClientAction(rawValue: $0.name) }) {
            for item in fields.list(action.rawValue) {
                let index = try group(ScenarioFields.text(item), item.mark)
                if action == .broadcast {
                    try requirePublisher(index, isPaced: false, item.mark)
                } else if let owner = scenario.groups[index].owner {
                    throw OptionError(
                        item.mark, "\(action) takes a group; use \(scenario.groups[owner].name)")
                }
                stage.actions.append((action, index))
                words.append("\(action) \(scenario.groups[index].name)")
            }
        }
        (stage.rates, stage.ramps) = (
            try rates("rate", fields, &words), try rates("ramp", fields, &words)
        )
        stage.command = try fields["run"].map { try ScenarioFields.text($0, expands: false) }
        if let command = stage.command { words.append("run " + command.prefix { !$0.isNewline }) }
        stage.name =
            try fields.text("name") ?? (words.isEmpty ? "hold" : words.joined(separator: ", "))
        (stage.duration, stage.undoAfter) = (
            try fields.duration("duration"), try fields.duration("for")
        )
        stage.percent = try fields.number("percent", atMost: 100) ?? 100
        stage.connectsPerSecond = try fields.number("connectRate")
        if !stage.ramps.isEmpty, stage.duration == nil {
            throw fields.error("ramp", "needs a duration")
        }
        if stage.undoAfter != nil, stage.actions.allSatisfy({ $0.action.opposite == nil }) {
            throw fields.error(
                "for",
                "undoes connect, disconnect, drop, silence or stall; a stage lasts for its duration"
            )
        }
        return [stage]
    }

    private mutating func rates(_ name: String, _ stage: ScenarioFields, _ words: inout [String])
        throws -> [Int: Double]
    {
        guard let fields = try stage.fields(name, scenario.groups.map(\.name)) else { return [:] }
        var rates: [Int: Double] = [:]
        for entry in fields.entries {
            let index = try group(entry.name, entry.mark)
            try requirePublisher(index, isPaced: true, entry.mark)
            rates[index] = try fields.number(entry.name)
            words.append("\(name) \(entry.name) \(try ScenarioFields.text(entry.value))/s")
        }
        return rates
    }

    private mutating func requirePublisher(_ index: Int, isPaced: Bool, _ mark: OptionOrigin) throws
    {
        let group = scenario.groups[index]
        let kinds = scenario.groups.filter { $0.owner == index }.map(\.name)
        guard kinds.isEmpty else {
            throw OptionError(mark, "name a kind of message: \(kinds.joined(separator: ", "))")
        }
        guard group.publishing != nil else {
            throw OptionError(mark, "the group \(group.name) has no field publish")
        }
        guard self.isPaced.updateValue(isPaced, forKey: index) != !isPaced else {
            throw OptionError(
                mark, "\(group.name) cannot both broadcast and have a rate; use two groups or kinds"
            )
        }
    }
}
