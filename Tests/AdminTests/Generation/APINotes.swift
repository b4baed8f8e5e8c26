import ConfigurationFiles
import Foundation
import JSONCoding

/// The handwritten part of the OpenAPI document: the YAML files of one folder, merged. CHANGING.md
/// describes their form.
enum APINotes {
    /// A file defines a name that another one has defined.
    struct Duplicate: Error {
        let name: String
    }

    static func read(_ folder: URL) throws -> JSONValue {
        let names = try FileManager.default.contentsOfDirectory(atPath: folder.path)
        return try names.filter { $0.hasSuffix(".yaml") }.sorted().reduce([:]) { notes, name in
            let text = try String(contentsOf: folder.appendingPathComponent(name), encoding: .utf8)
            return try merged(notes, YAMLParser.parse(text).map(json) ?? [:])
        }
    }

    private static func merged(_ first: JSONValue, _ second: JSONValue) throws -> JSONValue {
        let sections = ["operations", "schemas", "components", "parameters"]
        return try (second.members ?? []).reduce(first) { notes, member in
            guard let known = notes[member.name] else {
                return notes.setting(member.name, member.value)
            }
            guard sections.contains(member.name) else { throw Duplicate(name: member.name) }
            return notes.setting(member.name, try merged(known, member.value))
        }
    }

    private static func json(_ node: YAMLNode) -> JSONValue {
        switch node.content {
        case .sequence(let items): .list(items.map(json))
        case .mapping(let pairs):
            .object(pairs.map { JSONMember($0.key.scalar?.text ?? "", json($0.value)) })
        case .scalar(let scalar):
            // A plain scalar is a number, a Boolean or null if JSON reads it as one.
            (scalar.isPlain ? try? JSONReader.decode(Array(scalar.text.utf8)) : nil)
                ?? .text(scalar.text)
        }
    }
}

extension JSONValue {
    /// This object with one member replaced or added. Nil removes the member.
    func setting(_ name: String, _ value: JSONValue?) -> JSONValue {
        .object((without(name).members ?? []) + (value.map { [JSONMember(name, $0)] } ?? []))
    }

    func without(_ names: String...) -> JSONValue {
        .object((members ?? []).filter { !names.contains($0.name) })
    }

    /// This object with the members of `note`. One that is null there is removed.
    func overlaid(with note: JSONValue) -> JSONValue {
        (note.members ?? []).reduce(self) {
            $0.setting($1.name, $1.value == .null ? nil : $1.value)
        }
    }

    /// Replaces the value of each member of an object. Returns any other value unchanged.
    func mapMembers(_ transform: (String, JSONValue) -> JSONValue) -> JSONValue {
        guard let members else { return self }
        return .object(members.map { JSONMember($0.name, transform($0.name, $0.value)) })
    }

    static func reference(_ section: String, _ name: String) -> JSONValue {
        ["$ref": .text("#/components/\(section)/\(name)")]
    }

    /// The name of the component that this value refers to.
    var referencedName: String? { self["$ref"]?.text?.split(separator: "/").last.map(String.init) }
}
