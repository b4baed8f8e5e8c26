import Base
import Policy

/// Reads one object of a definition, and names the field in every error.
///
/// YAML gives no types, so a number or flag may be a string. Null means that a field is absent.
struct DefinitionReader {
    static let bytesMax = 48 << 10
    static let itemsMax = 256
    /// How long a stream or a group may keep messages. 100 years are no limit in practice, and
    /// cannot overflow a time in milliseconds.
    static let messageAges = Duration.seconds(1)...Duration.seconds(36_500 * 86_400)

    private let path: String
    private let members: [(name: String, value: FieldValue)]

    /// Opens a whole definition, and checks its name.
    init(name: String, json: [UInt8], fields: [String]) throws(DefinitionError) {
        guard json.count <= Self.bytesMax else {
            throw DefinitionError("is larger than \(Self.bytesMax) bytes", "shorten it")
        }
        guard let root = FieldValue(json: json[...]) else {
            let offset = json.withUnsafeBytes { bytes in
                var scanner = JSONScanner(bytes)
                _ = scanner.value()
                return scanner.offset
            }
            throw DefinitionError(
                "is not valid JSON near byte \(offset)", "send an object in UTF-8")
        }
        try self.init(root, path: "", fields: ["name"] + fields)
        _ = try within("name") { () throws(DefinitionError) in try Self.name(name) }
        guard try text("name") ?? name == name else {
            throw error("name", "differs from the name in the request, \(name)", "remove it")
        }
    }

    /// With nil for `fields`, members may have any name.
    private init(_ value: FieldValue, path: String, fields: [String]?) throws(DefinitionError) {
        self.path = path
        members = value.children
        guard value.kind == .object, members.count <= Self.itemsMax else {
            let content = fields?.joined(separator: ", ") ?? "up to \(Self.itemsMax) members"
            throw DefinitionError(
                field: path, problem: "has the wrong form",
                remedy: "write an object with \(content)")
        }
        var seen: Set<String> = []
        for (name, _) in members {
            guard seen.insert(name).inserted else {
                throw error(name, "appears twice", "remove one")
            }
            guard let fields, !fields.contains(name) else { continue }
            let remedy =
                fields.contains(name + "File")
                ? "put the value into a file in sinks.secretsDirectory, and name it in \(name)File"
                : DefinitionError.suggest(fields, for: name)
            throw error(name, "is not a known field", remedy)
        }
    }

    /// Sinks and sources are named like tenants.
    static func name(_ text: String) throws(DefinitionError) -> TenantName {
        guard let name = TenantName(text) else {
            throw DefinitionError(
                "is not a valid name",
                "use 1 to 64 letters, digits, '_', '-' and '.', and begin with a letter or digit")
        }
        return name
    }

    var names: [String] { members.map(\.name) }
    var json: [UInt8] { Array(JSONText.object(members.map { ($0.name, $0.value.compact) }).utf8) }

    subscript(name: String) -> FieldValue? {
        members.first { $0.name == name && $0.value.kind != .null }?.value
    }

    func error(_ name: String, _ problem: String, _ remedy: String) -> DefinitionError {
        DefinitionError(field: field(name), problem: problem, remedy: remedy)
    }

    func missing(_ name: String, example: String) -> DefinitionError {
        error(name, "is missing", "add it, for example \(example)")
    }

    /// The only one of the `names` that is present.
    func one(of names: [String]) throws(DefinitionError) -> String {
        let present = names.filter { self[$0] != nil }
        guard let first = present.first else {
            throw DefinitionError(
                field: path, problem: "has none of " + names.joined(separator: ", "),
                remedy: "add one")
        }
        try refuse(Array(present.dropFirst()), with: first)
        return first
    }

    func refuse(_ names: [String], with other: String) throws(DefinitionError) {
        guard let name = names.first(where: { self[$0] != nil }) else { return }
        throw error(name, "cannot be used with \(other)", "remove one of the two")
    }

    /// An absent object reads as an empty one.
    func object(_ name: String, _ fields: [String]?) throws(DefinitionError) -> DefinitionReader {
        let value = self[name] ?? FieldValue(.object, Array("{}".utf8))
        return try DefinitionReader(value, path: field(name), fields: fields)
    }

    /// A list of objects, which is empty if it is absent.
    func objects(_ name: String, _ fields: [String]) throws(DefinitionError) -> [DefinitionReader] {
        guard let list = self[name] else { return [] }
        guard list.kind == .array, (1...Self.itemsMax).contains(list.childCount) else {
            throw error(name, "has the wrong form", "list 1 to \(Self.itemsMax) objects")
        }
        return try list.children.enumerated().map { index, item throws(DefinitionError) in
            try DefinitionReader(
                item.value, path: "\(field(name))[\(index)]", fields: fields)
        }
    }

    func text(_ name: String) throws(DefinitionError) -> String? {
        guard let value = self[name] else { return nil }
        return try text(value, of: name)
    }

    func value<Value>(
        _ name: String, _ parse: (String) throws(DefinitionError) -> Value
    ) throws(DefinitionError) -> Value? {
        guard let text = try text(name) else { return nil }
        return try within(name) { () throws(DefinitionError) in try parse(text) }
    }

    func required<Value>(
        _ name: String, example: String, _ parse: (String) throws(DefinitionError) -> Value
    ) throws(DefinitionError) -> Value {
        guard let value = try value(name, parse) else { throw missing(name, example: example) }
        return value
    }

    /// A required list, without its repetitions. A single text counts as a list of one.
    func list<Value>(
        _ name: String, example: String, _ parse: (String) throws(DefinitionError) -> Value
    ) throws(DefinitionError) -> [Value] {
        guard let value = self[name] else { throw missing(name, example: "[\"\(example)\"]") }
        let items = value.kind == .array ? value.children.map(\.value) : [value]
        guard (1...Self.itemsMax).contains(items.count) else {
            throw error(name, "has \(items.count) entries", "list 1 to \(Self.itemsMax)")
        }
        var seen: Set<ArraySlice<UInt8>> = []
        var values: [Value] = []
        for item in items where seen.insert(item.bytes).inserted {
            let text = try text(item, of: name)
            values.append(try within(name) { () throws(DefinitionError) in try parse(text) })
        }
        return values
    }

    func number(_ name: String, in range: ClosedRange<Int>) throws(DefinitionError) -> Int? {
        try converted(name, "a whole number from \(range.lowerBound) to \(range.upperBound)") {
            Int($0).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    func size(_ name: String, in range: ClosedRange<Int>) throws(DefinitionError) -> Int? {
        let (low, high) = (Units.text(bytes: range.lowerBound), Units.text(bytes: range.upperBound))
        return try converted(name, "a size from \(low) to \(high)") {
            Units.bytes($0).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    func duration(_ name: String, in range: ClosedRange<Duration>) throws(DefinitionError)
        -> Duration?
    {
        let low = Units.text(duration: range.lowerBound)
        let high = Units.text(duration: range.upperBound)
        return try converted(name, "a duration from \(low) to \(high), with its unit") {
            Units.duration($0).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    /// How long the other system may take to respond.
    func timeout() throws(DefinitionError) -> Duration {
        try duration("timeout", in: .milliseconds(100) ... .seconds(600)) ?? .seconds(15)
    }

    func flag(_ name: String) throws(DefinitionError) -> Bool? {
        try converted(name, "true or false", Units.flag)
    }

    func choice(_ name: String, _ choices: [String]) throws(DefinitionError) -> String? {
        try converted(name, "one of: " + choices.joined(separator: ", ")) { text in
            choices.first { $0.lowercased() == text.lowercased() }
        }
    }

    func file(_ name: String) throws(DefinitionError) -> SecretFolder.File? {
        try converted(
            name, "the name of a file in the nodes' sinks.secretsDirectory, without a folder",
            SecretFolder.File.init)
    }

    private func converted<Value>(
        _ name: String, _ form: String, _ convert: (String) -> Value?
    ) throws(DefinitionError) -> Value? {
        guard let value = self[name] else { return nil }
        guard let result = convert(value.string) else {
            throw error(name, "is not valid", "write " + form)
        }
        return result
    }

    private func text(_ value: FieldValue, of name: String) throws(DefinitionError) -> String {
        guard value.kind == .text else { throw error(name, "is not a string", "put it in quotes") }
        guard !value.bytes.contains(0) else { throw error(name, "contains U+0000", "remove it") }
        return value.string
    }

    private func field(_ name: String) -> String {
        (path.isEmpty ? "" : path + ".") + String(name.unicodeScalars.prefix(80)).escapedForLog
    }

    private func within<Value>(
        _ name: String, _ body: () throws(DefinitionError) -> Value
    ) throws(DefinitionError) -> Value {
        do {
            return try body()
        } catch {
            throw self.error(name, error.problem, error.remedy)
        }
    }
}
