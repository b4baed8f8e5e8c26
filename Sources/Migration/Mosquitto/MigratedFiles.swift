import Policy

/// The apus.yaml of a migration, the files beside it, and the notes for the operator.
package struct MigratedFiles {
    /// An absolute path.
    package let directory: String
    /// By their paths within the directory.
    package private(set) var files: [String: [UInt8]] = [:]
    /// What was not carried over, or behaves differently.
    package var notes: [String] { findings.lines }
    /// The clients that lose access, and why.
    package internal(set) var shutOut = Findings()
    /// What harms only some installations, which the files do not tell apart.
    package internal(set) var cautions = Findings()
    private var findings = Findings()
    private var options: [(path: ArraySlice<Substring>, yaml: String)] = []

    init(directory: String) { self.directory = directory }

    package var yaml: String {
        "# Written by apus migrate.\n" + Self.text(options, indent: "")
    }

    /// `name` has dots between its levels, and `yaml` is written as it is.
    mutating func set(_ name: String, _ yaml: some CustomStringConvertible) {
        options.append((name.split(separator: ".")[...], yaml.description))
    }

    mutating func set(_ name: String, list: [String]) {
        guard !list.isEmpty else { return }
        set(name, "[" + list.map(\.quotedForJSON).joined(separator: ", ") + "]")
    }

    mutating func set(_ name: String, file: String) {
        set(name, (directory + "/" + file).quotedForJSON)
    }

    mutating func add(_ file: String, _ bytes: [UInt8], option: String? = nil) {
        files[file] = bytes
        if let option { set(option, file: file) }
    }

    mutating func note(_ note: String) { findings.add(note) }
    mutating func note(_ note: PolicyFileError) { findings.add(note) }

    /// The last value of an option counts.
    private static func text(
        _ options: [(path: ArraySlice<Substring>, yaml: String)], indent: String
    ) -> String {
        var groups = Dictionary(grouping: options) { $0.path.first }
        return options.compactMap { option -> String? in
            guard let name = option.path.first, let group = groups.removeValue(forKey: name),
                let last = group.last
            else { return nil }
            if last.path.count == 1 { return "\(indent)\(name): \(last.yaml)\n" }
            let inner = group.map { ($0.path.dropFirst(), $0.yaml) }
            return "\(indent)\(name):\n" + text(inner, indent: indent + "  ")
        }.joined()
    }
}
