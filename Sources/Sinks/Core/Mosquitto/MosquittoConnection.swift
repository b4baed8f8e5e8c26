import Policy

/// One `connection` section of a mosquitto.conf. Translating takes the options that it carries
/// over, and every option that is left gets a note.
struct MosquittoConnection {
    private static let topicsMax = DefinitionReader.itemsMax
    /// mosquitto drops at once. This age lets a message survive one quick reconnect.
    private static let outageMaxAge = "2s"
    private static let aliases = [
        "addresses": "address", "clientid": "remote_clientid", "username": "remote_username",
        "password": "remote_password",
    ]
    /// What Apus does instead, by the start of an option's name.
    private static let replacements: KeyValuePairs<[String], String> = [
        ["local_"]: "a bridge needs no local login; set its tenant instead",
        ["start_type", "idle_timeout", "threshold"]: "the bridge stays connected unless paused",
        ["round_robin"]: "use a host name with several addresses",
        ["bridge_insecure"]: "the certificate is always verified; set mqtt.tls.serverName",
        ["bridge_capath"]: "the system's CAs are trusted, unless mqtt.tls.authoritiesFile is set",
        ["bridge_tls_version"]: "the bridge uses TLS 1.2 or 1.3",
        ["bridge_psk", "bridge_identity"]: "the bridge uses TLS with certificates only",
    ]

    let header: TextLine
    private let name: String
    private var options: [String: (value: String, line: TextLine)] = [:]
    private var topics: [MosquittoTopic] = []
    private(set) var notes: [PolicyFileError] = []
    /// The differences that may keep the bridge from connecting. They are not among the `notes`.
    private(set) var obstacles: [PolicyFileError] = []
    private(set) var secrets: [MosquittoBridges.Secret] = []
    var defaultClientID: String?
    var broker = MosquittoBridges.BrokerOptions()

    init(_ header: TextLine) throws(PolicyFileError) {
        self.header = header
        let given = Self.split(header.text).value
        name = Self.plain(given)
        guard !name.isEmpty else {
            throw header.error("has no ASCII name", "write: connection NAME")
        }
        if name != given {
            notes.append(header.error("the name is not valid", "it becomes \(name)"))
        }
    }

    static func split(_ text: String) -> (name: String, value: String) {
        let name = text.unicodeScalars.prefix { !$0.isSpace }
        return (String(name), String(text.unicodeScalars[name.endIndex...]).trimmed)
    }

    mutating func read(_ line: TextLine) throws(PolicyFileError) {
        let (option, value) = Self.split(line.text)
        guard option.isWord(orHas: "_"), !value.isEmpty else {
            throw line.error("is not an option with a value", "write: NAME VALUE")
        }
        guard option == "topic" else {
            return options[Self.aliases[option] ?? option] = (value, line)
        }
        guard topics.count < Self.topicsMax else {
            throw line.error("exceeds the limit of \(Self.topicsMax) topics", "use wildcards")
        }
        topics.append(try MosquittoTopic(value, line: line))
        if topics.last?.qos == "2" {
            notes.append(line.error("QoS 2 is not carried over", "the bridge uses QoS 1"))
        }
    }

    mutating func translate() throws(PolicyFileError) -> MosquittoBridges.Definition {
        guard !topics.isEmpty else { throw header.error("has no topic", "add: topic PATTERN out") }
        let isClean = try takeFlag("cleansession") ?? false
        let remote = try takeRemote() + takeSession(isClean: isClean)
        let outage = outageFields(isClean: try takeFlag("local_cleansession") ?? isClean)
        let limits: [JSONText.Member] = [
            ("retain", try takeFlag("bridge_outgoing_retain") == false ? "false" : nil),
            (
                "maximumPacketSize",
                takeWord("bridge_max_packet_size").flatMap { $0 == "0" ? nil : $0.quotedForJSON }
            ),
        ]
        reportOmissions(usesTLS: remote.contains { $0.0 == "tls" && $0.json != nil })
        return try definition(
            remote, sending: limits + [("resendRetained", "true")], outage: outage)
    }

    private mutating func reportOmissions(usesTLS: Bool) {
        for (option, entry) in options {
            let word = Self.split(entry.value).name
            if Self.changesNothing(option, word) { continue }
            let known = Self.replacements.first { $0.key.contains(where: option.hasPrefix) }
            let omission = entry.line.error(
                "\(option) is not carried over", known?.value ?? "a bridge has no such option")
            if usesTLS, Self.decidesHandshake(option, word) {
                obstacles.append(omission)
            } else {
                notes.append(omission)
            }
        }
    }

    /// Whether the option asks for what every sink does: to stay connected, and to verify names.
    private static func changesNothing(_ option: String, _ word: String) -> Bool {
        switch option {
        case "restart_timeout": true
        case "start_type": word == "automatic"
        case "bridge_insecure": ["false", "0"].contains(word)
        default: false
        }
    }

    /// Whether the TLS handshake may fail without the option.
    private static func decidesHandshake(_ option: String, _ word: String) -> Bool {
        switch option {
        case "bridge_insecure", "bridge_psk": true
        case "bridge_tls_version": ["tlsv1", "tlsv1.1"].contains(word)
        case "bridge_capath": word.split(separator: "/") != ["etc", "ssl", "certs"]
        default: false
        }
    }

    /// While the remote broker is away, mosquitto queues nothing for a clean local session, and
    /// nothing with QoS 0.
    private mutating func outageFields(isClean: Bool) -> [JSONText.Member] {
        let age: JSONText.Member = ("outageMaxAge", Self.outageMaxAge.quotedForJSON)
        let levels = Set(topics.filter(\.goesOut).map(\.qos))
        if levels.isEmpty || !isClean && broker.queuesQoS0 { return [] }
        if isClean || levels == ["0"] { return [age] }
        if !broker.upgradesQoS { return [age, ("outageQoS0Only", "true")] }
        guard levels.contains("0") else { return [] }
        notes.append(
            header.error(
                "messages of the topics with QoS 0 are now kept during an outage, and sent late",
                "to drop them, give those topics a bridge of their own"))
        return []
    }

    private mutating func takeSession(isClean: Bool) throws(PolicyFileError) -> [JSONText.Member] {
        let given = take("notification_topic") ?? StateTopic.standard
        let state = try takeFlag("notifications") == false ? nil : given.quotedForJSON
        let isLocal = try takeFlag("notifications_local_only") == true
        return [
            ("clientID", (take("remote_clientid") ?? defaultClientID)?.quotedForJSON),
            ("cleanSession", "\(isClean)"),
            ("stateTopic", state), ("remoteStateTopic", isLocal ? nil : state),
        ]
    }

    private func definition(
        _ remote: [JSONText.Member], sending: [JSONText.Member], outage: [JSONText.Member]
    ) throws(PolicyFileError) -> MosquittoBridges.Definition {
        let isSource = !topics.contains(where: \.goesOut)
        // mosquitto renames a topic by the first matching line that has a prefix.
        let ordered = topics.filter { !$0.prefixes.isEmpty } + topics.filter(\.prefixes.isEmpty)
        let filters =
            isSource ? topics.map(\.remoteFilter) : topics.filter(\.goesOut).map(\.localFilter)
        let mappings: JSONText.Member = ("mappings", JSONText.array(ordered.map(\.mapping)))
        let members: [JSONText.Member] = [
            ("topics", JSONText.array(filters.map(\.quotedForJSON))),
            ("retained", isSource ? nil : "true"),
            ("whenFull", broker.dropsWhenFull && !isSource ? "dropOldest".quotedForJSON : nil),
            ("mqtt", JSONText.object(remote + (isSource ? [] : sending) + [mappings])),
        ]
        let json = Array(JSONText.object(members + outage).utf8)
        do throws(DefinitionError) {
            return isSource
                ? (true, name, try SourceDefinition(name: name, json: json).json)
                : (false, name, try SinkDefinition(name: name, json: json).json)
        } catch {
            throw header.error("cannot be imported: \(error.field) \(error.problem)", error.remedy)
        }
    }

    private mutating func takeRemote() throws(PolicyFileError) -> [JSONText.Member] {
        [
            ("address", try takeAddress().quotedForJSON),
            ("version", try takeVersion().quotedForJSON),
            ("user", take("remote_username")?.quotedForJSON),
            ("passwordFile", takeFile("remote_password", as: name + ".password", isPath: false)),
            ("keepAlive", takeWord("keepalive_interval").map { ($0 + "s").quotedForJSON }),
            ("bridgeFlag", try takeFlag("try_private")?.description), ("tls", try takeTLS()),
        ]
    }

    private mutating func takeAddress() throws(PolicyFileError) -> String {
        guard let (value, line) = options.removeValue(forKey: "address") else {
            throw header.error("has no address", "add: address HOST:PORT")
        }
        var (first, others) = Self.split(value)
        if !others.isEmpty, !others.hasPrefix("#") {
            obstacles.append(
                line.error(
                    "only the first address is carried over",
                    "use a host name with several addresses"))
        }
        // mosquitto writes IPv6 addresses without brackets, and always with a port.
        if let colon = first.lastIndex(of: ":"), first[..<colon].contains(":"), first.first != "[" {
            first = "[\(first[..<colon])]\(first[colon...])"
        }
        do {
            return try RemoteAddress(first, defaultPort: 1883).description
        } catch {
            throw line.error(error.problem, error.remedy)
        }
    }

    private mutating func takeVersion() throws(PolicyFileError) -> String {
        guard let (value, line) = options.removeValue(forKey: "bridge_protocol_version") else {
            return "3.1.1"
        }
        switch Self.split(value).name {
        case "mqttv50": return "5"
        case "mqttv311": break
        case "mqttv31":
            obstacles.append(line.error("MQTT 3.1 is not carried over", "it becomes 3.1.1"))
        default: throw line.error("has an unknown version", "write mqttv311 or mqttv50")
        }
        return "3.1.1"
    }

    /// A bridge that was encrypted stays encrypted, even if its kind of TLS is not supported.
    private mutating func takeTLS() throws(PolicyFileError) -> String? {
        let folder = options["bridge_capath"]
        let usesSystem = try takeFlag("bridge_tls_use_os_certs") == true
        let members: [JSONText.Member] = [
            ("authoritiesFile", takeFile("bridge_cafile", as: name + "-ca.pem")),
            ("certificateFile", takeFile("bridge_certfile", as: name + ".pem")),
            ("keyFile", takeFile("bridge_keyfile", as: name + ".key")),
            ("alpn", take("bridge_alpn")?.quotedForJSON),
        ]
        if members.contains(where: { $0.json != nil }) { return JSONText.object(members) }
        return folder != nil || usesSystem || options["bridge_psk"] != nil ? "true" : nil
    }

    private mutating func takeFile(_ option: String, as file: String, isPath: Bool = true)
        -> String?
    {
        guard let line = options.removeValue(forKey: option)?.line else { return nil }
        secrets.append((file, line, isPath))
        return file.quotedForJSON
    }

    private mutating func takeFlag(_ option: String) throws(PolicyFileError) -> Bool? {
        guard let (value, line) = options.removeValue(forKey: option) else { return nil }
        let word = Self.split(value).name
        guard let flag = Units.flag(word) ?? ["0": false, "1": true][word] else {
            throw line.error("has an invalid value", "write true or false")
        }
        return flag
    }

    /// mosquitto ignores what follows a number, such as a comment.
    private mutating func takeWord(_ option: String) -> String? {
        take(option).map { Self.split($0).name }
    }

    private mutating func take(_ option: String) -> String? {
        options.removeValue(forKey: option)?.value
    }

    /// A valid name that leaves room for a suffix.
    private static func plain(_ name: String) -> String {
        let kept = name.map { String($0).isWord(orHas: "._-") ? $0 : "-" }
        return String(kept.drop { $0 == "-" || $0 == "." }.prefix(58))
    }
}
