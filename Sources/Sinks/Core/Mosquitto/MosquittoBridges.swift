import Policy

/// Translates the `connection` sections of a mosquitto.conf into sinks and sources.
///
/// The caller bounds the file's size. No note or error quotes a password.
package struct MosquittoBridges: Sendable {
    /// A valid definition.
    package typealias Definition = (isSource: Bool, name: String, json: [UInt8])

    package private(set) var definitions: [Definition] = []
    /// What was not carried over, and what the operator still has to do.
    package private(set) var notes: [String] = []

    /// Whether a file is a mosquitto.conf, and not YAML or JSON.
    package static func recognizes(_ bytes: [UInt8]) -> Bool {
        let lines = SecretFile.utf8(bytes).split(whereSeparator: \.isLineBreak).lazy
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
        for line in try TextFile.entries(SecretFile.utf8(bytes), path: path) {
            switch MosquittoConnection.split(line.text).name {
            case "connection": connections.append(try MosquittoConnection(line))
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
        var names: Set<String> = []
        for var connection in connections {
            let definition = try connection.translate()
            guard names.insert(definition.name).inserted else {
                throw connection.header.error(
                    "repeats the name \(definition.name)", "rename it")
            }
            definitions.append(definition)
            remarks += connection.notes
        }
        notes = remarks.sorted { $0.line ?? 0 < $1.line ?? 0 }.map(\.description)
    }
}
