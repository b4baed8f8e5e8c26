import Base
import JSONCoding
import Policy

/// The old and new values of a record that an import creates or replaces. It holds no secret.
struct RecordDifference {
    /// One value that differs. Nil stands for a value that is not set.
    private typealias Field = (name: String, old: String?, new: String?)

    /// The subject of the record shows these members.
    private static let naming = Set(["name", "tenant", "store"] + BansCommand.Kind.names)
    /// Aligning two texts takes quadratic time. A longer passage is shown whole.
    private static let alignedLinesMax = 2_000

    private let step: (kind: RecordKind, subject: String, action: ImportPlan.Action)
    private var fields: [Field] = []

    init(_ change: ImportPlan.Step) {
        let record = change.record
        step = (record.kind, record.subject, change.action)
        var new = record.json
        if record.stored is StoredConnector {
            new = new.setting(
                "paused", to: .flag(change.pauses || change.old?["paused"]?.flag == true))
        } else if record.kind.members.contains("locked"), record.tenant != nil, new["locked"] == nil
        {
            new = new.setting("locked", to: .flag(true))
        }
        for name in record.kind.members where !Self.naming.contains(name) {
            if name == "text" {
                compareLines(change.old?[name]?.text ?? "", new[name]?.text ?? "")
            } else {
                compare(
                    change.old?[name], new[name],
                    at: ["definition", "settings"].contains(name) ? [] : [name])
            }
        }
    }

    var lines: [String] {
        [step.subject]
            + fields.map { field in
                let old = step.action == .created ? "" : "\(field.old ?? "(none)") -> "
                return "  \(field.name): \(old)\(field.new ?? "(none)")"
            }
    }

    var json: JSONValue {
        let list = fields.map {
            JSONValue.fields(["name": .text($0.name), "old": $0.old.json, "new": $0.new.json])
        }
        return [
            "kind": .text(step.kind.rawValue), "record": .text(step.subject),
            "action": .text(step.action.rawValue), "fields": .list(list),
        ]
    }

    private mutating func compare(_ old: JSONValue?, _ new: JSONValue?, at path: [String]) {
        let names = Set([old, new].flatMap { $0?.members ?? [] }.map(\.name))
        for name in names.sorted() { compare(old?[name], new?[name], at: path + [name]) }
        // The members of an object are shown above. Bytes differ where strings count as equal.
        let values = [old, new].map {
            $0?.members != nil && (!names.isEmpty || path.isEmpty) ? nil : $0
        }
        let texts = values.map { $0.map { $0.text ?? String(decoding: $0.encoded, as: UTF8.self) } }
        guard texts[0].map({ Array($0.utf8) }) != texts[1].map({ Array($0.utf8) }) else { return }
        let name = path.joined(separator: ".")
        let shown = texts.map { $0.map { ShownFields.text($0, of: name, in: step.kind) } }
        fields.append((name, shown[0], shown[1]))
    }

    /// A removed line has its old number, and an added line its new one.
    private mutating func compareLines(_ oldText: String, _ newText: String) {
        func lines(_ text: String) -> ArraySlice<ArraySlice<UInt8>> {
            Array(text.utf8).split(separator: 0x0A, omittingEmptySubsequences: false)[...]
        }
        var old = lines(oldText)
        var new = lines(newText)
        while !old.isEmpty, old.first == new.first {
            old.removeFirst()
            new.removeFirst()
        }
        while !old.isEmpty, old.last == new.last {
            old.removeLast()
            new.removeLast()
        }
        typealias Change = CollectionDifference<ArraySlice<UInt8>>.Change
        var changes: [Change] = []
        if old.count + new.count <= Self.alignedLinesMax {
            let difference = new.difference(from: old)
            changes = difference.removals + difference.insertions
        } else {
            changes = old.enumerated().map { .remove(offset: $0, element: $1, associatedWith: nil) }
            changes += new.enumerated().map {
                .insert(offset: $0, element: $1, associatedWith: nil)
            }
        }
        func add(_ line: ArraySlice<UInt8>, at index: Int, isNew: Bool) {
            let text = CredentialMask.apply(to: String(decoding: line, as: UTF8.self))
            if !text.isEmpty {
                fields.append(("line \(index + 1)", isNew ? nil : text, isNew ? text : nil))
            }
        }
        for change in changes {
            switch change {
            case .remove(let offset, let line, _):
                add(line, at: old.startIndex + offset, isNew: false)
            case .insert(let offset, let line, _):
                add(line, at: new.startIndex + offset, isNew: true)
            }
        }
    }
}
