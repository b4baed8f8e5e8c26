import Policy

/// Translates the `connection` sections of a mosquitto.conf into sinks and sources.
///
/// The caller bounds the file's size. No note or error quotes a password.
package struct MosquittoBridges: Sendable {
    /// A valid definition.
    package typealias Definition = (isSource: Bool, name: String, json: [UInt8])

    /// A file that a definition needs in the secrets folder, and the line with its path or content.
    package typealias Secret = (file: String, line: TextLine, isPath: Bool)

    /// The options outside the `connection` sections that decide what a bridge queues.
    package struct BrokerOptions: Sendable {
        /// `queue_qos0_messages`.
        package var queuesQoS0 = false
        /// `upgrade_outgoing_qos`, which gives each message the QoS of its bridged topic.
        package var upgradesQoS = false
        /// Whether a full queue drops messages, instead of stopping the local publishers.
        package var dropsWhenFull = false

        package init() {}
    }

    package private(set) var secrets: [Secret] = []
    package private(set) var definitions: [Definition] = []
    /// What was not carried over, and what the operator still has to do.
    package private(set) var remarks: [PolicyFileError] = []
    /// Those of the `remarks` that may keep a bridge from connecting.
    package private(set) var obstacles: [PolicyFileError] = []
    package var notes: [String] { remarks.map(\.description) }

    /// Whether a file is a mosquitto.conf, and not YAML or JSON.
    package static func recognizes(_ bytes: [UInt8]) -> Bool {
        let lines = TextFile.utf8(bytes).split(whereSeparator: \.isLineBreak).lazy
            .map { String(lossy: $0).trimmed }
        guard let first = lines.first(where: { !$0.isEmpty && !$0.hasPrefix("#") }) else {
            return false
        }
        let (name, value) = MosquittoConnection.split(first)
        return name.isWord(orHas: "_") && !value.isEmpty && !value.hasPrefix(":")
    }

    package init(_ bytes: [UInt8], path: String) throws(PolicyFileError) {
        var connections: [MosquittoConnection] = []
        var remarks: [PolicyFileError] = []
        var broker = BrokerOptions()
        for line in try TextFile.entries(bytes, path: path) {
            switch MosquittoConnection.split(line.text).name {
            case "connection": connections.append(try MosquittoConnection(line))
            case "queue_qos0_messages": broker.queuesQoS0 = Self.isOn(line)
            case "upgrade_outgoing_qos": broker.upgradesQoS = Self.isOn(line)
            case "include_dir":
                remarks.append(line.error("include_dir is not followed", "import its files too"))
            default: if let last = connections.indices.last { try connections[last].read(line) }
            }
        }
        guard !connections.isEmpty else {
            throw PolicyFileError(
                path: path, problem: "has no connection section",
                remedy: "import the file that defines the bridge, which may be in an include_dir")
        }
        remarks += try translate(connections, broker)
        remarks += secrets.map { file, line, isPath in
            let option = isPath ? MosquittoConnection.split(line.text).name : "remote_password"
            return line.error(
                "\(option) is not copied",
                "\(isPath ? "copy the file to" : "write it to the file") \(file) in "
                    + "sinks.secretsDirectory on every node")
        }
        self.remarks = Self.sorted(remarks)
    }

    /// For a caller that provides the `secrets` itself. Each section begins with its `connection`
    /// line, and `clientID` is used if it has no `remote_clientid`.
    package init(sections: [(lines: [TextLine], clientID: String?)], broker: BrokerOptions)
        throws(PolicyFileError)
    {
        var connections: [MosquittoConnection] = []
        for (lines, clientID) in sections {
            var connection = try MosquittoConnection(lines[0])
            connection.defaultClientID = clientID
            for line in lines.dropFirst() { try connection.read(line) }
            connections.append(connection)
        }
        remarks = Self.sorted(try translate(connections, broker))
    }

    private static func isOn(_ line: TextLine) -> Bool {
        let value = MosquittoConnection.split(line.text).value
        return !["false", "0"].contains(MosquittoConnection.split(value).name)
    }

    /// Returns the notes.
    private mutating func translate(_ connections: [MosquittoConnection], _ broker: BrokerOptions)
        throws(PolicyFileError) -> [PolicyFileError]
    {
        var remarks: [PolicyFileError] = []
        var names: Set<String> = []
        for var connection in connections {
            connection.broker = broker
            let definition = try connection.translate()
            guard names.insert(definition.name).inserted else {
                throw connection.header.error(
                    "repeats the name \(definition.name)", "rename it")
            }
            definitions.append(definition)
            remarks += connection.notes + connection.obstacles
            obstacles += connection.obstacles
            for secret in connection.secrets {
                guard !secrets.contains(where: { $0.file == secret.file }) else {
                    throw connection.header.error(
                        "needs the file \(secret.file), as another bridge does", "rename it")
                }
                secrets.append(secret)
            }
        }
        return remarks
    }

    private static func sorted(_ remarks: [PolicyFileError]) -> [PolicyFileError] {
        remarks.sorted { $0.line ?? 0 < $1.line ?? 0 }
    }
}
