import Policy

/// Merges the rules of all listeners into the one rule file of Apus.
///
/// The file has mosquitto's format if a listener has an ACL file, and otherwise Apus's own. The
/// caller has left out the listeners that would need both.
struct MosquittoRules {
    private let listeners: [MosquittoListener]
    private var lines: [String] = []
    /// Set if one ACL file applies to all listeners.
    private var original: [UInt8]?
    private var format = AccessFormat.apus
    /// By the path of each file of dynamic security, its users as a password file.
    private(set) var passwords: [String: [UInt8]] = [:]

    init(
        _ listeners: [MosquittoListener], _ files: MosquittoFiles, version: MosquittoVersion?,
        to output: inout MigratedFiles
    ) throws {
        self.listeners = listeners
        var seen: Set<String> = []
        for listener in listeners {
            guard let option = listener.sources.rules, seen.insert(listener.rulePath ?? "").inserted
            else { continue }
            let (bytes, path) = try files.read(option)
            let sharing = listeners.filter { $0.rulePath == listener.rulePath }.map(\.name)
            let names = sharing.count == listeners.count ? nil : sharing.joined(separator: ",")
            guard listener.sources.isDynamic else {
                try addACL(bytes, path: path, listeners: names)
                continue
            }
            let source = try DynamicSecurity(bytes, path: path, version: version)
            let translated = DynamicSecurityRules(source)
            lines += translated.lines(condition: names.map { " listener=" + $0 } ?? "")
            passwords[path] = translated.passwords
            for note in translated.notes.lines { output.note(path + ": " + note) }
            for note in translated.shutOut.lines { output.shutOut.add(path + ": " + note) }
        }
    }

    private mutating func addACL(_ bytes: [UInt8], path: String, listeners names: String?) throws {
        format = .mosquitto
        let rules = try MosquittoAccessDecoder.decode(bytes, path: path).rules
        let entries = try TextFile.entries(bytes, path: path)
        for line in entries {
            // mosquitto refuses a keyword that ends at another kind of space. The editor that wrote
            // it has probably changed the spaces in names and topics too.
            guard line.text.unicodeScalars.first(where: \.isSpace)?.isASCII != false else {
                throw line.error("has a no-break or other special space", "write ordinary spaces")
            }
            guard ["user", "topic", "pattern"].contains(where: line.text.hasPrefix) else {
                throw line.error("is not a line that mosquitto accepts", "remove it")
            }
        }
        if names == nil { original = bytes }
        guard !rules.isEmpty else { return }
        lines += ["", "# From " + path.escapedForLog] + (names.map { ["listener " + $0] } ?? [])
        lines += entries.map(\.text)
    }

    /// `refusals` are `deny connect` rules. Returns nil if no file is needed.
    func write(refusals: [String], to output: inout MigratedFiles) throws -> AccessTable? {
        let open = listeners.filter { $0.rulePath == nil }.map(\.name)
        if open.count == listeners.count, refusals.isEmpty { return nil }
        var head = format == .apus ? ["default deny"] : []
        if !open.isEmpty { head.append("default allow listener=" + open.joined(separator: ",")) }
        var all = head + refusals + lines
        if format == .apus {
            all = try ConvertedRules.withoutMisplacedDenials(all, path: "the new rules")
        }
        let text = all.map { $0 + "\n" }.joined()
        let bytes = (refusals.isEmpty ? original : nil) ?? Array(text.utf8)
        output.add(format == .apus ? "rules" : "acl", bytes, option: "authorisation.file")
        if format == .apus { return try AccessFileDecoder.decode(bytes, path: "the new rules") }
        output.set("authorisation.format", "mosquitto")
        return try MosquittoAccessDecoder.decode(bytes, path: "the new rules")
    }
}
