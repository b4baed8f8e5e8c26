import Policy

/// One `connection` section of a mosquitto.conf. Translating takes the options that it carries
/// over, and every option that is left gets a note.
struct MosquittoConnection {
    /// Topic lines with the same prefixes. Never empty.
    private typealias Group = [MosquittoTopic]

    private static let topicsMax = 1_024
    private static let aliases = [
        "addresses": "address", "clientid": "remote_clientid", "username": "remote_username",
        "password": "remote_password",
    ]
    /// What Apus does instead, by the start of an option's name.
    private static let replacements: KeyValuePairs<[String], String> = [
        ["cleansession", "local_cleansession"]: "both sides always keep their queues",
        ["notification"]: "see the bridge's state with: apus ctl sinks list",
        ["local_"]: "a bridge needs no local login; set its tenant instead",
        ["start_type", "idle_timeout", "threshold"]: "the bridge stays connected unless paused",
        ["restart_timeout"]: "retries back off from 250 ms to 30 s",
        ["round_robin"]: "use a host name with several addresses",
        ["bridge_insecure"]: "the certificate is always verified; set mqtt.tls.serverName",
        ["bridge_tls_version"]: "the bridge uses TLS 1.2 or 1.3",
        ["bridge_psk", "bridge_identity"]: "the bridge uses TLS with certificates only",
    ]

    let header: TextLine
    private let name: String
    private var options: [String: (value: String, line: TextLine)] = [:]
    private var topics: [MosquittoTopic] = []
    private(set) var notes: [PolicyFileError] = []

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

    mutating func translate() throws(PolicyFileError) -> [MosquittoBridges.Definition] {
        guard !topics.isEmpty else { throw header.error("has no topic", "add: topic PATTERN out") }
        let remote = try takeRemote()
        let limits: [JSONText.Member] = [
            ("retain", try takeFlag("bridge_outgoing_retain") == false ? "false" : nil),
            (
                "maximumPacketSize",
                take("bridge_max_packet_size").flatMap { $0 == "0" ? nil : $0.quotedForJSON }
            ),
        ]
        let clientID = take("remote_clientid")
        let pairs = pairs()
        if options["bridge_insecure"]?.value == "false" { options["bridge_insecure"] = nil }
        if pairs.count > 1 {
            try checkOverlaps(pairs)
            notes.append(
                header.error(
                    "has several prefixes in one direction, and becomes \(pairs.count) connections",
                    "the further names and client IDs end in -2, -3 and so on"))
        }
        for (option, entry) in options {
            let known = Self.replacements.first { $0.key.contains(where: option.hasPrefix) }
            notes.append(
                entry.line.error(
                    "\(option) is not carried over", known?.value ?? "a bridge has no such option"))
        }
        return try pairs.enumerated().map { index, pair throws(PolicyFileError) in
            let suffix = index == 0 ? "" : "-\(index + 1)"
            let id: JSONText.Member = ("clientID", clientID.map { ($0 + suffix).quotedForJSON })
            return try definition(
                name + suffix, out: pair.out, in: pair.in,
                mqtt: remote + [id] + (pair.out == nil ? [] : limits))
        }
    }

    /// Groups with equal prefixes share a connection, because only that keeps `both` from looping.
    private func pairs() -> [(out: Group?, in: Group?)] {
        var inbound = Self.groups(topics.filter(\.comesIn))
        var pairs: [(out: Group?, in: Group?)] = Self.groups(topics.filter(\.goesOut)).map { out in
            (
                out,
                inbound.firstIndex { $0[0].hasPrefixes(of: out[0]) }.map { inbound.remove(at: $0) }
            )
        }
        for index in pairs.indices where pairs[index].in == nil && !inbound.isEmpty {
            pairs[index].in = inbound.removeFirst()
        }
        return pairs + inbound.map { (nil, $0) }
    }

    /// One connection neither repeats a message nor gets it back, but several do.
    private mutating func checkOverlaps(_ pairs: [(out: Group?, in: Group?)])
        throws(PolicyFileError)
    {
        let remedy = "change the patterns or prefixes so that the lines do not overlap"
        for (index, pair) in pairs.enumerated() {
            let others = pairs[..<index] + pairs[(index + 1)...]
            let (sent, received) = (others.flatMap { $0.out ?? [] }, others.flatMap { $0.in ?? [] })
            for topic in pair.in ?? [] {
                let returns = sent.contains(where: topic.overlapsRemotely)
                let leaves = sent.contains(where: topic.overlapsLocally)
                guard !returns || !leaves else {
                    throw topic.line.error("would loop with a line that has other prefixes", remedy)
                }
                guard returns || leaves || received.contains(where: topic.overlapsRemotely) else {
                    continue
                }
                notes.append(topic.line.error("makes some messages cross twice", remedy))
            }
            for topic in pair.out ?? [] where sent.contains(where: topic.overlapsLocally) {
                notes.append(topic.line.error("sends messages that another line sends too", remedy))
            }
        }
    }

    private static func groups(_ topics: [MosquittoTopic]) -> [Group] {
        topics.reduce(into: []) { groups, topic in
            if let index = groups.firstIndex(where: { $0[0].hasPrefixes(of: topic) }) {
                groups[index].append(topic)
            } else {
                groups.append([topic])
            }
        }
    }

    private func definition(
        _ name: String, out: Group?, in inbound: Group?, mqtt: [JSONText.Member]
    ) throws(PolicyFileError) -> MosquittoBridges.Definition {
        let remoteTopics: JSONText.Member = (
            "topics", inbound.map { JSONText.array($0.map(\.remoteFilter.quotedForJSON)) }
        )
        var members = [remoteTopics]
        var mqtt = mqtt + ((out ?? inbound)?[0].prefixes ?? [])
        if let out {
            // mosquitto sends the retained messages when a bridge first connects.
            members = [
                ("topics", JSONText.array(out.map(\.localFilter.quotedForJSON))),
                ("retained", "true"),
            ]
            mqtt.append(
                ("inbound", inbound.map { JSONText.object([remoteTopics] + $0[0].prefixes) }))
        }
        let json = Array(JSONText.object(members + [("mqtt", JSONText.object(mqtt))]).utf8)
        do throws(DefinitionError) {
            return out == nil
                ? (true, name, try SourceDefinition(name: name, json: json).json)
                : (false, name, try SinkDefinition(name: name, json: json).json)
        } catch {
            let remedy =
                error.remedy == MQTTDestination.overlapRemedy
                ? "set try_private true or bridge_protocol_version mqttv50" : error.remedy
            throw header.error("cannot be imported: \(error.field) \(error.problem)", remedy)
        }
    }

    private mutating func takeRemote() throws(PolicyFileError) -> [JSONText.Member] {
        let passwordFile = name + ".password"
        let password = take(
            "remote_password", note: "is not copied",
            "write it to the file \(passwordFile) in sinks.secretsDirectory on every node")
        return [
            ("address", try takeAddress().quotedForJSON),
            ("version", try takeVersion()?.quotedForJSON),
            ("user", take("remote_username")?.quotedForJSON),
            ("passwordFile", password == nil ? nil : passwordFile.quotedForJSON),
            ("keepAlive", take("keepalive_interval").map { ($0 + "s").quotedForJSON }),
            ("bridgeFlag", try takeFlag("try_private")?.description), ("tls", try takeTLS()),
        ]
    }

    private mutating func takeAddress() throws(PolicyFileError) -> String {
        guard let (value, line) = options.removeValue(forKey: "address") else {
            throw header.error("has no address", "add: address HOST:PORT")
        }
        var (first, others) = Self.split(value)
        if !others.isEmpty, !others.hasPrefix("#") {
            notes.append(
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

    private mutating func takeVersion() throws(PolicyFileError) -> String? {
        guard let (value, line) = options.removeValue(forKey: "bridge_protocol_version") else {
            return nil
        }
        switch Self.split(value).name {
        case "mqttv50": return "5"
        case "mqttv311": break
        case "mqttv31": notes.append(line.error("MQTT 3.1 is not carried over", "it becomes 3.1.1"))
        default: throw line.error("has an unknown version", "write mqttv311 or mqttv50")
        }
        return "3.1.1"
    }

    /// A bridge that was encrypted stays encrypted, even if its kind of TLS is not supported.
    private mutating func takeTLS() throws(PolicyFileError) -> String? {
        let folder = take(
            "bridge_capath", note: "is not carried over",
            "the system's CAs are trusted, unless mqtt.tls.authoritiesFile is set")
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

    private mutating func takeFile(_ option: String, as file: String) -> String? {
        let remedy = "copy the file to \(file) in sinks.secretsDirectory on every node"
        return take(option, note: "is not copied", remedy) == nil ? nil : file.quotedForJSON
    }

    private mutating func takeFlag(_ option: String) throws(PolicyFileError) -> Bool? {
        guard let (value, line) = options.removeValue(forKey: option) else { return nil }
        let word = Self.split(value).name
        guard let flag = Units.flag(word) ?? ["0": false, "1": true][word] else {
            throw line.error("has an invalid value", "write true or false")
        }
        return flag
    }

    private mutating func take(_ option: String) -> String? {
        options.removeValue(forKey: option)?.value
    }

    private mutating func take(_ option: String, note: String, _ remedy: String) -> String? {
        if let line = options[option]?.line {
            notes.append(line.error("\(option) \(note)", remedy))
        }
        return take(option)
    }

    /// A valid name that leaves room for a suffix.
    private static func plain(_ name: String) -> String {
        let kept = name.map { String($0).isWord(orHas: "._-") ? $0 : "-" }
        return String(kept.drop { $0 == "-" || $0 == "." }.prefix(58))
    }
}
