import Backups
import Base
import Policy
import Queues
import Sinks

/// Reads a whole mosquitto installation, and holds what Apus needs in its place. It writes nothing.
package struct MosquittoMigration {
    /// Which mosquitto.db to read.
    package enum Database {
        case configured, skipped
        case file(String)
    }

    /// The file with the key of the HTTP API.
    package static let keyFile = "admin.key"
    /// The usual port of the API. The next one is taken if a listener has it.
    private static let httpPort: UInt16 = 8091

    private let files: MosquittoFiles
    private let configuration: MosquittoConfiguration
    package private(set) var output: MigratedFiles
    package private(set) var data: ImportedData
    /// The stored messages and subscriptions that mosquitto would have served, and Apus will not.
    package private(set) var losses: [String] = []
    /// Set if the result must not be used, because it needs the version of mosquitto.
    package private(set) var versionError: PolicyFileError?
    /// What was carried over.
    package private(set) var counts: KeyValuePairs<String, Int> = [:]

    /// `hasIPv6Loopback` says whether this host has `::1`. Otherwise a node could not bind it.
    package init(
        _ files: MosquittoFiles, database choice: Database, version: MosquittoVersion?,
        hasIPv6Loopback: Bool = false, to directory: String, now: WallTime
    ) throws {
        self.files = files
        configuration = try MosquittoConfiguration(files)
        output = MigratedFiles(directory: MosquittoFiles.absolute(directory))
        data = ImportedData(at: now)
        output.set("dataDirectory", file: "data")
        let broker = configuration.broker
        let access = try MosquittoAccess(
            configuration, files, version: version, hasIPv6Loopback: hasIPv6Loopback, to: &output)
        versionError = access.versionError
        addAPI(besides: access.listeners)
        let database = try read(choice)
        let limits = try MosquittoLimits(broker, access.listeners, database, to: &output)
        var imported = MosquittoImport(database, MosquittoRights(access), now: now)
        let bridges = try addBridges(database, limits, to: &imported)
        let clients = database.clients.filter { !bridges.contains($0.id) }
        for client in clients {
            imported.addSession(of: client, owner: access.owner(of: client, in: database), limits)
        }
        let bindsClientIDs = bindClientIDs(of: clients, access)
        let checksSource = try broker["check_retain_source"]?.flag() ?? true
        imported.addRetained(checksSource: checksSource, bridges: bridges)
        noteOmissions(access.listeners)
        try MosquittoDefaults.write(
            for: access.listeners, bindsClientIDs: bindsClientIDs, to: &output)
        for note in imported.notes.lines { output.note(note) }
        losses += imported.losses.lines
        data = imported.data
        counts = [
            "listeners": access.listeners.count, "users": access.userCount,
            "rules": access.rules?.rules.count ?? 0, "bridges": data.connectors.count,
            "retained messages": imported.contents.retainedMessages,
            "sessions": imported.contents.sessions,
            "subscriptions": imported.contents.subscriptions,
            "queued messages": imported.contents.queuedMessages,
            "messages for bridges": imported.bridgedMessages,
        ]
    }

    /// mosquitto 2.0 saves an anonymous session under the user of the session before it, so the
    /// owners of sessions are reliable only if all clients have logged in. Returns whether a client
    /// ID that any user could take over now belongs to one.
    private mutating func bindClientIDs(
        of clients: [MosquittoDatabase.Client], _ access: MosquittoAccess
    ) -> Bool {
        guard
            access.listeners.contains(where: \.allowsAnonymous)
                || clients.contains(where: \.user.isEmpty)
        else { return !access.protectsClientIDs }
        if !access.protectsClientIDs {
            output.set("tenantDefaults.ClientIdBoundToPrincipal", false)
        } else if !clients.isEmpty, !access.listeners.allSatisfy(\.usesNameAsID) {
            output.shutOut.add(
                "sessions stay bound to their users, because of use_username_as_clientid, and the "
                    + "database may name the wrong user; if a client gets 'identifier rejected', "
                    + "set ClientIdBoundToPrincipal to false until it has reconnected")
        }
        return false
    }

    /// Without a key, every user of the host could read and publish everything.
    private mutating func addAPI(besides listeners: [MosquittoListener]) {
        var port = Self.httpPort
        while listeners.contains(where: { $0.address?.description.hasSuffix(":\(port)") == true }) {
            port += 1
        }
        output.set("listeners.http", "127.0.0.1:\(port)")
        let key = APIKeyTable.newKey { SecureRandom.bytes($0) }
        let line = APIKeyTable.line(name: "admin", key: key) ?? ""
        output.add(Self.keyFile, Array((key + "\n").utf8))
        output.add("apikeys", Array((line + "\n").utf8), option: "admin.apiKeyFile")
    }

    private mutating func read(_ choice: Database) throws -> MosquittoDatabase {
        let broker = configuration.broker
        let isPersistent = try broker["persistence"]?.flag()
        let pidFile = broker["pid_file"]
        let folder = broker["persistence_location"].map { $0.value + "/" } ?? ""
        var path = files.locate(folder + (broker["persistence_file"]?.value ?? "mosquitto.db"))
        switch choice {
        case .skipped: return MosquittoDatabase()
        case .file(let given): path = given
        case .configured:
            if isPersistent == true { break }
            output.note(
                "\(files.configuration): persistence is off, so there are no sessions or messages "
                    + "to read; 'apus ctl retained copy' copies from a running broker")
            output.note("sessions and retained messages now outlast a restart")
            return MosquittoDatabase()
        }
        guard FileBytes.exists(path) else {
            throw PolicyFileError(
                path: path, problem: "is missing or cannot be reached",
                remedy: "stop mosquitto, which saves it, or give --database or --no-database")
        }
        let database = try MosquittoDatabase(
            FileBytes.read(path, limit: MosquittoDatabase.bytesMax), path: path, now: data.time)
        if database.lacksEnd {
            losses.append(
                "\(path): seems incomplete, because it has retained messages without their topics; "
                    + "copy it again, or start and stop mosquitto without clients")
        }
        let unsaved =
            "\(path): mosquitto is running or has crashed, so its latest messages are missing; "
            + "unless this is a trial, stop it and migrate again"
        let pidPath = pidFile.map { files.locate($0.value) }
        if let pidPath, Self.namesMosquitto(pidPath) {
            losses.append(unsaved)
        } else if !database.wasSavedAtShutdown {
            // After a crash there is no better database, so this alone does not stop the command.
            output.cautions.add(unsaved)
        } else if let pidPath, FileBytes.exists(pidPath) {
            output.cautions.add(
                "\(pidPath): names no mosquitto that this command can see; if it runs in a "
                    + "container or on another host, stop it and migrate again")
        }
        return database
    }

    /// A pid file may outlast its process, and another program may have the number by now.
    private static func namesMosquitto(_ pidPath: String) -> Bool {
        func text(_ path: String) -> String {
            String(decoding: (try? FileBytes.read(path)) ?? [], as: UTF8.self)
        }
        guard let pid = UInt32(text(pidPath).prefix(while: \.isNumber)) else { return false }
        let fields = text("/proc/\(pid)/stat").split(separator: " ")
        // The state Z is that of a process that has ended.
        return fields.count > 2 && fields[1] == "(mosquitto)" && fields[2] != "Z"
    }

    /// Returns the client IDs of the bridges' local sessions.
    private mutating func addBridges(
        _ database: MosquittoDatabase, _ limits: MosquittoLimits, to imported: inout MosquittoImport
    ) throws -> Set<[UInt8]> {
        guard !configuration.bridges.isEmpty else { return [] }
        let ids = configuration.bridges.map { clientIDs(of: $0, database) }
        var broker = MosquittoBridges.BrokerOptions()
        broker.dropsWhenFull = limits.bridgesDropWhenFull
        broker.queuesQoS0 = try configuration.broker["queue_qos0_messages"]?.flag() ?? false
        // Apus upgrades no QoS, so the option is looked up in a way that leaves it to be reported.
        let upgrade = configuration.broker.options.last { $0.name == "upgrade_outgoing_qos" }
        broker.upgradesQoS = try upgrade?.flag() ?? false
        let bridges = try MosquittoBridges(
            sections: zip(configuration.bridges, ids).map { ($0.options.map(\.line), $1.remote) },
            broker: broker)
        for var remark in bridges.remarks {
            if bridges.obstacles.contains(remark) {
                remark.problem += ", so the bridge may fail to connect"
                output.shutOut.add(remark)
            } else {
                output.note(remark)
            }
        }
        output.set("sinks.secretsDirectory", file: "secrets")
        for secret in bridges.secrets {
            let option = try MosquittoOption(secret.line)
            let bytes = secret.isPath ? try files.read(option).bytes : Array(option.value.utf8)
            output.add("secrets/" + secret.file, bytes)
        }
        for (bridge, id) in zip(bridges.definitions, ids) {
            let definition = try ConnectorDefinition(
                bridge.isSource ? .source : .sink, name: bridge.name, json: bridge.json)
            imported.addBridge(
                definition, number: SecureRandom.uint64() >> 16,
                database.clients.first { $0.id == id.local })
        }
        return Set(ids.compactMap(\.local))
    }

    /// By default, the remote ID is `HOST.NAME`, and the local one is `local.` and the remote one.
    /// The host is taken from the database, which may come from another.
    private mutating func clientIDs(of bridge: MosquittoSection, _ database: MosquittoDatabase)
        -> (local: [UInt8]?, remote: String?)
    {
        var remote = (bridge["remote_clientid"] ?? bridge["clientid"])?.value
        if remote == nil, let header = bridge["connection"] {
            let prefix = "local.".utf8
            let suffix = ".\(header.words.first ?? "")".utf8
            func matches(_ id: [UInt8]) -> Bool {
                id.starts(with: prefix) && id.suffix(suffix.count).elementsEqual(suffix)
            }
            var found = Set(database.clients.map(\.id).filter(matches))
            if found.isEmpty { found = Set(database.messages.map(\.clientID).filter(matches)) }
            if found.count == 1, let id = found.first {
                remote = String(decoding: id.dropFirst(prefix.count), as: UTF8.self)
            } else {
                output.note(
                    header.line.error(
                        "the bridge gets a new client ID, and so a new session",
                        "to keep the old one, add: remote_clientid HOSTNAME.\(header.value)"))
            }
        }
        let local = bridge["local_clientid"]?.value ?? remote.map { "local." + $0 }
        return (local.map { Array($0.utf8) }, remote)
    }

    private mutating func noteOmissions(_ listeners: [MosquittoListener]) {
        for section in [configuration.broker] + configuration.loadedPlugins
            + listeners.map(\.section)
        {
            section.reportOmissions(to: &output)
        }
        guard configuration.listeners.first !== configuration.defaultListener else { return }
        for option in configuration.defaultListener.options {
            output.note(option.omission("it comes before the first listener of its file"))
        }
    }
}
