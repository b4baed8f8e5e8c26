import APIModel
import ConfigurationFiles
import JSONCoding
import Migration
import NodeSetup
import Policy
import Queues
import Sinks

/// The valid sinks and sources of a file: one in YAML or JSON, those of an export, or the bridges
/// of a mosquitto.conf.
struct DefinitionFile {
    struct Entry {
        let role: StoredConnector.Role
        let name: String
        var json: JSONValue
        var isPaused = false
        var isExported = false

        var text: String { String(decoding: json.encoded, as: UTF8.self) }
    }

    private(set) var entries: [Entry] = []
    private var notes: [String] = []
    private let tenant: String?

    /// `tenant` is given to each definition that names none.
    init(
        _ bytes: [UInt8], path: String, _ role: StoredConnector.Role, name: String?,
        tenant: String? = nil
    )
        throws(CtlError)
    {
        self.tenant = tenant
        try read(bytes, path: path, role, name: name)
    }

    /// The tenant decides which fields are valid, so it is added before the check.
    private func withTenant(_ json: JSONValue, path: String) throws(CtlError) -> JSONValue {
        guard let tenant, json.members != nil else { return json }
        if let named = json["tenant"]?.text, named != tenant {
            throw CtlError(
                .usage, "\(path) names the tenant '\(named.printable)'; change it, or omit --tenant"
            )
        }
        return json.setting("tenant", to: .text(tenant))
    }

    private mutating func read(
        _ bytes: [UInt8], path: String, _ role: StoredConnector.Role, name: String?
    )
        throws(CtlError)
    {
        try CtlError.reading {
            try ForeignFile.refuse(bytes, path: path, except: .mosquittoConfiguration)
        }
        if JSONRecords.recognizes(bytes), let records = try? JSONRecords.read(bytes, path: path),
            records.allSatisfy({ $0.json["definition"] != nil })
        {
            guard name == nil || records.count == 1 else {
                throw CtlError(.usage, "\(path) has \(records.count) definitions; omit the name")
            }
            for record in records { try add(record, role, name: name) }
            return
        }
        if MosquittoBridges.recognizes(bytes) {
            let bridges = try CtlError.reading { try MosquittoBridges(bytes, path: path) }
            notes = bridges.notes.map { "warning: " + $0 }
            for bridge in bridges.definitions {
                let json = try withTenant(
                    CtlError.reading { try JSONReader.decode(bridge.json) }, path: path)
                entries.append(
                    Entry(role: bridge.isSource ? .source : .sink, name: bridge.name, json: json))
            }
            return
        }
        func parse(dropsCommentLines: Bool) throws(CtlError) -> JSONValue {
            try CtlError.reading {
                try (try? JSONReader.decode(bytes))
                    ?? Self.json(
                        ConfigurationFile.parse(
                            bytes, path: path, allowsNestedLists: true,
                            dropsCommentLines: dropsCommentLines))
            }
        }
        let written = try withTenant(parse(dropsCommentLines: false), path: path)
        let bare = (try? withTenant(parse(dropsCommentLines: true), path: path)) ?? written
        let json = Self.withoutCommentsInJSON(written, bare: bare)
        let stem = path.split(separator: "/").last?.split(separator: ".").first.map(String.init)
        guard let name = name ?? json["name"]?.text ?? (path == "-" ? nil : stem) else {
            throw CtlError(.usage, "the definition has no name; add one, or give --name")
        }
        let valid = [json, bare].first {
            (try? ConnectorDefinition(role, name: name, json: $0.encoded)) != nil
        }
        if let valid, valid != written {
            notes.append("note: \(path): lines that begin with # were taken as comments")
        }
        try add(Entry(role: role, name: name, json: valid ?? json), path: path)
    }

    /// Takes from `bare`, which lacks the lines that begin with `#`, each template that is JSON
    /// only without them. A body that names its syntax stays as it is.
    private static func withoutCommentsInJSON(_ written: JSONValue, bare: JSONValue) -> JSONValue {
        guard written != bare, written["syntax"] == nil else { return written }
        if let text = written.text, let rest = bare.text {
            return Template.givesJSON(rest) && !Template.givesJSON(text) ? bare : written
        }
        guard let members = written.members else { return written }
        return .object(
            members.map {
                JSONMember(
                    $0.name, withoutCommentsInJSON($0.value, bare: bare[$0.name] ?? $0.value))
            })
    }

    /// Takes an item of `export`, or the output of `show --json`.
    private mutating func add(
        _ record: JSONRecords.Record, _ role: StoredConnector.Role, name: String?
    ) throws(CtlError) {
        let json = record.json
        let place = "\(record.line.path):\(record.line.number)"
        guard let chosen = name ?? json["name"]?.text, let definition = json["definition"],
            let role = StoredConnector.Role(rawValue: json["role"]?.text ?? role.rawValue),
            let isPaused = (json["paused"] ?? .flag(false)).flag
        else { throw CtlError(.usage, "\(place): 'name', 'role' or 'paused' is not valid") }
        let renamed = try withTenant(
            name == nil ? definition : definition.setting("name", to: nil), path: record.line.path)
        try add(
            Entry(role: role, name: chosen, json: renamed, isPaused: isPaused, isExported: true),
            path: place)
    }

    private mutating func add(_ entry: Entry, path: String) throws(CtlError) {
        do {
            let definition = try ConnectorDefinition(
                entry.role, name: entry.name, json: entry.json.encoded)
            notes += definition.warnings.map { "warning: " + $0 }
        } catch {
            throw CtlError(.usage, "\(path): \(error)")
        }
        entries.append(entry)
    }

    /// A definition accepts numbers and flags as strings.
    private static func json(_ value: OptionValue) -> JSONValue {
        switch value {
        case .scalar(let text, _): .text(text)
        case .cleared: .text("")
        case .list(let items, _): .list(items.map(JSONValue.text))
        case .map(let items, _) where items.first?.name == "": .list(items.map { json($0.value) })
        case .map(let entries, _): .object(entries.map { JSONMember($0.name, json($0.value)) })
        }
    }

    var preview: CtlReport {
        let items = entries.map { entry -> JSONValue in
            [
                "role": .text(entry.role.rawValue), "name": .text(entry.name),
                "definition": entry.json,
            ]
        }
        let lines = entries.map { "\($0.role) \($0.name): \($0.text)" }
        return CtlReport(
            json: ["items": .list(items)], text: lines.joined(separator: "\n"), notes: notes)
    }

    func store(_ api: APIClient, _ loss: LossOption) throws(CtlError) -> CtlReport {
        var (items, lines) = ([JSONView<ConnectorStatusBody>](), [String]())
        var isUnchanged = true
        var notes = notes
        for entry in entries {
            do {
                let path = APIPath("\(entry.role)s", entry.name)
                let before = try api.current(path)?.view(ConnectorStatusBody.self)
                let body =
                    entry.isExported && entry.role == .sink
                    ? entry.json.keepingMeaning(
                        ofSink: entry.name, replacing: before?[\.definition])
                    : entry.json
                let stored = try api.send(
                    .put, loss.add(to: path).with(["pause": entry.isPaused ? "true" : nil]),
                    body: body
                ).view(ConnectorStatusBody.self)
                items.append(stored)
                notes += stored.json.warnings.map { "warning: " + $0 }.filter {
                    !self.notes.contains($0)
                }
                if !stored.agrees(with: before, in: \.revision) { isUnchanged = false }
            } catch {
                guard entries.count > 1 else { throw error }
                let text = "\(entry.role) \(entry.name): \(error.text)."
                throw CtlError(error.kind, ([text] + lines).joined(separator: " "))
            }
            lines.append(
                "The \(entry.role) \(entry.name) is stored"
                    + (entry.isPaused ? ", and paused." : "."))
        }
        return CtlReport(
            json: ["items": .list(items.map(\.json))], text: lines.joined(separator: "\n"),
            notes: notes + items.compactMap(\.connectorWarning), isUnchanged: isUnchanged)
    }
}
