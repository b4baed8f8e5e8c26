import Base
import MQTT
import NodeSetup
import PerfLoad

/// Reads one group of a scenario file.
struct GroupReader {
    static let names = [
        "count", "first", "clientID", "host", "port", "transport", "path", "version", "keepAlive",
        "user", "password",
        "credentials", "tls", "tenant", "session", "sessionExpiry", "will", "birth", "subscribe",
        "publish", "read", "ordered", "roundTrip", "work", "connection",
    ]

    let fields: ScenarioFields

    /// A client's windows need distinct packet ids.
    private static let windowsMax = 60_000
    private static let kindsMax = 16

    static func isName(_ text: String) -> Bool {
        text.allSatisfy { $0.isLetter || $0.isNumber || "_-".contains($0) }
    }

    /// The group, and then its named kinds of message. They are to follow the `earlier` groups.
    func groups(
        _ name: String, after earlier: [ClientGroup], prefix: String,
        _ connection: ConnectionArguments
    ) throws -> [ClientGroup] {
        var groups = [try group(name, prefix: prefix, connection)]
        var streams = earlier.reduce(0) { $0 + ($1.publishing?.streams ?? 0) }
        let messages = try fields.list("publish").map {
            try ScenarioFields($0, ["topic", "qos", "retain", "size", "payload", "window", "name"])
        }
        guard messages.count <= Self.kindsMax else {
            throw fields.error("publish", "has more than \(Self.kindsMax) kinds of message")
        }
        for message in messages {
            if message["name"] != nil || messages.count > 1 {
                groups.append(try kind(message, of: groups))
                groups[groups.count - 1].owner = earlier.count
            }
            var plan = try publishing(message, streams: groups[0].count)
            plan.firstStream = streams
            streams += plan.streams
            groups[groups.count - 1].publishing = plan
        }
        guard groups.compactMap(\.publishing?.window).reduce(0, +) <= Self.windowsMax else {
            throw fields.error("publish", "has windows of more than \(Self.windowsMax) together")
        }
        return groups
    }

    /// `groups` are the group and its earlier kinds.
    private func kind(_ message: ScenarioFields, of groups: [ClientGroup]) throws -> ClientGroup {
        guard let name = try message.text("name"), !name.isEmpty, Self.isName(name) else {
            throw message.error(
                "name", "is required for each kind of message, with letters, digits, '_' or '-'")
        }
        var kind = groups[0]
        kind.name += ".\(name)"
        guard !ThresholdReader.isMetric(name), !groups.contains(where: { $0.name == kind.name })
        else { throw message.error("name", "'\(name)' is taken by a metric or another kind") }
        kind.subscriptions = []
        (kind.will, kind.birth, kind.reading) = (nil, nil, (0, 0))
        return kind
    }

    private func group(
        _ name: String, prefix: String, _ connection: ConnectionArguments
    ) throws -> ClientGroup {
        let clientID = try fields.text("clientID") ?? "\(prefix)-\(name)-%i"
        var group = ClientGroup(
            name: name, count: try fields.whole("count", 1...10_000_000) ?? 1,
            clientID: TextPattern(clientID))
        guard group.clientID.isFixed,
            group.count == 1 || clientID.contains("%i") || clientID.contains("%u")
        else {
            throw fields.error("clientID", "must identify each client; use %i or %u")
        }
        group.firstNumber = try fields.whole("first", 0...1_000_000_000) ?? 1
        group.target = try target(connection, count: group.count)
        group.tenant = TextPattern(try fields.text("tenant") ?? "")
        guard group.tenant.isFixed else {
            throw fields.error("tenant", "must not vary; use %i or %mod_N")
        }
        group.cleanStart = try fields.choice("session", ["clean", "persistent"]) != "persistent"
        let expiry = try fields.duration("sessionExpiry") ?? .seconds(group.cleanStart ? 0 : 86_400)
        group.sessionExpiry = UInt32(expiry.components.seconds)
        (group.will, group.birth) = (try status("will"), try status("birth"))
        group.subscriptions = try fields.list("subscribe").map(subscription)
        guard Set(group.subscriptions.map(\.isShared)).count < 2 else {
            throw fields.error("subscribe", "mixes shared and other filters; use two groups")
        }
        group.connectsPerMessage =
            try fields.choice("connection", ["kept", "perMessage"]) == "perMessage"
        if group.connectsPerMessage, fields["publish"] == nil || !group.subscriptions.isEmpty {
            throw fields.error("connection", "perMessage needs publish, and excludes subscribe")
        }
        group.isOrdered = try fields.flag("ordered") ?? false
        group.responseTime.roundTrip =
            try fields.duration("roundTrip").map { $0 / .seconds(1) } ?? 0
        group.responseTime.work = try fields.duration("work").map { $0 / .seconds(1) } ?? 0
        if let read = try fields.fields("read", ["bytes", "messages"]) {
            group.reading = (Double(try read.size("bytes") ?? 0), try read.number("messages") ?? 0)
        }
        return group
    }

    private func target(_ defaults: ConnectionArguments, count: Int) throws -> TargetOptions {
        var own = defaults
        let hosts = try fields.list("host").map { try ScenarioFields.text($0) }
        if !hosts.isEmpty { own.host = hosts.joined(separator: ",") }
        own.port = try fields.whole("port", 1...65_535).map { UInt16($0) } ?? own.port
        if let transport = try fields.choice("transport", ["tcp", "tls", "ws", "wss"]) {
            (own.usesTLS, own.usesWebSocket) = (
                ["tls", "wss"].contains(transport), transport.hasPrefix("ws")
            )
        }
        own.webSocketPath = try fields.text("path") ?? own.webSocketPath
        let levels: [String: UInt8] = ["3.1": 3, "3.1.1": 4, "5": 5, "5.0": 5]
        own.version = try fields.value("version", "3.1, 3.1.1 or 5") { levels[$0] } ?? own.version
        own.username = try fields.text("user") ?? own.username
        own.password = try fields.text("password") ?? own.password
        own.credentials =
            try fields.path("credentials") ?? (fields["user"] == nil ? own.credentials : nil)
        try readTLS(&own)
        var target: TargetOptions
        do { target = try own.target() } catch { throw OptionError(fields.mark, "\(error)") }
        guard !target.addresses.isEmpty else { throw fields.error("host", "is empty") }
        guard target.username?.isFixed != false else {
            throw fields.error("user", "must not vary; use %i")
        }
        guard target.logins.isEmpty || target.logins.count >= count else {
            throw fields.error(
                "credentials", "has \(target.logins.count) users, but count is \(count)")
        }
        target.keepAlive =
            try fields.duration("keepAlive").map { UInt16(clamping: $0.components.seconds) }
            ?? target.keepAlive
        (target.expandsSecrets, target.connectTimeout) = (true, .seconds(30))
        return target
    }

    private func readTLS(_ own: inout ConnectionArguments) throws {
        guard
            let tls = try fields.fields(
                "tls", ["authorities", "certificate", "key", "serverName", "group", "insecure"])
        else { return }
        guard own.usesTLS else { throw fields.error("tls", "needs the transport tls or wss") }
        own.authorities = try tls.path("authorities") ?? own.authorities
        own.certificate = try tls.path("certificate") ?? own.certificate
        own.key = try tls.path("key") ?? own.key ?? own.certificate
        own.serverName = try tls.text("serverName") ?? own.serverName
        own.tlsGroup = try tls.text("group") ?? own.tlsGroup
        own.insecure = try tls.flag("insecure") ?? own.insecure
    }

    private func topic(_ message: ScenarioFields) throws -> TextPattern {
        guard let text = try message.text("topic"), !text.isEmpty,
            !text.contains(where: "+#".contains)
        else {
            throw message.error("topic", "is required, and has no wildcards")
        }
        return TextPattern(text)
    }

    private func status(_ name: String) throws -> StatusMessage? {
        guard let own = try fields.fields(name, ["topic", "payload", "qos", "retain"]) else {
            return nil
        }
        var message = StatusMessage(
            topic: try topic(own),
            payload: TextPattern(try own.text("payload") ?? "", hasTime: true))
        (message.qos, message.retain) = (try own.qos(), try own.flag("retain") ?? false)
        return message
    }

    private func subscription(_ value: OptionValue) throws -> SubscribePlan {
        let own: ScenarioFields? =
            if case .map = value { try ScenarioFields(value, ["topic", "qos"]) } else { nil }
        let text = try own.map { try $0.text("topic") ?? "" } ?? ScenarioFields.text(value)
        let plan = SubscribePlan(filter: TextPattern(text), qos: try own?.qos() ?? .atLeastOnce)
        let levels = text.split(separator: "/", omittingEmptySubsequences: false)
        guard (1...16_384).contains(text.utf8.count), !levels.dropLast().contains("#"),
            levels.allSatisfy({ $0.count == 1 || !$0.contains(where: "+#".contains) })
        else { throw OptionError(value.mark, "expected a topic filter, such as devices/+/data") }
        guard plan.filter.isFixed, !plan.isShared || !text.contains("%") else {
            throw OptionError(
                value.mark, "a filter cannot have %s or %rand, and a shared one has no placeholders"
            )
        }
        return plan
    }

    private func publishing(_ own: ScenarioFields, streams: Int) throws -> PublishPlan {
        guard own["size"] == nil || own["payload"] == nil else {
            throw own.error("size", "excludes payload")
        }
        var plan = PublishPlan(topic: try topic(own), qos: try own.qos(), streams: streams)
        plan.retain = try own.flag("retain") ?? false
        plan.payloadBytes = try own.size("size") ?? plan.payloadBytes
        plan.payload = try own.value("payload", "text", PayloadTemplate.init)
        plan.window = try own.whole("window", 1...Self.windowsMax) ?? 20
        return plan
    }
}
