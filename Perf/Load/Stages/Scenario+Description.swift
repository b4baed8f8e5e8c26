import Base
import MQTT
import PerfReport

/// What a report says about a scenario. It has no user names, passwords or commands.
extension Scenario {
    /// Replaces what `head` has taken from the command line with what the groups really do.
    package func describe(in head: inout RunHead) {
        func distinct(_ text: (TargetOptions) -> [String]) -> String {
            Set(groups.compactMap(\.target).flatMap(text)).sorted().joined(separator: ", ")
        }
        let messages = groups.compactMap(\.publishing)
        let publishers = Set(
            groups.indices.filter { groups[$0].publishing != nil }.map { groups[$0].owner ?? $0 })
        head.name = name
        head.warmUpSeconds = nil
        head.transport = distinct { [$0.transportName] }
        head.protocolVersion = distinct { [$0.versionName] }
        head.broker.address = distinct { $0.addresses.map { "\($0)" } }
        head.qos = messages.map { Int($0.qos.rawValue) }.max() ?? 0
        head.payloadBytes = messages.map(\.typicalBytes).max() ?? 0
        head.publishers = publishers.reduce(0) { $0 + groups[$1].count }
        head.subscribers = groups.reduce(0) { $0 + ($1.subscriptions.isEmpty ? 0 : $1.count) }
        head.groups = groups.map { RunPart(name: $0.name, text: $0.summary) }
        head.stages = stages.map { RunPart(name: $0.name, text: summary(of: $0)) }
    }

    private func summary(of stage: Stage) -> String {
        let share = stage.percent < 100 ? "\(NumberText.number(stage.percent)) % of " : ""
        var parts = stage.actions.map { "\($0.action) \(share)\(groups[$0.group].name)" }
        if let rate = stage.connectsPerSecond, rate > 0 {
            parts.append("connections at \(NumberText.rate(rate))")
        }
        if let delay = stage.undoAfter {
            parts.append("undone after \(NumberText.time(delay.seconds))")
        }
        for (words, rates) in [("at", stage.rates), ("ramps to", stage.ramps)] {
            parts += rates.sorted { $0.key < $1.key }.map {
                "\(groups[$0.key].name) \(words) \(NumberText.rate($0.value))"
            }
        }
        if stage.command != nil { parts.append("run a command") }
        if let duration = stage.duration {
            parts.append("lasts \(NumberText.time(duration.seconds))")
        }
        return parts.joined(separator: "; ")
    }
}

extension ClientGroup {
    fileprivate var summary: String {
        var parts: [String] = []
        if owner == nil, let target {
            parts.append(
                "\(NumberText.count(count)) client\(count == 1 ? "" : "s") with MQTT "
                    + "\(target.versionName) over \(target.transportName)")
            parts.append(cleanStart ? "clean session" : "persistent session")
            if connectsPerMessage { parts.append("a connection for each message") }
        }
        parts += subscriptions.map { "subscribes to \($0.filter) at QoS \($0.qos.rawValue)" }
        if let publishing {
            let form = publishing.payload == nil ? "binary payloads of" : "text of about"
            parts.append(
                "publishes \(publishing.retain ? "retained " : "")\(form) "
                    + "\(NumberText.bytes(Double(publishing.typicalBytes))) to \(publishing.topic) "
                    + "at QoS \(publishing.qos.rawValue)")
        }
        if let will { parts.append("will on \(will.topic)") }
        if let birth { parts.append("birth message on \(birth.topic)") }
        if responseTime.roundTrip > 0 {
            parts.append("round trip \(NumberText.time(responseTime.roundTrip))")
        }
        if responseTime.work > 0 {
            parts.append("works \(NumberText.time(responseTime.work)) on each message")
        }
        if reading.bytes > 0 { parts.append("reads \(NumberText.bytes(reading.bytes))/s") }
        if reading.messages > 0 {
            parts.append("reads \(NumberText.number(reading.messages)) messages/s")
        }
        return parts.joined(separator: "; ")
    }
}

extension PublishPlan {
    /// The size of a text payload varies a little with its placeholders.
    fileprivate var typicalBytes: Int {
        let stamp = MessageStamp(intended: 0, sequence: 0, stream: 0, tag: 0)
        return payload?.text(stamp, PatternValues(number: 1)).count ?? payloadBytes
    }
}
