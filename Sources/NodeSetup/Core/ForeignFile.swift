import Policy

/// A file of another broker, which an operator may mistake for one that Apus reads.
package enum ForeignFile: Sendable {
    case mosquittoConfiguration, mosquittoDatabase, mosquittoSecurity
    case emqxConfiguration, emqxRules, bifroMQConfiguration, hiveMQConfiguration
    case verneMQConfiguration, archive

    /// How much of a file is examined. mosquitto's sample begins with 40 KB of comments.
    private static let examinedBytesMax = 64 << 10
    private static let mosquittoOptions: Set<Substring> = [
        "pid_file", "persistence", "persistence_location", "include_dir", "listener", "port",
        "allow_anonymous", "password_file", "acl_file", "per_listener_settings", "plugin",
    ]
    private static let bifroMQSections = [
        "mqttServiceConfig:", "mqttServerConfig:", "clusterConfig:", "authProviderFQN:",
    ]

    /// Recognizes a file by something that no file of Apus has.
    package init?(_ bytes: [UInt8]) {
        if bytes.starts(with: [0, 0xB5, 0] + "mosquitto db".utf8) {
            self = .mosquittoDatabase
        } else if bytes.starts(with: [0x1F, 0x8B]) {
            self = .archive
        } else {
            let lines = TextFile.rawLines(
                TextFile.utf8(Array(bytes.prefix(Self.examinedBytesMax)))
            )
            .map { String(decoding: $0.content, as: UTF8.self) }
            guard let kind = lines.lazy.compactMap(Self.kind).first else { return nil }
            self = kind
        }
    }

    private static func kind(of line: String) -> ForeignFile? {
        let words = line.split(whereSeparator: \.isWhitespace)
        let dense = words.joined()
        func begins(_ starts: String...) -> Bool { starts.contains(where: dense.hasPrefix) }
        if words.count > 1, mosquittoOptions.contains(words[0]),
            UInt16(words[1]) != nil || words[1].hasPrefix("/")
                || ["true", "false"].contains(words[1])
        {
            return .mosquittoConfiguration
        }
        if begins(
            "\"defaultACLAccess\":", "{\"defaultACLAccess\":", "\"rolename\":",
            "{\"clients\":[{\"username\"")
        {
            return .mosquittoSecurity
        }
        if begins("{allow,", "{deny,") { return .emqxRules }
        if begins("node{", "node.cookie=", "dashboard{", "listeners.tcp.default{") {
            return .emqxConfiguration
        }
        if begins("<hivemq") { return .hiveMQConfiguration }
        if begins("distributed_cookie=", "plugins.vmq_") { return .verneMQConfiguration }
        // With indentation, it could be the name of a tenant.
        return bifroMQSections.contains(where: line.hasPrefix) ? .bifroMQConfiguration : nil
    }

    /// Throws an error that names the product and the remedy, if the file is recognized.
    package static func refuse(_ bytes: [UInt8], path: String, except: ForeignFile? = nil)
        throws(PolicyFileError)
    {
        guard let kind = ForeignFile(bytes), kind != except else { return }
        throw PolicyFileError(path: path, problem: "is " + kind.name, remedy: kind.remedy)
    }

    private var name: String {
        switch self {
        case .mosquittoConfiguration: "a configuration of mosquitto"
        case .mosquittoDatabase: "a database of mosquitto"
        case .mosquittoSecurity: "a dynamic security file of mosquitto"
        case .emqxConfiguration: "a configuration of EMQX"
        case .emqxRules: "an acl.conf of EMQX"
        case .bifroMQConfiguration: "a configuration of BifroMQ"
        case .hiveMQConfiguration: "a configuration of HiveMQ"
        case .verneMQConfiguration: "a configuration of VerneMQ"
        case .archive: "a gzip archive, such as EMQX's data export"
        }
    }

    private var remedy: String {
        switch self {
        case .mosquittoConfiguration, .mosquittoDatabase, .mosquittoSecurity:
            "run 'apus migrate mosquitto mosquitto.conf --output DIR' (Docs/Compare/MIGRATING.md)"
        case .emqxRules: "convert it with 'apus migrate emqx FILE' (Docs/Compare/FROM-EMQX.md)"
        case .emqxConfiguration: "translate it as in Docs/Compare/FROM-EMQX.md"
        case .archive: "unpack it, or for EMQX see Docs/Compare/FROM-EMQX.md"
        case .bifroMQConfiguration:
            "convert it with 'apus migrate bifromq FILE' (Docs/Compare/FROM-BIFROMQ.md)"
        case .hiveMQConfiguration, .verneMQConfiguration:
            "Apus cannot convert it; see Docs/Compare/MIGRATING.md"
        }
    }
}
